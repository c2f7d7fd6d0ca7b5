# The table of faults: what a line in a log means, and what to do about it.
#
# To add a fault, add an entry with one sample line. Nothing else is needed: a test reads every sample line and expects
# its entry. If a line matches several entries, the first one counts, so a special case stands before the general one.
# The first one counts too if a rank logs several causes at the same time.
#
#   title     a short name for people
#   role      how decisive such a line is:
#               cause        the rank that logged it has this problem
#               unknown      something failed on that rank, and its log must show why
#               witness      another rank does not answer; its log says why
#               wrapper      the line says only that something failed; the reason is in the lines around it
#               consequence  the line only follows from an earlier failure
#               noise        healthy engines log the line too; it is ignored
#   survives  true if engines also log the line and continue to run. It then explains an end only shortly before it.
#   alive     true if the line explains why an engine that runs does not answer requests
#   outlook   whether another start can succeed. Set it only if the text has one meaning:
#               mayHeal         the default
#               needsOtherNode  the same start fails again on this node: a file, a package or a device of it is broken
#               needsChange     the same command fails on every node
#   meaning   what is wrong, without a full stop
#   remedy    what to do, without a full stop
#   codes     error codes: EI0006, or a number as in `error code is 507015` and `ret=507015`
#   finds     texts that identify the fault, one per line; … stands for any text within the line
#   samples   lines as logs have them, one per line
#   source    who documents or has seen it. "documented" and "confirmed" remedies are certain, "advised" ones are not
#   variants  other texts for the same fault, if a number in the line decides. The names of the numbers are in
#             LogNumber.swift. The first matching variant replaces title, meaning and remedy.
#
# Sources: hcomm = error codes of HCCL, CANN = return codes of aclError, FAQ = SGLang's questions about Ascend NPUs,
# va = vllm-project/vllm-ascend, sg = sgl-project/sglang, gs = gpustack/gpustack.

# ---------------------------------------------------------------- noise

optional-import:
  title: SGLang skips a module that it cannot import
  role: noise
  meaning: SGLang tries to import the code of all models at its start, and continues without those that fail
  remedy: nothing, unless the line names the model that you serve
  finds: |
    Ignore import error when loading
  samples: |
    [2026-05-06 07:08:09] Ignore import error when loading sglang.srt.models.x: libcuda.so.1: cannot open shared object file
  source: SGLang

client-gone:
  title: a client gave up its request
  role: noise
  meaning: the client closed its connection, so the engine aborted the request
  remedy: nothing, unless clients wait too long for their answers
  finds: |
    Aborted by AbortReq
    Aborted by decode-side abort notification
    Aborted by a requested abort
    Request is disconnected from the client side
  samples: |
    [2026-05-06 07:08:09 TP0] KVTransferError(bootstrap_room=7): Aborted by AbortReq.
  source: SGLang

# ---------------------------------------------------------------- containers and hosts

driver-volume:
  title: the driver directory of the host is missing in the container
  role: cause
  outlook: needsOtherNode
  meaning: >-
    the container was started without the driver libraries of the host, so torch_npu cannot load
  remedy: >-
    mount these paths of the host into the container: /usr/local/Ascend/driver/lib64, /usr/local/Ascend/driver/version.info,
    /usr/local/dcmi and /etc/ascend_install.info. On a host without a container, install the driver
  finds: |
    libascend_hal.so: cannot open shared object file
    libdrvdsmi_host.so: cannot open shared object file
    libdcmi.so: cannot open shared object file
  samples: |
    ImportError: libascend_hal.so: cannot open shared object file: No such file or directory
  source: va#1440 (advised)

no-devices:
  title: the process sees no NPU
  role: cause
  meaning: >-
    the device files of the NPUs are missing in the container, or ASCEND_RT_VISIBLE_DEVICES hides all NPUs
  remedy: >-
    give the container /dev/davinci0 to /dev/davinci15, /dev/davinci_manager, /dev/devmm_svm and /dev/hisi_hdc. Then check
    ASCEND_RT_VISIBLE_DEVICES, and run npu-smi info in the container
  finds: |
    visible devices (0)
    No NPU is available
    No NPUs are available
    /dev/davinci … No such file or directory
    /dev/davinci_manager … not exist
    /dev/devmm_svm … No such file or directory
    /dev/hisi_hdc … No such file or directory
  samples: |
    AssertionError: local_world_size (8) must be less than or equal to the number of visible devices (0).
    open /dev/davinci_manager failed: No such file or directory
  source: va#14631 (inferred)

device-permission:
  title: the process may not open the device files of the NPUs
  role: cause
  outlook: needsOtherNode
  meaning: >-
    the container or the user has no permission for /dev/davinci*
  remedy: >-
    give the devices to the container with --device, and run the engine as root or as a member of the group HwHiAiUser
  finds: |
    /dev/davinci … Permission denied
    /dev/davinci … Operation not permitted
    /dev/devmm_svm … Permission denied
    /dev/hisi_hdc … Permission denied
  samples: |
    open /dev/davinci3 failed: Permission denied
  source: CANN (documented)

other-container:
  title: another container holds the NPU
  role: cause
  meaning: >-
    the driver refuses its management interface, mostly because another container uses the same device
  remedy: >-
    find the container that has the same /dev/davinci* files (`docker ps`), and end it
  finds: |
    dcmi module initialize failed … -8005
    dcmi model initialized failed … -8020
  samples: |
    dcmi module initialize failed. ret is -8005
  source: va#2698 (advised)

few-cpus:
  title: the container may not use the CPUs to which SGLang binds its processes
  role: cause
  outlook: needsOtherNode
  meaning: >-
    SGLANG_SET_CPU_AFFINITY=1 binds each rank to fixed CPUs of the host, and the container has only some of them
  remedy: >-
    set SGLANG_SET_CPU_AFFINITY=0, or give the container all CPUs (remove --cpuset-cpus)
  finds: |
    is not eligible; choose between
    sched_setaffinity … Invalid argument
  samples: |
    ValueError: CPU number 0 is not eligible; choose between [64, 65, 66, 67]
  source: sg#39552, ROCm/aiter#5365 (confirmed on other accelerators)

numa-binding:
  title: the container may not bind memory to a NUMA node
  role: cause
  meaning: >-
    numactl, or the engine itself, binds memory to a NUMA node, and the container does not allow it
  remedy: >-
    start the container with --cap-add SYS_NICE and without --cpuset-mems, or turn the binding off in the profile
  finds: |
    set_mempolicy: Operation not permitted
    set_mempolicy: Invalid argument
    setting membind:
    setting preferred node:
    mbind: Operation not permitted
    mbind: Invalid argument
    libnuma: Warning: node argument
  samples: |
    setting membind: Invalid argument
    set_mempolicy: Operation not permitted
  source: sg#27368 (advised, on other accelerators)

shared-memory:
  title: the shared memory (/dev/shm) is too small
  role: cause
  meaning: >-
    the processes of an engine exchange data through /dev/shm, and it is full. Docker gives a container only 64 MB
  remedy: >-
    check it with df -h /dev/shm; start the container with --shm-size=64g or --ipc=host, or mount a larger /dev/shm on the
    host
  finds: |
    Bus error
    exit code -7
    exit code: -7
    exitcode: -7
    exitcode=-7
    return code = -7
    return code -7
    died with signal 7
    killed by signal: 7
    insufficient shared memory
    /dev/shm … No space left on device
    No space left on device … /dev/shm
    unable to write to file </torch_
    unable to allocate shared memory
  samples: |
    Scheduler process 3 ended with exit code -7
    Bus error (core dumped)
    RuntimeError: unable to write to file </torch_41_2>: No space left on device (28)
  source: intelligent-machine-learning/dlrover#1046, hiyouga/LlamaFactory#7315 (advised)

space:
  title: no space left on a disk
  role: cause
  meaning: >-
    a file system is full. This has nothing to do with the memory of the NPU
  remedy: >-
    find it with df -h: often it holds the cache of compiled kernels or the logs of CANN (~/ascend/log). Free some space, or
    move the cache to another disk
  finds: |
    No space left on device
    Disk quota exceeded
  samples: |
    OSError: [Errno 28] No space left on device
  source: hiyouga/LlamaFactory#6309 (advised)

open-files:
  title: the process may not open more files
  role: cause
  meaning: >-
    the limit of open files is too low for this engine
  remedy: >-
    raise it to at least 100000: LimitNOFILE of the service, --ulimit nofile of the container, or ulimit -n
  finds: |
    Too many open files
  samples: |
    OSError: [Errno 24] Too many open files
  source: gs#5014 (advised)

# ---------------------------------------------------------------- the network between hosts

loopback-name:
  title: a host tells the others its loopback address 127.0.0.1
  role: cause
  survives: true
  meaning: >-
    the host resolves its own name to 127.0.0.1 or 127.0.1.1. Its ranks send this address to the other nodes, which cannot
    reach it
  remedy: >-
    set GLOO_SOCKET_IFNAME to the network interface of the node, or correct the line with the host name in /etc/hosts
  finds: |
    connectFullMesh failed … remote=[127.
    Using the loopback address as fallback
  samples: |
    RuntimeError: Gloo connectFullMesh failed with [pair.cc:152] timed out connecting: SO_ERROR: Connection refused, remote=[127.0.0.1]:14215
    [W ProcessGroupGloo.cpp:721] Warning: Unable to resolve hostname to a (local) address. Using the loopback address as fallback.
  source: sg#3226, aws-samples/aws-do-eks#69 (confirmed on other accelerators)

host-interface:
  title: a network interface does not exist on this host
  role: cause
  meaning: >-
    HCCL_SOCKET_IFNAME, GLOO_SOCKET_IFNAME or TP_SOCKET_IFNAME names an interface that this host does not have, or that has
    no address. These variables take names, not addresses
  remedy: >-
    compare the name with `ip -br address`, and set `interface:` of this node to the interface with its address
  finds: |
    get host ip fail
    Unable to find address for:
    Unable to find interface for:
  samples: |
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] [9] get host ip fail by socket Ifname[eth7]
    RuntimeError: [enforce fail at device.cc] Unable to find address for: bond7
  source: hcomm (documented), AMD-AGI/Primus#1063 (confirmed on other accelerators)

# ---------------------------------------------------------------- HCCL

heartbeat-lost:
  title: a rank's heartbeat is lost
  role: witness
  meaning: >-
    the named device sends no heartbeats any more: its process ended, its host is down or hangs, or the link to it is broken
  remedy: >-
    check the named rank first: its log, its process and its link (`glm-agent doctor`)
  finds: |
    Heartbeat Lost Occurred
  samples: |
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1]Cluster Exception Location[IP/ID]:[10.9.8.7/3], ExceptionType:[Heartbeat Lost Occurred], Possible Reason:1
  source: hcomm (documented)

stuck:
  title: a rank is stuck
  role: witness
  meaning: >-
    the named device runs, but makes no progress in a collective operation
  remedy: >-
    check the named rank first: its host process may hang, or its die may be faulty (`npu-smi info`); `glm-agent restart
    GROUP` ends the collective operation
  finds: |
    Stuck Occurred
  samples: |
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1]Cluster Exception Location[IP/ID]:[10.9.8.7/3], ExceptionType:[Stuck Occurred]
  source: hcomm (documented)

EI0015:
  title: some ranks did not connect
  role: witness
  meaning: >-
    the root of the communicator waited for ranks that never connected: they were not started, have ended, or use another
    host interface
  remedy: >-
    read the logs of the named ranks; compare HCCL_IF_IP and HCCL_SOCKET_IFNAME of their nodes, and check the firewall
    between the hosts (`glm-agent doctor`)
  codes: EI0015
  finds: |
    Failed to connect agent[
    topo exchange server get socket timeout
    total connected num is [
    connected rankinfo[LINE
  samples: |
    RuntimeError: [PID: 77] EI0015: Some ranks are not connected
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1][Detect]topo exchange server get socket timeout! timeout[60 s]
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] total connected num is [12],line num is [1]
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] connected rankinfo[LINE 0]: [00],[01];
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] fault_info["Failed to connect agent[5,6,]"]
  source: hcomm (documented)

EI0006:
  title: no link to a rank over the fabric
  role: witness
  meaning: >-
    two dies did not connect in time (HCCL_CONNECT_TIMEOUT): the other rank ended or was late, or the dies of the two nodes
    share no working network. If the log names several pairs, the earliest one matters
  remedy: >-
    look for a rank that failed earlier. If there is none, run `glm-agent doctor`: both nodes must be in one super pod, the
    virtual NICs up, the TLS switches equal, and no process of an older launch may run. Connect A3 nodes over the network
    of the super pod, not over RoCE
  codes: EI0006
  finds: |
    wait socket establish timeout
    LINK_ERROR_INFO
    | time out |
    LinksEstablishCompleted] is failed
  samples: |
    [PID: 8272] 2026-05-21-21:41:11.284.296 Communication_Error_Get_Socket(EI0006): Getting socket times out.
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] [9][Wait][Link]wait socket establish timeout, role[1] rank[4]
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] ____LINK_ERROR_INFO____
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] | 10.9.8.7(3) | 16666 | 10.9.8.6(0) | 0 | client | time out | X |
  source: hcomm (documented); va#9447, va#10738, va#5461 (advised)

EI0001:
  title: an environment variable of HCCL has a bad value
  role: cause
  outlook: needsChange
  meaning: HCCL refuses a value of an HCCL_ variable
  remedy: correct the variable that the line names, in the profile or in `overrides`
  codes: EI0001
  samples: |
    RuntimeError: [PID: 77] EI0001: Environment variable is invalid
  source: hcomm (documented)

EI0002:
  title: a collective waited too long
  role: witness
  meaning: >-
    another rank sent no notification within HCCL_EXEC_TIMEOUT: it has ended, hangs or runs another operation
  remedy: look for the rank that failed or stopped earlier
  codes: EI0002
  samples: |
    RuntimeError: [PID: 77] EI0002: The wait execution of the Notify register times out
  source: hcomm (documented), hiyouga/LlamaFactory#975

EI0003:
  title: a collective was called with bad arguments
  role: cause
  meaning: the arguments of an operator are not valid
  remedy: compare the versions of CANN, torch_npu and SGLang with those in the profile
  codes: EI0003
  samples: |
    RuntimeError: [PID: 77] EI0003: a value is invalid
  source: hcomm (documented)

rank-table:
  title: the rank table is wrong
  role: cause
  meaning: the rank table does not match the devices, or the nodes are in several super pods
  remedy: >-
    unset RANK_TABLE_FILE (SGLang needs none), and keep a group in one super pod (`glm-agent doctor`)
  codes: EI0004 EI0014 EI0017
  samples: |
    EI0004: The ranktable is invalid
    EI0014: The ranktable is invalid
    EI0017: The ranktable is invalid
  source: hcomm (documented)

EI0005:
  title: ranks were started with different settings
  role: cause
  meaning: >-
    a parameter differs that must be equal on all ranks, mostly HCCL_BUFFSIZE or the operator
  remedy: make the environments of all nodes equal; `glm-agent doctor` compares them
  codes: EI0005
  samples: |
    RuntimeError: [PID: 77] EI0005: The arguments for collective communication are inconsistent between ranks
  source: hcomm (documented)

queue-pairs:
  title: HCCL got no RDMA queue pair
  role: cause
  meaning: >-
    an old driver has run out of queue pairs. The message speaks of memory, but the memory of the NPU is not the problem
  remedy: >-
    upgrade the driver and the firmware of the NPU: 23.0.7 had this fault, 25.5.0 does not
  finds: |
    resource[qp]
    resource[QP]
    resource [qp]
  samples: |
    [PID: 77] 2026-05-06-07:08:09.101.202 Resource_Error(EI0007): Failed to allocate resource[qp]. Reason: Memory resources are exhausted.
  source: va#9005 (confirmed), va#5947, va#2754

EI0007:
  title: HCCL got no memory or other resource of the NPU
  role: cause
  meaning: the die has no memory or resource left for a communicator
  remedy: >-
    see which process uses the die (`glm-agent doctor`); lower HCCL_BUFFSIZE or --mem-fraction-static
  codes: EI0007 EI0011
  samples: |
    RuntimeError: [PID: 77] EI0007: Failed to allocate resource[DeviceMemory]
    EI0011: no more notifies
  source: hcomm (documented), va#3141

EI0008:
  title: versions of HCCL differ between ranks
  role: cause
  meaning: the nodes have different CANN packages
  remedy: install the same CANN on all nodes; the line names both versions
  codes: EI0008
  samples: |
    RuntimeError: [PID: 77] EI0008: The HCCL versions are inconsistent
  source: hcomm (documented)

EI0009:
  title: a die could not connect to another one
  role: witness
  meaning: >-
    the transport between two dies could not be set up: the other rank has a problem, or a network port of an NPU is down
  remedy: >-
    read the log of the other rank. If it has no error, check the links and virtual NICs of both dies (`glm-agent doctor`,
    hccn_tool -vnic -g)
  codes: EI0009
  samples: |
    RuntimeError: [PID: 77] EI0009: Transport init error
  source: hcomm (documented), va#3162 (advised)

EI0010:
  title: dies of one node cannot reach each other
  role: cause
  meaning: peer-to-peer access between two dies was refused
  remedy: check the topology (npu-smi info -t topo) and the driver of the node
  codes: EI0010
  samples: |
    RuntimeError: [PID: 77] EI0010: P2P is not supported
  source: hcomm (documented)

EI0012:
  title: a copy between dies failed
  role: witness
  meaning: >-
    SDMA over HCCS failed: on an A3, the link is broken, or the process of the other rank has ended
  remedy: >-
    look for a rank that failed earlier; if there is none, check the fabric (`glm-agent doctor`)
  codes: EI0012
  samples: |
    RuntimeError: [PID: 77] EI0012: SDMA memory copy task exception
  source: hcomm (documented)

EI0013:
  title: an RDMA operation failed
  role: cause
  meaning: "RoCE reported a completion error: a link or a switch lost packets"
  remedy: check the optical links and switch ports (hccn_tool -link_stat -g, -optical -g)
  codes: EI0013
  samples: |
    RuntimeError: [PID: 77] EI0013: RDMA communication failed
  source: hcomm (documented)

EI0016:
  title: TLS switches of dies differ
  role: cause
  meaning: some dies use TLS on the fabric, and others do not
  remedy: "set the same value for all dies of all nodes: hccn_tool -i N -tls -s enable 0"
  codes: EI0016
  samples: |
    RuntimeError: [PID: 77] EI0016: The TLS switches are inconsistent
  source: hcomm (documented)

EI0019:
  title: a host port of HCCL is taken
  role: cause
  meaning: >-
    another job, an older process or an outgoing connection of the host has the port. The ports of HCCL (60000 and above)
    are in the range from which the host takes ports for outgoing connections
  remedy: >-
    end the process that has the port (`glm-agent doctor` names it), give each job its own range
    (HCCL_HOST_SOCKET_PORT_RANGE), and reserve the ports (sysctl net.ipv4.ip_local_reserved_ports=60000-60031)
  codes: EI0019 EJ0003
  samples: |
    [PID: 4120] 2026-05-06-07:10:02.412.118 Communication_Error_Bind_IP_Port(EI0019): Failed to bind the IP port 192.0.2.12:60002.
    EJ0003: bind failed
  source: hcomm (documented); va#16205, va#405

EI0020:
  title: the port of the NPU's own NIC is taken
  role: cause
  meaning: "two processes use one die: port 16666 of its NIC is already in use"
  remedy: >-
    end the other process on that die (`glm-agent doctor` names it). If both must run, set HCCL_NPU_SOCKET_PORT_RANGE
  codes: EI0020
  finds: |
    specific port[16666] fail
  samples: |
    RuntimeError: [PID: 77] EI0020: The port has already been bound
    [ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [a.cc:1] socket listen on specific port[16666] fail
  source: hcomm (documented); va#4725, va#11968

EJ0001:
  title: a process of an older launch still holds the die
  role: cause
  meaning: >-
    the communication service of the die (HCCP) could not start, because an earlier process still uses it
  remedy: >-
    end the old processes on every node of the group (`glm-agent doctor` names them), wait ten seconds, and start the group
    again
  codes: EJ0001
  finds: |
    Maybe the last training process is running
  samples: |
    EJ0001: [PID: 4683] 2026-05-24-16:14:56.975.866 Failed to initialize the HCCP process.
  source: verl-project/verl#332, va#10599 (advised)

buffer-too-small:
  title: HCCL_BUFFSIZE is too small
  role: cause
  meaning: >-
    the exchange of tokens between the experts needs a larger communication buffer. The line says how large it must be
  remedy: >-
    raise HCCL_BUFFSIZE on all nodes to at least the size that the line names as needed
  finds: |
    HCCL_BUFFSIZE … too SMALL
    HCCL_BUFFSIZE … too small
    NEEDED_HCCL_BUFFSIZE
  samples: |
    HCCL_BUFFSIZE_EP is too SMALL, maxBs = 64, h = 6144, NEEDED_HCCL_BUFFSIZE = 600MB, HCCL_BUFFSIZE=256MB.
  source: va#16835 (advised)

# ---------------------------------------------------------------- memory of the NPU

memory-unbalanced:
  title: another process holds memory of some dies
  role: cause
  survives: true
  meaning: before the load, some dies of the group have much less free memory than the others
  remedy: find the process on every node (`glm-agent doctor`, npu-smi info) and end it
  finds: |
    The memory capacity is unbalanced
  samples: |
    RuntimeError: The memory capacity is unbalanced.
  source: SGLang

weights-memory:
  title: --mem-fraction-static leaves no memory for the KV cache
  role: cause
  meaning: >-
    the weights use all the memory that --mem-fraction-static allows. Either the fraction is too small, or another process
    uses the die
  remedy: >-
    run npu-smi info before the next launch. If the die is nearly empty, raise --mem-fraction-static. If it is not, another
    process holds the memory, so end that process. If the fraction is already about 0.9, spread the model over more dies
  finds: |
    Not enough memory. Please try to increase
    Loaded weights leave no GPU memory
  samples: |
    RuntimeError: Not enough memory. Please try to increase --mem-fraction-static.
    ValueError: Loaded weights leave no GPU memory for the KV cache
  source: gs#3831, sgl-project/sglang-omni#292 (confirmed), FAQ
  variants:
    - when: free at start = 0-25
      title: another process holds most of the memory of the die
      meaning: little memory was free even before the weights were loaded, so none is left for the KV cache
      remedy: find the other process (`glm-agent doctor`, npu-smi info) and end it
    - when: free at start = 25-55
      title: the free memory of the die is too small for this --mem-fraction-static
      meaning: a die with 64 GB has about 60 GB free at the start. This one had less, so another process may use it
      remedy: >-
        run npu-smi info before the next launch. If the die is not nearly empty, end the process that holds it. If it is,
        raise --mem-fraction-static, at most to about 0.9
    - when: memory fraction = 0-0.85
      title: --mem-fraction-static is too small
      meaning: >-
        the weights use all the memory that this fraction allows, so no memory is left for the KV cache
      remedy: raise --mem-fraction-static, at most to about 0.9
    - when: memory fraction = 0.85-1
      title: the weights do not fit into the free memory of the die
      meaning: >-
        the engine may already use nearly the whole die, and the weights still leave no memory for the KV cache. Either
        another process uses the die, or the model is too large for this number of dies
      remedy: >-
        run npu-smi info before the next launch. If the die is not nearly empty, end the process that holds it. If it is,
        spread the model over more dies

npu-memory:
  title: out of memory on the NPU
  role: cause
  meaning: >-
    the memory of the die is too small for weights, cache and communicators, or another process uses a part of it
  remedy: >-
    run npu-smi info while the group is stopped. If the die is not nearly empty, another process holds the memory, so end
    that process. If it is, lower --mem-fraction-static by 0.05, or lower --max-running-requests, the graph batch sizes or
    HCCL_BUFFSIZE
  codes: 207001 207018 EL0004
  finds: |
    NPU out of memory
    out of memory. Tried to allocate
    Decode out of memory
    Prefill out of memory
  samples: |
    torch.OutOfMemoryError: NPU out of memory. Tried to allocate 1 GiB
    RuntimeError: NPU function error: aclrtMalloc, error code is 207001
    EL0004: [PID: 77] 2026-05-06-07:08:09.101.202 Failed to allocate memory
  source: CANN (documented), va#3141; sg#29838, sg#25453 (advised)
  variants:
    - when: share of others = 0.3-1
      title: out of memory on the NPU, and another process holds much of it
      meaning: >-
        this process uses only a part of the die, and the rest is not free either. Another process uses the die
      remedy: >-
        find the other process (`glm-agent doctor`, npu-smi info) and end it. --mem-fraction-static is not the problem
    - when: own share = 0.7-1
      title: out of memory on the NPU
      meaning: >-
        the engine itself has filled the die: weights and KV cache leave too little memory for the work on a request
      remedy: >-
        lower --mem-fraction-static by 0.05. If that does not help, lower --max-running-requests, the graph batch sizes or
        HCCL_BUFFSIZE

host-memory:
  title: out of memory on the host
  role: cause
  meaning: >-
    the host has no memory left, or the engine has reached the limit of its container or control group
  remedy: >-
    see what uses the memory (free -g, dmesg); raise the limit of the container or control group
  finds: |
    can't allocate memory
    Cannot allocate memory
    std::bad_alloc
    MemoryError
    oom-kill
    Out of memory: Killed process
  samples: |
    DefaultCPUAllocator: can't allocate memory: you tried to allocate 8 bytes
  source: PyTorch (documented)

# ---------------------------------------------------------------- devices, kernels and return codes of the runtime

memory-error:
  title: the memory of the die has a hardware error
  role: cause
  outlook: needsOtherNode
  meaning: >-
    the memory of this die has an error that it cannot correct (UCE, ECC)
  remedy: >-
    take the node out of use (`glm-agent drain NODE`), check the die with npu-smi info -t ecc, and have it repaired
  codes: 507053 507054
  samples: |
    RuntimeError: NPU function error: aclrtSynchronizeStream, error code is 507053
    rtStreamSynchronize failed, ret=507054
  source: CANN (documented)

peer-memory-error:
  title: the memory of another die may have a hardware error
  role: witness
  meaning: this die could not use the memory of a peer
  remedy: look for 507053 or 507054 on the other ranks, and check their dies with npu-smi info -t ecc
  codes: 507055
  samples: |
    rtStreamSynchronize failed, ret=507055
  source: CANN (documented)

link-error:
  title: the link between two dies broke
  role: witness
  meaning: the link has a fault, or the rank at its other end has failed
  remedy: start the group again. If the error returns and no rank failed earlier, check the link (`glm-agent doctor`)
  codes: 507056
  samples: |
    rtStreamSynchronize failed, ret=507056
  source: CANN (documented)

remote-error:
  title: a device of another rank failed
  role: witness
  meaning: >-
    this die has noticed an error of a peer: the memory or a kernel of the other die failed, or the link to it broke
  remedy: >-
    look for the rank whose log has `aicore error` or `aivector error`, mostly earlier and on another node. This traceback
    says nothing about the reason
  codes: 507057
  finds: |
    SUSPECT REMOTE ERROR
  samples: |
    RuntimeError: SUSPECT REMOTE ERROR, error code is 507057
  source: CANN (documented); va#10829, va#12461, va#9938

allocator-kernel:
  title: a kernel of SGLang's cache allocator failed on the die
  role: cause
  meaning: SGLang's allocator for the KV cache has a known fault on NPUs
  remedy: >-
    install a newer SGLang for NPUs. SGLang's questions and answers about Ascend NPUs name the change
  finds: |
    kernel_name … alloc_extend_kernel
  samples: |
    fault kernel_name=alloc_extend_kernel, func_name=alloc_extend_kernel
  source: FAQ (advised)

kernel-address:
  title: a kernel failed on the die, because it used an address out of range
  role: cause
  meaning: >-
    the kernel read or wrote outside its buffer. This is a fault of software or settings, not of the die
  remedy: >-
    raise HCCL_BUFFSIZE: it may be too small for the exchange between experts. If that does not help, run without graphs, or
    without speculative decoding. Then compare CANN, torch_npu and sgl-kernel-npu with the versions in the profile
  finds: |
    error code = 0x800000
    DDR address of the MTE instruction is out of range
    MPU address access is invalid
  samples: |
    EZ9999[PID: 3656] 2026-05-22-20:20:52.577.656 (EZ9999): The error from device(chipId:4, dieId:0), there is an exception of fftsplus aivector error, core id is 15, error code = 0x800000
  source: va#2674, va#6131, va#9503 (advised)

operator-library:
  title: the library of an operator cannot be loaded
  role: cause
  meaning: >-
    the AI CPU of the die did not find the library of an operator, because a package of CANN is missing or does not fit
  remedy: >-
    install the operator packages for this version of CANN, and compare them with the versions in the profile
  finds: |
    open so failed
    dlopen … aicpu … failed
  samples: |
    [ERROR] AICPU(7,python3):2026-05-06-07:08:09.101.202 [a.cc:1] open so failed, so name is libcust_aicpu_kernels.so
  source: va#1006, va#11188 (advised)

die-exception:
  title: a kernel failed on the die
  role: cause
  meaning: >-
    an AI core, vector core or AI CPU raised an exception: the kernel has an error for these shapes, the packages do not fit
    together, or the die is faulty
  remedy: >-
    if it happens on many dies, it is the software: compare CANN, torch_npu and sgl-kernel-npu with the versions in the
    profile. If it always happens on one die, check that die with npu-smi info -t health
  codes: 507015 507018 507035
  finds: |
    aicore exception
    aivec error
    aivec exception
    aicpu exception
    aicore error
    aivector error
    vector core exception
    fault kernel_name=
  samples: |
    NPU function error: sync, error code is 507015
    NPU function error: sync, error code is 507018
    ACL stream synchronize failed, error code:507035
    there is an exception of fftsplus aicore error, core id is 3
    [ERROR] IDEDD(7,python3):2026-05-06-07:08:09.101.202 [a.cc:1] fault kernel_name=MoeDistributeDispatch
  source: CANN (documented), va#8015, va#8360, va#10271, FAQ

kernel-timeout:
  title: a kernel on the die did not end in time
  role: witness
  meaning: >-
    the kernel waits for another rank that has failed or is missing. Without such a rank, the kernel itself hangs
  remedy: >-
    look for an HCCL error (such as EI0019) or the end of another rank first. If there is none, check the die (`npu-smi
    info`)
  codes: 507014 507017 507034
  samples: |
    RuntimeError: ACL stream synchronize failed, error code:507034
    NPU function error: sync, error code is 507014
  source: CANN (documented); sg#30453, va#4972, va#16205

captured-stream:
  title: an operation is not allowed while a graph is captured
  role: cause
  meaning: >-
    the engine captured a graph, and an operation waited for the same stream meanwhile. This is a fault of the software, not
    of the memory or the die. If memory ran out just before (207001), that is the reason
  remedy: >-
    look for an error with 207001 before this one. If there is none, run without graphs (--disable-cuda-graph), or update
    SGLang and torch_npu
  codes: 107027 107030
  finds: |
    synchronize captured-stream
    captured-stream
    capture mode … not allow
  samples: |
    RuntimeError: NPU function error: c10_npu::acl::AclrtSynchronizeStreamWithTimeout(copy_stream), error code is 107027
    EE9999[PID: 1727] 2026-05-22-10:11:57.444.271 (EE9999): Not allow to synchronize captured-stream, stream_id=262.
  source: CANN (documented); va#13218, va#2473, va#8646, vllm-project/vllm-omni#4519

die-number:
  title: there is no die with this number
  role: cause
  meaning: >-
    the process asks for a die that it does not see. The message counts the dies of this process, not those of the host
  remedy: >-
    compare ASCEND_RT_VISIBLE_DEVICES with the dies of the host and of the container (`npu-smi info`, ls /dev/davinci*). The
    numbers must rise and be separated by commas without spaces; the runtime ignores all numbers after a mistake
  codes: 107001
  finds: |
    set ASCEND_RT_VISIBLE_DEVICES
    invalid device=
    input visible devices:
    Invalid device ID
    invalid device ID
  samples: |
    RuntimeError: NPU function error: aclrtSetDevice, error code is 107001
    EE1001: [PID: 42] 2026-05-06-07:08:09.101.202 The argument is invalid.Reason: set ASCEND_RT_VISIBLE_DEVICES:4 error, input data rang[0-2)
  source: CANN (documented), gs#3352, va#10227, modelscope/ms-swift#975

die-hangs:
  title: the die hangs
  role: cause
  meaning: the task scheduler of the die sends no heartbeat any more
  remedy: >-
    check the die with npu-smi info. If it does not recover, drain the node (`glm-agent drain NODE`) and reset the die
  codes: 507010
  samples: |
    rtStreamSynchronize failed, ret=507010
  source: CANN (documented)

die-lost:
  title: a die cannot be opened
  role: cause
  meaning: "the driver gives no access to the die: it is lost, is being reset, or is in use"
  remedy: run npu-smi info; see which process uses the die (`glm-agent doctor`)
  codes: 207004 507033
  finds: |
    device open failed
  samples: |
    RuntimeError: NPU function error: aclrtSetDevice, error code is 507033
    [ERROR] RUNTIME(7,python3):2026-05-06-07:08:09.101.202 [a.cc:1] device open failed, drvErr=4
  source: CANN (documented)

no-streams:
  title: the die has no streams left
  role: cause
  meaning: the engine uses more streams, events or graphs than the die has
  remedy: capture fewer batch sizes (--cuda-graph-bs), or run fewer processes on the die
  codes: 207005 207008
  samples: |
    RuntimeError: NPU function error: aclrtCreateStream, error code is 207005
  source: CANN (documented); the remedy is inferred

graph-limit:
  title: an internal error of the runtime
  role: wrapper
  meaning: >-
    the runtime does not say what failed. While graphs are captured, mostly too many of them are the reason
  remedy: >-
    if graphs were being captured, capture ten batch sizes or fewer (--cuda-graph-bs), or install CANN 8.5 with torch_npu
    2.8. Otherwise read the lines around it (`glm-agent logs`)
  codes: 507000
  samples: |
    RuntimeError: NPU function error: capture, error code is 507000
  source: CANN (documented), FAQ (advised)

copy-error:
  title: a copy by the die failed
  role: wrapper
  meaning: >-
    the DMA engine of the die reported an error, without a reason. Often memory ran out, or another
    process used the die
  remedy: >-
    look for 207001 in the lines around it, and see which processes use the die (`glm-agent doctor`). If there is neither,
    set PYTORCH_NPU_ALLOC_CONF=expandable_segments:False
  codes: 507013
  samples: |
    rtMemcpy failed, ret=507013
  source: CANN (documented); va#116 (confirmed); va#1993

task-scheduler:
  title: an internal error of the task scheduler of the die
  role: wrapper
  meaning: the runtime does not say which task failed
  remedy: read the lines around it. If they name SDMA, set PYTORCH_NPU_ALLOC_CONF=expandable_segments:False
  codes: 507001
  samples: |
    rtStreamSynchronize failed, ret=507001
  source: CANN (documented), va#116 (confirmed)

task-exception:
  title: an internal task of the die raised an exception
  role: wrapper
  meaning: the runtime gives no reason. In one report, another process used the same die
  remedy: read the lines around it, and see which processes use the die (`glm-agent doctor`)
  codes: 507049
  samples: |
    rtStreamSynchronize failed, ret=507049
  source: CANN (documented), Ascend/pytorch#166

driver-error:
  title: an internal error of the NPU driver
  role: wrapper
  meaning: the driver does not say what failed
  remedy: read the line before it, which names the failed call, for example halDeviceEnableP2P
  codes: 507899
  finds: |
    drvErr=
  samples: |
    RuntimeError: NPU function error: aclrtSetDevice, error code is 507899
  source: CANN (documented), modelscope/ms-swift#9135

# ---------------------------------------------------------------- start of the engine

transfer-memory:
  title: MemFabric could not reserve memory on the NPU
  role: cause
  meaning: >-
    the library for the transfer of the KV cache did not get memory of the die. Error 3 in the line is not a lack of memory.
    The reason is not certain: ASCEND_RT_VISIBLE_DEVICES may hide the physical number of the die
  remedy: >-
    start the engine without ASCEND_RT_VISIBLE_DEVICES, and choose dies with --base-gpu-id
  finds: |
    svm advise failed
  samples: |
    svm advise failed:-1 : 3 : No such process
  source: sg#10748 (inferred)

transfer-engine:
  title: the transfer engine could not be initialised
  role: cause
  meaning: >-
    the rank did not reach the MemFabric store at ASCEND_MF_STORE_URL within two minutes: the prefill group with the store
    does not run, or the address or port is wrong
  remedy: >-
    check that ASCEND_MF_STORE_URL has the address of the first prefill node and a free port, that rank 0 of the first
    prefill group runs, and that this node can reach its store port (`glm-agent doctor`); restart that group before this one
  finds: |
    Transfer Engine initialization failed
  samples: |
    [2026-05-06 07:08:09 DP0 TP1 EP1] Ascend Transfer Engine initialization failed.
  source: sg#22840 (confirmed)

worker-ports:
  title: rank 0 did not send its ports
  role: witness
  meaning: this node waited ten minutes for rank 0 of the group
  remedy: >-
    read the log of rank 0, and check that its dist-init port can be reached (`glm-agent doctor`)
  finds: |
    Failed to receive worker ports
  samples: |
    RuntimeError: Failed to receive worker ports from node 0
  source: SGLang

port-in-use:
  title: a port is in use
  role: cause
  survives: true
  meaning: another process, often one of an older launch, holds a port that the engine needs
  remedy: >-
    find this process (`glm-agent doctor`, ss -ltnp) and end it; no other SGLang may run on the node
  finds: |
    Port is already in use
    Address already in use
    address already in use
    [Errno 98]
    EADDRINUSE
  samples: |
    ValueError: Port is already in use. dist_init_port=5000
    ERROR: [Errno 98] error while attempting to bind on address
  source: SGLang

no-dist-init:
  title: --dist-init-addr is missing
  role: cause
  outlook: needsChange
  meaning: the group has several nodes, and its ranks do not know where to connect
  remedy: >-
    add --dist-init-addr to the profile; glm-agent has added it to the published mixed profile
  finds: |
    Empty address string
  samples: |
    ValueError: Empty address string
  source: SGLang

weights-broken:
  title: a file of the weights cannot be read
  role: cause
  outlook: needsOtherNode
  meaning: a file is incomplete or damaged, for example because a copy was interrupted
  remedy: >-
    compare sizes and checksums with another node (`glm-agent doctor`), and copy the file again
  finds: |
    SafetensorError
    MetadataIncompleteBuffer
    HeaderTooLarge
    InvalidHeaderDeserialization
  samples: |
    safetensors_rust.SafetensorError: MetadataIncompleteBuffer
  source: zai-org/GLM-4#128, lyogavin/airllm#137 (confirmed)

weights-missing:
  title: the weights are missing
  role: cause
  meaning: the model path does not contain the weights on this node
  remedy: >-
    the path must be the same on every node: mount or copy the weights (`glm-agent doctor` compares them)
  finds: |
    Cannot find any model weights
    No model weights found
    Incorrect path_or_model_id
    is not a valid model identifier
    does not appear to have a file named
    Can't load the configuration of
    Can't load tokenizer for
  samples: |
    RuntimeError: Cannot find any model weights with `/m`
  source: SGLang, transformers

arguments:
  title: the installed SGLang refuses an argument of its command line
  role: cause
  outlook: needsChange
  meaning: >-
    the installed SGLang is older or newer than the argument, or does not accept its value
  remedy: >-
    install the SGLang version of the profile, or set `sglang:` to the installed version, so that arguments are translated
  finds: |
    error: unrecognized arguments
    error: ambiguous option
    error: argument -
    error: the following arguments are required
  samples: |
    launch_server.py: error: unrecognized arguments: --nsa
  source: areal-project/AReaL#428, sg#4116 (confirmed)

operator-missing:
  title: an operator is missing in the installed CANN
  role: cause
  outlook: needsOtherNode
  meaning: >-
    CANN is older than this SGLang needs, or the package of custom operators is not installed, or its set_env.bash was not
    read
  remedy: >-
    install the CANN version of the profile and its package of custom operators, and add the set_env.bash of that package to
    `source:`
  finds: |
    not in libopapi.so
    libopapi.so … not found
  samples: |
    RuntimeError: aclnnLightningIndexer or aclnnLightningIndexerGetWorkspaceSize not in libopapi.so, or libopapi.sonot found.
  source: va#5158, va#7095, va#9258 (inferred)

kernel-package:
  title: the installed sgl-kernel-npu does not fit this SGLang
  role: cause
  outlook: needsOtherNode
  meaning: SGLang calls a kernel that the installed package sgl-kernel-npu does not have
  remedy: install the sgl-kernel-npu version that belongs to this SGLang
  finds: |
    '_OpNamespace' 'npu' object has no attribute
    No module named 'sgl_kernel_npu
  samples: |
    AttributeError: '_OpNamespace' 'npu' object has no attribute 'alloc_extend'
  source: sg#12381 (inferred)

operator-abi:
  title: a library of NNAL or ATB does not fit the installed PyTorch
  role: cause
  outlook: needsOtherNode
  meaning: the library was built for another C++ ABI or another version
  remedy: >-
    read the set_env.sh of the fitting ABI in `source:`: /usr/local/Ascend/nnal/atb/set_env.sh --cxx_abi=1, or =0
  finds: |
    atb … undefined symbol
    nnal … undefined symbol
  samples: |
    OSError: /usr/local/Ascend/nnal/atb/latest/atb/cxx_abi_0/lib/libatb.so: undefined symbol: _ZN3atb
  source: Ascend/pytorch#99 (advised)

compiler-version:
  title: the compiler of CANN is older than triton-ascend needs
  role: cause
  outlook: needsOtherNode
  meaning: triton-ascend gives the compiler an argument that it does not know
  remedy: install versions of CANN and triton-ascend that fit together, as the profile names them
  finds: |
    bishengir-compile: Unknown command line argument
  samples: |
    bishengir-compile: Unknown command line argument '--enable-hivm'
  source: sg#14783 (inferred)

software:
  title: software is missing or incompatible
  role: cause
  survives: true
  meaning: a Python module or a library is missing, or has the wrong version
  remedy: >-
    check the `source:` files of the profile, and compare the installed packages with its versions
  finds: |
    ModuleNotFoundError
    ImportError
    undefined symbol
    cannot open shared object file
  samples: |
    ModuleNotFoundError: No module named 'memfabric_hybrid'
  source: Python

# ---------------------------------------------------------------- an engine that runs and does not answer

bootstrap:
  title: a prefill rank could not register
  role: cause
  meaning: the bootstrap server on rank 0 of the prefill did not answer
  remedy: check that its port is free and can be reached (`glm-agent doctor`)
  finds: |
    failed to register to bootstrap server
  samples: |
    [2026-05-06 07:08:09 DP0 TP1 EP1] Prefill instance failed to register to bootstrap server after 5
  source: SGLang

bootstrap-unreachable:
  title: the decode group does not reach the bootstrap server of a prefill group
  role: witness
  survives: true
  alive: true
  meaning: >-
    the prefill group has ended or hangs, or its bootstrap port is blocked. Requests wait, although the health check of the
    engine succeeds
  remedy: >-
    check the prefill group and its bootstrap port (`glm-agent status`, `glm-agent doctor`). Restart the prefill group
    first, then this group
  finds: |
    Error fetching prefill parallel info from bootstrap
    Error fetching prefill info from bootstrap
    Error fetching prefill server info from bootstrap
    Failed to get prefill server info
    Failed to get prefill … bootstrap
  samples: |
    [2026-05-29 11:56:51 TP0 EP0] Error fetching prefill parallel info from bootstrap: HTTPConnectionPool(host='192.0.2.31', port=8998): Max retries exceeded
  source: sg#19900, sg#9266 (confirmed on other accelerators)

transfer-slots:
  title: the prefill rank has met too many decode ranks
  role: cause
  survives: true
  alive: true
  meaning: >-
    MemFabric 1.3.0 connects a prefill rank to at most 64 decode ranks in its life, and it does not forget those that have ended
  remedy: >-
    restart the prefill group. If the decode groups have more than 64 dies together, install memfabric-hybrid 1.1.4
  finds: |
    invalid id: 64 valid range: [0, 64)
  samples: |
    [2026-05-06 07:08:09 TP0] ERROR invalid id: 64 valid range: [0, 64)
  source: memfabric-hybrid 1.3.0 without an NPU (confirmed)

cache-transfer:
  title: the KV cache of a request did not arrive from the prefill
  role: witness
  survives: true
  alive: true
  meaning: >-
    the prefill group has a problem, or the link between the prefill and the decode group is broken
  remedy: >-
    read the log of the prefill group, and check the link (`glm-agent doctor`). A larger
    SGLANG_DISAGGREGATION_WAITING_TIMEOUT only makes the request wait longer
  finds: |
    KVTransferError
    KVPoll.WaitingForInput
  samples: |
    [2026-05-06 07:08:09 TP0] KVTransferError(bootstrap_room=7): Request 7 timed out after 300.0s in KVPoll.WaitingForInput
  source: sg#11648 (advised)

cache-transfer-corrupted:
  title: buffers of the KV cache transfer were mixed up
  role: cause
  survives: true
  alive: true
  meaning: under load, the transfer of one request wrote into the buffer of another one
  remedy: >-
    start the prefill groups with --disable-overlap-schedule. This does not always help; then update SGLang
  finds: |
    Context corruption detected
    op.preamble.length <= op.nbytes
  samples: |
    [enforce fail at pair.cc:456] op.preamble.length <= op.nbytes. 12 vs 8
  source: FAQ (advised)

no-progress:
  title: the scheduler does not answer the health check
  role: unknown
  survives: true
  alive: true
  meaning: >-
    the scheduler makes no progress, or processes a request that is so long that it cannot answer meanwhile
  remedy: >-
    see whether requests are still answered (`glm-agent status`). If not, look for an error of another rank, then run
    `glm-agent restart GROUP`
  finds: |
    couldn't get a response from detokenizer
  samples: |
    [2026-05-06 07:08:09] Health check failed. Server couldn't get a response from detokenizer for last 20 seconds.
  source: sg#10856, sg#22511 (the reason is not certain)

# ---------------------------------------------------------------- ranks that wait for others

meeting:
  title: the ranks did not connect to each other
  role: witness
  meaning: >-
    torch.distributed waited for ranks that did not connect, or could not reach rank 0
  remedy: >-
    find the missing rank and read its log; check that the dist-init address can be reached
  finds: |
    DistStoreError
    clients joined
    The client socket has timed out
    client socket has failed to connect
    DistNetworkError
    connectFullMesh failed
  samples: |
    torch.distributed.DistStoreError: Timed out; 1/2 clients joined.
  source: PyTorch

collective-timeout:
  title: a rank waited too long for others
  role: witness
  meaning: an operation over all ranks did not end in time
  remedy: look for the rank that failed or stopped earlier
  finds: |
    Timed out waiting
    wait timeout after
    Watchdog caught collective operation timeout
  samples: |
    RuntimeError: [x/gloo/tcp/unbound_buffer.cc:78] Timed out waiting 1800000ms for recv operation to complete
  source: PyTorch

watchdog:
  title: a batch did not end in time
  role: witness
  meaning: >-
    the watchdog of SGLang ended a scheduler because its batch made no progress: it waited for another rank, or its die hangs
  remedy: >-
    look for the rank that failed or stopped earlier. If there is none, look for a faulty die (`npu-smi info`)
  finds: |
    watchdog timeout
  samples: |
    [2026-05-06 07:08:09 DP0 TP1 EP1] Scheduler watchdog timeout (self.watchdog_timeout=300)
  source: SGLang

# ---------------------------------------------------------------- crashes, and what only says that something failed

crashed:
  title: a process crashed
  role: unknown
  meaning: "native code failed: a library, a driver, or an abort"
  remedy: read the log lines before it (`glm-agent logs`), look for a core file, and read dmesg
  finds: |
    Fatal Python error
    Segmentation fault
    Aborted (core dumped)
    double free or corruption
  samples: |
    Fatal Python error: Segmentation fault
  source: Python

warmup:
  title: the warm-up failed
  role: unknown
  meaning: the first request after the load was not answered
  remedy: read the exception in the log (`glm-agent logs`)
  finds: |
    Initialization failed. warmup error
  samples: |
    [2026-05-06 07:08:09] Initialization failed. warmup error: x
  source: SGLang

graph-failed:
  title: the execution of a graph failed on the die
  role: wrapper
  meaning: >-
    the runtime only says that a graph (CANN calls it a model) did not run to its end. This is not a timeout. Either a kernel
    of the graph failed, or another rank has ended
  remedy: >-
    look for `aicore error` or `aivector error` in the lines around it, and for a rank that ended earlier
  codes: 507011
  samples: |
    [ERROR] 2026-05-06-07:08:09 (PID:7, Device:3, RankID:19) ERR00100 PTA call acl api failed, error code is 507011
  source: CANN (documented); va#8360, va#6018

stream-timeout:
  title: a stream timed out
  role: consequence
  meaning: a task on the die did not end, mostly because another rank has ended
  remedy: look for the failure that came earlier, on any rank
  codes: 107020 507046 507047 507048
  samples: |
    aclrtSynchronizeStream failed, error code is 507046
    aclrtSynchronizeStream failed, error code is 507048
  source: CANN (documented); va#13218, va#2800, Ascend/pytorch#48

capture-lost:
  title: the capture of a graph was cancelled
  role: consequence
  meaning: another operation failed while the graph was captured
  remedy: look for the operation that failed before
  codes: 507903
  samples: |
    RuntimeError: NPU function error: capture end, error code is 507903
  source: CANN (documented)

no-context:
  title: a thread has no context on the die
  role: consequence
  meaning: the die was not opened for this thread, mostly because an earlier call failed
  remedy: look for the error before it
  codes: 107002
  samples: |
    rtStreamSynchronize failed, ret=107002
  source: CANN (documented)

peer-closed:
  title: another rank closed its connection
  role: consequence
  meaning: the process of the other rank has ended
  remedy: look for the rank that failed earlier
  finds: |
    Connection closed by peer
    Connection reset by peer
    Broken pipe
    Socket Timeout
    Connection refused
  samples: |
    RuntimeError: [x/gloo/tcp/pair.cc:1] Connection closed by peer [10.1.1.1]
  source: PyTorch

child-failed:
  title: a child process of the engine failed
  role: consequence
  meaning: SGLang ends the whole engine of a node when one of its processes ends
  remedy: look for the error before it
  finds: |
    Received sigquit from a child process
    SIGQUIT received
    Triggering SIGQUIT for cleanup
    Initialization failed. Please see the error
    scheduler is dead
    scheduler died
  samples: |
    [2026-05-06 07:08:09] Received sigquit from a child process. It usually means the child failed.
    Rank 0 scheduler is dead. Please check if there are relevant logs.
  source: SGLang

unknown-code:
  title: an error code that glm-agent does not know
  role: wrapper
  meaning: >-
    the table of faults has no entry for the code in this line. As a rule, return codes from 100000 mean wrong use, from
    200000 a lack of resources, and from 500000 an error inside hardware or software
  remedy: >-
    read the line and those around it (`glm-agent logs`), and look the code up in the documentation of CANN
  samples: |
    RuntimeError: aclrtSomething failed, error code is 507999
    EZ4711: [PID: 77] 2026-05-06-07:08:09.101.202 Something is wrong.
  source: CANN (documented)

inner-error:
  title: CANN reports an inner error
  role: wrapper
  meaning: >-
    a code that ends in 9999 names no fault. The text behind it, or the indented lines below it, say what failed
  remedy: read the text behind the code and the lines below it (`glm-agent logs`)
  codes: EZ9999 EE9999 EH9999 EI9999 EJ9999 EK9999 EL9999
  samples: |
    EZ9999: [PID: 77] 2026-05-06-07:08:09.101.202 Inner Error!
  source: CANN (documented)

invalid-argument:
  title: CANN refuses an argument
  role: wrapper
  meaning: a function of CANN was called with an argument that is not valid
  remedy: read the lines below it (`glm-agent logs`), which name the argument
  codes: EL0003 EE1001 EH0001
  samples: |
    EL0003: [PID: 77] 2026-05-06-07:08:09.101.202 The argument is invalid.
  source: CANN (documented), va#8360

operator-failed:
  title: an operator of CANN failed
  role: wrapper
  meaning: >-
    the exception says only that an operator failed. The reason is in the lines behind it, in the log of CANN, or on another
    rank
  remedy: >-
    read the lines after the exception (`glm-agent logs`), and the logs of CANN on every node (~/ascend/log/debug/plog)
  codes: 561000 561103 EZ1008
  finds: |
    The Inner error is reported as above
    NPU function error
    HCCL function error
    call acl api failed
    call hccl api failed
    ACL stream synchronize failed
  samples: |
    RuntimeError: The Inner error is reported as above. The process exits for this inner error, and the current working operator name is aclnnMoeDistributeDispatchV4.
    RuntimeError: create_config:compiler_depend.ts:102 HCCL function error: HcclCommInitRootInfoConfig, error code is 7
    [ERROR] 2026-05-24-16:14:56 (PID:4683, Device:2, RankID:2) ERR02200 DIST call hccl api failed.
    [PID: 1035] 2026-05-16-11:00:43.191.752 Execution_Error(EZ1008): Failed to execute operator MoeDistributeDispatchV2_4507.
    RuntimeError: call aclnnMatmul failed, error code is 561000
  source: CANN (documented); va#16835, va#5947, va#10944

runtime-error:
  title: an exception that glm-agent does not know
  role: wrapper
  meaning: >-
    an operation failed. PyTorch and CANN raise such exceptions, and the reason is often in the lines behind them or on another
    rank
  remedy: >-
    read the lines after the exception (`glm-agent logs`), and the logs of CANN on every node (~/ascend/log/debug/plog)
  finds: |
    RuntimeError:
    DistBackendError:
  samples: |
    RuntimeError: something that nobody has seen before
  source: Python

# ---------------------------------------------------------------- not identified by a text of this table

exception:
  title: an unknown exception
  role: unknown
  meaning: a process of the engine raised an exception that glm-agent cannot explain
  remedy: read the traceback and the lines after it (`glm-agent logs`)
  source: Python

# ---------------------------------------------------------------- seen by agents, not in logs

ended:
  title: the process ended, and the reason is unknown
  role: unknown
  meaning: no agent saw how the process ended
  remedy: >-
    read the end of its log (`glm-agent logs`), and the lines of that time in dmesg on that node
  source: glm-agent

process-bus-error:
  title: the process crashed with a bus error
  role: unknown
  meaning: >-
    the process used memory that does not exist. Mostly /dev/shm is too small: Docker gives a container only 64 MB
  remedy: >-
    check it with df -h /dev/shm, and start the container with --shm-size=64g or --ipc=host. If it is not full, read dmesg
    on that node
  source: glm-agent

process-crashed:
  title: the process crashed
  role: unknown
  meaning: "native code failed: a library, a driver, or an abort"
  remedy: >-
    read the end of its log (`glm-agent logs`), look for a core file, and read dmesg on that node
  source: glm-agent

process-killed:
  title: the process was killed
  role: unknown
  meaning: >-
    a person, a script, another program or the kernel has sent this signal to the process
  remedy: >-
    read dmesg on that node: if the kernel has killed the process, dmesg says so. If not, it was a person or a program
  source: glm-agent

process-exited:
  title: the process ended by itself
  role: unknown
  meaning: >-
    the process had an error that glm-agent cannot explain; the last lines of its log usually name it
  remedy: >-
    read the end of its log (`glm-agent logs`). If it has no traceback and the engine runs in a container, check that
    numactl may bind to the NUMA node there
  source: glm-agent

not-started:
  title: the engine could not be started
  role: cause
  meaning: its shim, its command or its profile cannot be used on this node
  remedy: >-
    correct what the line names (run `glm-agent check` on that node). Then run `glm-agent restart GROUP`
  source: glm-agent

not-serving:
  title: the group passes its health checks, but serves no request
  role: unknown
  meaning: a part of the engine hangs, or the KV cache does not get from the prefill group to the decode group
  remedy: >-
    nothing, if the restart has helped. Otherwise read the logs of the named groups (`glm-agent logs`), and check the fabric
    and the bootstrap port (`glm-agent doctor`)
  source: glm-agent; sg#6624, sg#19900

scheduler-lost:
  title: a scheduler ended, and the engine's main process did not
  role: unknown
  meaning: >-
    the process for one die was killed or crashed; SGLang does not restart it, and may still report that it is healthy
  remedy: >-
    read dmesg on that node: it says whether the kernel killed the process, or it crashed. Then check the die (`npu-smi
    info`, `glm-agent doctor`)
  source: glm-agent, sg#18421

process-stopped:
  title: a process of the engine is stopped
  role: cause
  meaning: >-
    somebody sent it SIGSTOP, or a debugger has stopped it; every other rank waits for it
  remedy: >-
    find out who stopped it: a debugger, a profiler, or the job control of a shell. The restart has ended the process, so you
    need not do anything else
  source: glm-agent

process-stuck:
  title: a process of the engine does not come back from the kernel
  role: unknown
  meaning: >-
    a system call does not return, because the NPU driver hangs or a file system does not answer
  remedy: >-
    read dmesg on that node, and check the die (`npu-smi info`) and the mount of the weights. If SIGKILL does not end the
    process, reboot the node
  source: glm-agent

agent-away:
  title: the engine ended while its agent was away
  role: unknown
  meaning: the node runs, but its agent was out of reach, so no agent saw how the engine ended
  remedy: >-
    start the agent of that node (`systemctl start glm-agent` there): it reports how the engine ended. If
    the agent runs, `glm-agent why` tells whether the other nodes refuse it
  source: glm-agent

node-lost:
  title: the node is gone
  role: cause
  meaning: >-
    neither its agent nor its host answers: it is down, has restarted, or is cut off from the others
  remedy: >-
    check whether the host runs and can be reached (its console, `ping`). If its agent does not run, start it. If there is a
    spare, the spare takes the rank
  source: glm-agent
