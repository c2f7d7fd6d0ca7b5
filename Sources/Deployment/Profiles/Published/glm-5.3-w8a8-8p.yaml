# Made by `glm-agent profiles import` from tutorials/glm_5_3.mdx of sgl-project/sglang at 05fab6bf5ca5.
# The facts of the page are added by hand.
profile: glm-5.3-w8a8-8p
published:
  heading: Single-node deployment
  deploy_mode: PD Mixed
  date: 2026
model: GLM-5.3
hardware: "Atlas 800I A3"
cards: 8
devices_per_card: 2
quantization: W8A8
sglang: ">=0.5.13 <=1.0.1"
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
    nodes: 1
    devices: 16
    ports:
      http: 8000
    environment:
      GLOO_SOCKET_IFNAME: lo
      HCCL_BUFFSIZE: 1000
      HCCL_SOCKET_IFNAME: lo
      PYTORCH_NPU_ALLOC_CONF: "expandable_segments:True"
      SGLANG_NPU_USE_MULTI_STREAM: 1
      SGLANG_SET_CPU_AFFINITY: 1
      STREAMS_PER_DEVICE: 32
    arguments:
      --model-path: "{model}"
      --attention-backend: ascend
      --device: npu
      --tp-size: 16
      --nnodes: "{nodes}"
      --node-rank: "{rank}"
      --chunked-prefill-size: 4096
      --max-prefill-tokens: 8192
      --trust-remote-code: true
      --host: "{address}"
      --port: "{http_port}"
      --mem-fraction-static: "0.75"
      --max-running-requests: 32
      --served-model-name: glm-5
      --quantization: modelslim
      --dtype: bfloat16
      --moe-a2a-backend: deepep
      --deepep-mode: auto
      --disable-shared-experts-fusion: true
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
deviations:
  "mixed argument --host":
    published: "127.0.0.1"
    ours: "{address}"
    why: "On the loopback address only the node itself reaches the engine."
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
  origin: The tutorial derives this deployment from one for GLM-5.2. It is not verified for GLM-5.3.
