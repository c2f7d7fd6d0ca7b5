# Made by `glm-agent profiles import` from tutorials/glm_5_3.mdx of sgl-project/sglang at 05fab6bf5ca5.
# The facts of the page are added by hand.
profile: glm-5.3-w8a8-1p1d-32p
published:
  heading: Prefill-decode disaggregation deployment
  deploy_mode: PD Disaggregation
  date: 2026
model: GLM-5.3
hardware: "Atlas 800I A3"
cards: 32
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
environment:
  ASCEND_MF_LOG_LEVEL: 2
  ASCEND_MF_STORE_URL: "tcp://{store}"
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_SOCKET_IFNAME: "={interface}"
  LD_LIBRARY_PATH: "/usr/local/Ascend/ascend-toolkit/latest/opp/vendors/customize/op_api/lib:{inherited}"
  PYTORCH_NPU_ALLOC_CONF: "expandable_segments:True"
  SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 1200
  SGLANG_DISAGGREGATION_WAITING_TIMEOUT: 1200
  SGLANG_SET_CPU_AFFINITY: 1
  STREAMS_PER_DEVICE: 32
  HCCL_IF_IP: "{address}"
  SGLANG_HOST_IP: "{address}"
arguments:
  --enable-metrics: true
roles:
  prefill:
    groups: 1
    nodes: 2
    devices: 16
    ports:
      http: 8000
      dist_init: 5000
      bootstrap: 8998
      turns: 8
    environment:
      DEEPEP_NORMAL_COMBINE_ENABLE_LONG_SEQ: 1
      DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS: 1024
      DEEPEP_NORMAL_LONG_SEQ_ROUND: 72
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      ENABLE_PROFILING: 0
      HCCL_BUFFSIZE: 1200
      SGLANG_PP_LAYER_PARTITION: "18,20,24,16"
      TASK_QUEUE_ENABLE: 2
      SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S: "0.001"
      SGLANG_FAILED_SESSION_PROBE_INTERVAL_S: 5
    arguments:
      --model-path: "{model}"
      --disaggregation-mode: prefill
      --host: "{address}"
      --port: "{http_port}"
      --disaggregation-bootstrap-port: "{bootstrap_port}"
      --dist-init-addr: "{dist_init}"
      --trust-remote-code: true
      --nnodes: "{nodes}"
      --node-rank: "{rank}"
      --mem-fraction-static: "0.72"
      --attention-backend: ascend
      --device: npu
      --quantization: modelslim
      --dtype: bfloat16
      --tp-size: 8
      --pp-size: 4
      --attn-dp-size: 1
      --attn-cp-size: 8
      --enable-prefill-cp: true
      --cp-strategy: interleave
      --enable-dp-lm-head: true
      --moe-dense-tp: 1
      --load-balance-method: round_robin
      --disaggregation-transfer-backend: ascend
      --max-running-requests: 64
      --served-model-name: glm-5
      --chunked-prefill-size: 4096
      --max-prefill-tokens: 180000
      --moe-a2a-backend: deepep
      --deepep-mode: normal
      --disable-shared-experts-fusion: true
      --disable-decode-cuda-graph: true
      --disable-prefill-cuda-graph: true
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 1
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 2
  decode:
    groups: 1
    nodes: 2
    devices: 16
    ports:
      http: 8003
      dist_init: 5000
      turns: 8
    environment:
      DEEPEP_HCCL_BUFFSIZE: 200
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 16
      SGLANG_ENABLE_OVERLAP_PLAN_STREAM: 1
      SGLANG_NPU_USE_MULTI_STREAM: 1
      TASK_QUEUE_ENABLE: 0
    arguments:
      --model-path: "{model}"
      --disaggregation-mode: decode
      --host: "{address}"
      --port: "{http_port}"
      --trust-remote-code: true
      --dist-init-addr: "{dist_init}"
      --nnodes: "{nodes}"
      --node-rank: "{rank}"
      --tp-size: 32
      --attn-dp-size: 32
      --ep-size: 32
      --mem-fraction-static: "0.97"
      --max-running-requests: 32
      --attention-backend: ascend
      --device: npu
      --quantization: modelslim
      --dtype: bfloat16
      --served-model-name: glm-5
      --moe-a2a-backend: deepep
      --deepep-mode: low_latency
      --cuda-graph-bs-decode: [1, 2, 3]
      --disaggregation-transfer-backend: ascend
      --watchdog-timeout: 9000
      --context-length: 180000
      --tokenizer-worker-num: 4
      --disable-shared-experts-fusion: true
      --load-balance-method: round_robin
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
store:
  port: 24707
router:
  command: [sgl-router]
  host: "{address}"
  port: 6688
  metrics_port: 29000
  arguments:
    --model-id: glm-5
    --no-tokenizer: true
    --policy: round_robin
    --worker-urls: ["{prefill_url}", "{decode_url}"]
    --host: "{router_host}"
    --port: "{router_port}"
deviations:
  "prefill environment HCCL_SOCKET_IFNAME":
    published: "<network-interface>"
    ours: "={interface}"
    why: "HCCL takes a bare name for the beginning of a name. With = it is exact."
  "prefill environment HCCL_IF_IP":
    published: absent
    ours: "{address}"
    why: "The ranks meet at the address that the plan gives the node."
  "prefill environment SGLANG_HOST_IP":
    published: absent
    ours: "{address}"
    why: "Without it SGLang takes the address of the default route, which can be in another network."
  "prefill environment SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S":
    published: absent
    ours: "0.001"
    why: "Without it, one failed KV write bans a decode rank until prefill restarts."
  "prefill environment SGLANG_FAILED_SESSION_PROBE_INTERVAL_S":
    published: absent
    ours: 5
    why: "Without it, one failed KV write bans a decode rank until prefill restarts."
  "prefill argument --enable-metrics":
    published: absent
    ours: "given once"
    why: "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`."
  "decode environment HCCL_SOCKET_IFNAME":
    published: "<network-interface>"
    ours: "={interface}"
    why: "HCCL takes a bare name for the beginning of a name. With = it is exact."
  "decode environment HCCL_IF_IP":
    published: absent
    ours: "{address}"
    why: "The ranks meet at the address that the plan gives the node."
  "decode environment SGLANG_HOST_IP":
    published: absent
    ours: "{address}"
    why: "Without it SGLang takes the address of the default route, which can be in another network."
  "decode argument --enable-metrics":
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
