# Made by `glm-agent profiles import` from tutorials/glm_5_3_flash.mdx of sgl-project/sglang at 05fab6bf5ca5.
# The facts of the page are added by hand, and no_proxy is removed.
profile: glm-5.3-flash-w8a8-1p1d-16p
published:
  heading: Prefill-decode disaggregation deployment
  deploy_mode: PD Disaggregation
  date: 2026
model: GLM-5.3-Flash
hardware: "Atlas 800I A3"
cards: 16
devices_per_card: 2
quantization: W8A8
sglang: ">0.5.23 <=1.0.1"
command: [python3, "-m", sglang.launch_server]
host:
  governor: performance
  sysctl:
    vm.swappiness: 0
    kernel.numa_balancing: 0
    kernel.sched_migration_cost_ns: 50000
unset:
  - ASCEND_LAUNCH_BLOCKING
  - http_proxy
  - https_proxy
  - HTTP_PROXY
  - HTTPS_PROXY
  - all_proxy
  - ALL_PROXY
source:
  - /usr/local/Ascend/ascend-toolkit/set_env.sh
  - /usr/local/Ascend/ascend-toolkit/latest/opp/vendors/customize/bin/set_env.bash
  - /usr/local/Ascend/nnal/atb/set_env.sh
environment:
  ASCEND_MF_STORE_URL: "tcp://{store}"
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_SOCKET_IFNAME: "={interface}"
  PYTORCH_NPU_ALLOC_CONF: "expandable_segments:True"
  SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 1200
  SGLANG_DISAGGREGATION_WAITING_TIMEOUT: 1200
  SGLANG_ENABLE_OVERLAP_PLAN_STREAM: 1
  SGLANG_HOST_IP: "{address}"
  SGLANG_SET_CPU_AFFINITY: 1
  STREAMS_PER_DEVICE: 32
  HCCL_IF_IP: "{address}"
arguments:
  --enable-metrics: true
roles:
  prefill:
    groups: 1
    nodes: 1
    devices: 16
    ports:
      http: 8810
      dist_init: 5000
      bootstrap: 8998
      turns: 8
    environment:
      DEEPEP_HCCL_BUFFSIZE: 1200
      DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS: 1024
      DEEPEP_NORMAL_LONG_SEQ_ROUND: 128
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      HCCL_BUFFSIZE: 1200
      HCCL_IF_BASE_PORT: 61000
      TASK_QUEUE_ENABLE: 2
      SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S: "0.001"
      SGLANG_FAILED_SESSION_PROBE_INTERVAL_S: 5
    arguments:
      --model-path: "{model}"
      --quantization: modelslim
      --device: npu
      --attention-backend: ascend
      --trust-remote-code: true
      --enable-multimodal: true
      --served-model-name: GLM-5.3-Flash
      --disaggregation-mode: prefill
      --disaggregation-bootstrap-port: "{bootstrap_port}"
      --disaggregation-transfer-backend: ascend
      --dist-init-addr: "{dist_init}"
      --tp-size: 4
      --pp-size: 4
      --attn-dp-size: 4
      --nnodes: "{nodes}"
      --enable-dp-lm-head: true
      --moe-dense-tp: 1
      --moe-a2a-backend: deepep
      --deepep-mode: normal
      --load-balance-method: round_robin
      --mem-fraction-static: "0.78"
      --page-size: 128
      --max-running-requests: 16
      --chunked-prefill-size: 4096
      --max-prefill-tokens: 8192
      --watchdog-timeout: 9000
      --host: "{address}"
      --port: "{http_port}"
      --mamba-track-interval: 512
  decode:
    groups: 1
    nodes: 1
    devices: 16
    ports:
      http: 8811
      dist_init: 5000
      turns: 8
    environment:
      DEEPEP_HCCL_BUFFSIZE: 512
      HCCL_BUFFSIZE: 512
      HCCL_IF_BASE_PORT: 61010
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 16
      SGLANG_ENABLE_SPEC_V2: 1
      SGLANG_NPU_USE_MULTI_STREAM: 1
      SGLANG_SPEC_ENABLE_OVERLAP_REFLOW: 1
      TASK_QUEUE_ENABLE: 0
    arguments:
      --model-path: "{model}"
      --quantization: modelslim
      --device: npu
      --attention-backend: ascend
      --trust-remote-code: true
      --enable-multimodal: true
      --served-model-name: GLM-5.3-Flash
      --disaggregation-mode: decode
      --disaggregation-transfer-backend: ascend
      --dist-init-addr: "{dist_init}"
      --tp-size: 16
      --pp-size: 1
      --attn-dp-size: 16
      --nnodes: "{nodes}"
      --moe-a2a-backend: deepep
      --deepep-mode: low_latency
      --load-balance-method: round_robin
      --mem-fraction-static: "0.75"
      --page-size: 128
      --max-running-requests: 32
      --cuda-graph-bs-decode: [1, 2]
      --speculative-draft-model-path: "{model}"
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
      --watchdog-timeout: 9000
      --host: "{address}"
      --port: "{http_port}"
store:
  port: 24707
router:
  command: [sgl-router]
  host: "{address}"
  port: 8000
  metrics_port: 29000
  arguments:
    --model-id: GLM-5.3-Flash
    --no-tokenizer: true
    --worker-urls: ["{prefill_url}", "{decode_url}"]
    --host: "{router_host}"
    --port: "{router_port}"
    --policy: round_robin
    --request-timeout-secs: 7200
    --stale-request-timeout-secs: 7200
deviations:
  "prefill argument --mamba-track-interval":
    published: absent
    ours: "512"
    why: On NPUs, SGLang 1.0.1 takes pages of 512 tokens for this model, and refuses the default interval of 256.
  "prefill environment HCCL_SOCKET_IFNAME":
    published: "<network-interface>"
    ours: "={interface}"
    why: "HCCL takes a bare name for the beginning of a name. With = it is exact."
  "prefill environment HCCL_IF_IP":
    published: absent
    ours: "{address}"
    why: "The ranks meet at the address that the plan gives the node."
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
  "decode argument --enable-metrics":
    published: absent
    ours: "given once"
    why: "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`."
  "prefill environment no_proxy":
    published: "the loopback address and both nodes"
    ours: absent
    why: "The plan chooses the nodes. No proxy applies, because `unset` removes them all."
  "prefill environment NO_PROXY":
    published: "the loopback address and both nodes"
    ours: absent
    why: "The plan chooses the nodes. No proxy applies, because `unset` removes them all."
  "decode environment no_proxy":
    published: "the loopback address and both nodes"
    ours: absent
    why: "The plan chooses the nodes. No proxy applies, because `unset` removes them all."
  "decode environment NO_PROXY":
    published: "the loopback address and both nodes"
    ours: absent
    why: "The plan chooses the nodes. No proxy applies, because `unset` removes them all."
notes:
  no measurement: The tutorial has no benchmark command and no TPOT.
  software: >-
    The tutorial uses the image tag cann9.2.0-a3-B050, with custom operators. It names no version of SGLang. Up to
    0.5.23, the indexer of this model has no code for an NPU (dsa_indexer_kpool.py). SGLang 1.0.1 has it.
  weights: The tutorial uses the weights GLM-5.3-Flash-w8a8. They take 332.97 GB.
