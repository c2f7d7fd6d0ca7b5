# Made by `glm-agent profiles import` from tutorials/glm_5_3.mdx of sgl-project/sglang at 05fab6bf5ca5.
# The facts of the page are added by hand.
profile: glm-5.3-w8a8-16p
published:
  heading: Multi-node deployment
  deploy_mode: PD Mixed
  date: 2026
model: GLM-5.3
hardware: "Atlas 800I A3"
cards: 16
devices_per_card: 2
quantization: W8A8
sglang: ">=0.5.22 <=1.0.1"
command: [python3, "-m", sglang.launch_server]
host:
  governor: performance
  sysctl:
    vm.swappiness: 0
    kernel.numa_balancing: 0
    kernel.sched_migration_cost_ns: 50000
unset:
  - https_proxy
  - http_proxy
  - HTTPS_PROXY
  - HTTP_PROXY
  - ASCEND_LAUNCH_BLOCKING
source:
  - /usr/local/Ascend/ascend-toolkit/set_env.sh
  - /usr/local/Ascend/nnal/atb/set_env.sh
  - /usr/local/Ascend/ascend-toolkit/latest/opp/vendors/customize/bin/set_env.bash
arguments:
  --enable-metrics: true
roles:
  mixed:
    groups: 1
    nodes: 2
    devices: 16
    ports:
      http: 6688
      dist_init: 5000
      turns: 8
    environment:
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      GLOO_SOCKET_IFNAME: "{interface}"
      HCCL_BUFFSIZE: 2000
      HCCL_SOCKET_IFNAME: "={interface}"
      LD_LIBRARY_PATH: "/usr/local/Ascend/ascend-toolkit/latest/opp/vendors/customize/op_api/lib/:{inherited}"
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 40
      SGLANG_SET_CPU_AFFINITY: 1
      STREAMS_PER_DEVICE: 32
      HCCL_IF_IP: "{address}"
      SGLANG_HOST_IP: "{address}"
    arguments:
      --model-path: "{model}"
      --attention-backend: ascend
      --device: npu
      --dist-init-addr: "{dist_init}"
      --tp-size: 32
      --nnodes: "{nodes}"
      --node-rank: "{rank}"
      --attn-dp-size: 16
      --chunked-prefill-size: 65536
      --max-prefill-tokens: 280000
      --trust-remote-code: true
      --host: "{address}"
      --mem-fraction-static: "0.68"
      --port: "{http_port}"
      --served-model-name: glm-5
      --cuda-graph-bs-decode: 2
      --max-running-requests: 32
      --quantization: modelslim
      --moe-a2a-backend: deepep
      --deepep-mode: auto
      --load-balance-method: round_robin
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
deviations:
  "mixed environment HCCL_SOCKET_IFNAME":
    published: "<network-interface>"
    ours: "={interface}"
    why: "HCCL takes a bare name for the beginning of a name. With = it is exact."
  "mixed environment HCCL_IF_IP":
    published: absent
    ours: "{address}"
    why: "The ranks meet at the address that the plan gives the node."
  "mixed environment SGLANG_HOST_IP":
    published: absent
    ours: "{address}"
    why: "Without it SGLang takes the address of the default route, which can be in another network."
  "mixed argument --enable-metrics":
    published: absent
    ours: "given once"
    why: "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`."
notes:
  no measurement: >-
    The tutorial has no benchmark and no TPOT. By its own account, nobody has checked its commands independently on
    hardware.
  software: >-
    The tutorial uses an image with CANN 9.2.0 and its custom operators. It names no version of SGLang. The recorded
    parsers of 0.5.23 and 1.0.1 accept all its engine commands.
  weights: The tutorial uses the weights GLM-5.3-w8a8. They take 764.24 GB.
