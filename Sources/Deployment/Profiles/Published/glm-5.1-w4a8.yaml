# What every published deployment of GLM-5.1 W4A8 on Atlas 800I A3 has in common.
# Source: SGLang documentation, Ascend NPUs, best practice, GLM-5.1.
model: GLM-5.1
hardware: Atlas 800I A3
devices_per_card: 2
quantization: W4A8 INT8
# Every published command parses with these versions. 0.5.20 removed flags that they use:
# --prefill-round-robin-balance, --enable-nsa-prefill-context-parallel, --nsa-prefill-cp-mode, and
# made --cuda-graph-bs and --cuda-graph-max-bs ambiguous.
sglang: ">=0.5.9 <0.5.20"
command: [python3, -m, sglang.launch_server]
host:
  governor: performance
  sysctl:
    vm.swappiness: 0
    kernel.numa_balancing: 0
    kernel.sched_migration_cost_ns: 50000
unset: [https_proxy, http_proxy, HTTPS_PROXY, HTTP_PROXY, ASCEND_LAUNCH_BLOCKING]
source:
  - /usr/local/Ascend/ascend-toolkit/set_env.sh
  - /usr/local/Ascend/nnal/atb/set_env.sh
environment:
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_IF_IP: "{address}"
  HCCL_SOCKET_IFNAME: "={interface}"
  SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 600
  SGLANG_HOST_IP: "{address}"
  SGLANG_SET_CPU_AFFINITY: 1
  STREAMS_PER_DEVICE: 32
arguments:
  --enable-metrics: true
benchmark:
  command: [python, -m, sglang.bench_serving]
  arguments:
    --dataset-name: random
    --backend: sglang
    --host: "{service_host}"
    --port: "{service_port}"
notes:
  benchmark tokenizer: >-
    The published benchmark names no tokenizer. It therefore asks Hugging Face for the tokenizer of
    the served model name, "glm-5", and fails. Add --tokenizer with the directory of the weights.
  dist-init port: >-
    The first generation of a group uses the published port. Each further generation uses a port that
    is 16 higher. After eight generations, the first port follows again (5000 to 5112, and the 13 ports
    above each). So a rank of the previous generation that still runs cannot join the new one. With
    ports.turns 1, every generation uses the published port.
