# Made by `glm-agent profiles import` from best-practices/glm_5_2.mdx of sgl-project/sglang at 1f9f686f96b0.
# The facts of the page are added by hand.
profile: glm-5.2-w4a8-3p1d-32p-in16k-out1k-50ms
published:
  heading: GLM-5.2 W4A8 3P1D 32P IN16K OUT1K 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 16K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026-12-26
model: GLM-5.2
hardware: "Atlas 800I A3"
cards: 32
devices_per_card: 2
quantization: "W4A8 INT8"
sglang: ">=0.5.14 <0.5.20"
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
environment:
  ASCEND_MF_STORE_URL: "tcp://{store}"
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_SOCKET_IFNAME: "={interface}"
  PYTORCH_NPU_ALLOC_CONF: "expandable_segments:True"
  SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 1200
  SGLANG_DISAGGREGATION_WAITING_TIMEOUT: 1200
  SGLANG_SET_CPU_AFFINITY: 1
  STREAMS_PER_DEVICE: 32
  TRANSFORMERS_VERBOSITY: error
  HCCL_IF_IP: "{address}"
  SGLANG_HOST_IP: "{address}"
arguments:
  --enable-metrics: true
roles:
  prefill:
    groups: 3
    nodes: 1
    devices: 16
    ports:
      http: 8000
      bootstrap: 8998
    environment:
      SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S: "0.001"
      SGLANG_FAILED_SESSION_PROBE_INTERVAL_S: 5
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      DEEP_USE_ALLTOALL_MODE: 1
      HCCL_BUFFSIZE: 128
      SGLANG_ENABLE_TP_MEMORY_INBALANCE_CHECK: 0
      SGLANG_PP_LAYER_PARTITION: "18,20,24,16"
      SGLANG_ZBAL_LOCAL_MEM_SIZE: 61184
      TASK_QUEUE_ENABLE: 2
      ZBAL_HCCL_OP: "send,recv"
      ZBAL_NPU_ALLOC_CONF: "use_vmm_for_static_memory:True"
    arguments:
      --model-path: "{model}"
      --disaggregation-mode: prefill
      --host: "{address}"
      --port: "{http_port}"
      --disaggregation-bootstrap-port: "{bootstrap_port}"
      --trust-remote-code: true
      --tp-size: 4
      --mem-fraction-static: "0.72"
      --attention-backend: ascend
      --device: npu
      --quantization: modelslim
      --disaggregation-transfer-backend: ascend
      --max-running-requests: 16
      --served-model-name: glm-5
      --chunked-prefill-size: 4096
      --max-prefill-tokens: 180000
      --moe-a2a-backend: deepep
      --deepep-mode: normal
      --disable-shared-experts-fusion: true
      --disable-cuda-graph: true
      --dtype: bfloat16
      --speculative-draft-model-quantization: unquant
      --enable-prefill-cp: true
      --cp-strategy: zigzag
      --attn-cp-size: 4
      --enable-dp-lm-head: true
      --moe-dense-tp: 1
      --pp-size: 4
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 1
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 2
  decode:
    groups: 1
    nodes: 1
    devices: 16
    ports:
      http: 8001
    environment:
      HCCL_BUFFSIZE: 300
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 40
      SGLANG_ENABLE_OVERLAP_PLAN_STREAM: 1
      SGLANG_ENABLE_SPEC_V2: 1
      SGLANG_NPU_USE_MULTI_STREAM: 1
      SGLANG_SPEC_ENABLE_OVERLAP_REFLOW: 1
      TASK_QUEUE_ENABLE: 0
    arguments:
      --model-path: "{model}"
      --disaggregation-mode: decode
      --host: "{address}"
      --port: "{http_port}"
      --trust-remote-code: true
      --tp-size: 16
      --dp-size: 16
      --enable-dp-attention: true
      --ep-size: 16
      --mem-fraction-static: "0.895"
      --max-running-requests: 128
      --attention-backend: ascend
      --device: npu
      --quantization: modelslim
      --served-model-name: glm-5
      --moe-a2a-backend: deepep
      --deepep-mode: low_latency
      --cuda-graph-max-bs: 8
      --disaggregation-transfer-backend: ascend
      --watchdog-timeout: 9000
      --context-length: 180000
      --tokenizer-worker-num: 8
      --prefill-round-robin-balance: true
      --disable-shared-experts-fusion: true
      --dtype: bfloat16
      --load-balance-method: round_robin
      --speculative-draft-model-quantization: unquant
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
store:
  port: 24670
router:
  command: [python, "-m", sglang_router.launch_router]
  host: "127.0.0.1"
  port: 6688
  metrics_port: 29000
  arguments:
    --pd-disaggregation: true
    --prefill: ["{prefill_url}", "{bootstrap_port}"]
    --decode: "{decode_url}"
    --host: "{router_host}"
    --port: "{router_port}"
    --policy: round_robin
    --health-failure-threshold: 60
    --health-check-timeout-secs: 25
benchmark:
  command: [python, "-m", sglang.bench_serving]
  arguments:
    --dataset-name: random
    --backend: sglang
    --host: "{service_host}"
    --port: "{service_port}"
    --max-concurrency: 64
    --num-prompts: 200
    --random-input-len: 16000
    --random-output-len: 1000
    --random-range-ratio: 1
deviations:
  prefill environment SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S:
    published: absent
    ours: "0.001"
    why: >-
      After one failed KV write, prefill bans that decode rank, and MemFabric lacks the probe that would
      end the ban. With this value, SGLang 0.5.23 and later end the ban at their next check.
  prefill environment SGLANG_FAILED_SESSION_PROBE_INTERVAL_S:
    published: absent
    ours: "5"
    why: Prefill checks its bans so often. A ban then lasts 10 s at most.
  router argument --health-failure-threshold:
    published: absent
    ours: "60"
    why: >-
      A busy engine fails the router's health check, and three failures would drop it. The agent drops a
      worker that really fails.
  router argument --health-check-timeout-secs:
    published: absent
    ours: "25"
    why: A busy engine answers its health check after up to 20 s. A router adds a worker only after such an answer.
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
