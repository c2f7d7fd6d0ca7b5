# Made by `glm-agent profiles import` from best-practices/glm_5_2_w4a8_single_node.mdx of sgl-project/sglang at
# 28f1330c2aef. The facts of the page are added by hand.
profile: glm-5.2-w4a8-8p-in128k-out1k-prefix90-50ms
published:
  heading: GLM-5.2 W4A8 single-node long-context tuning
  category: High Throughput
  deploy_mode: PD Mixed
  dataset: 128K+1K (90% prefix cache hit rate)
  tpot: 50ms
  configuration: Recommended Configuration
  date: 2026-12-26
model: GLM-5.2
hardware: "Atlas 800I A3"
cards: 8
devices_per_card: 2
quantization: W4A8 INT8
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
arguments:
  --enable-metrics: true
roles:
  mixed:
    groups: 1
    nodes: 1
    devices: 16
    ports:
      http: 5599
    environment:
      DEEPEP_HCCL_BUFFSIZE: 1000
      DEEPEP_HYBRID_DEPLOYMENT: 1
      DEEPEP_NORMAL_COMBINE_ENABLE_LONG_SEQ: 1
      DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS: 1024
      DEEPEP_NORMAL_LONG_SEQ_ROUND: 72
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      GLOO_SOCKET_IFNAME: lo
      HCCL_OP_EXPANSION_MODE: AIV
      HCCL_SOCKET_IFNAME: lo
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 16
      SGLANG_ENABLE_OVERLAP_PLAN_STREAM: 1
      SGLANG_ENABLE_SPEC_V2: 1
      SGLANG_SET_CPU_AFFINITY: 1
      STREAMS_PER_DEVICE: 32
    arguments:
      --model-path: "{model}"
      --attention-backend: ascend
      --device: npu
      --tp-size: 16
      --attn-dp-size: 8
      --nnodes: "{nodes}"
      --disable-shared-experts-fusion: true
      --chunked-prefill-size: 8192
      --max-prefill-tokens: 280000
      --trust-remote-code: true
      --mem-fraction-static: "0.85"
      --served-model-name: GLM-5.2-w4a8
      --max-running-requests: 8
      --cuda-graph-max-bs-decode: 2
      --quantization: modelslim
      --moe-a2a-backend: deepep
      --deepep-mode: auto
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
      --load-balance-method: round_robin
      --host: "{address}"
      --port: "{http_port}"
benchmark:
  command: [python, "-m", sglang.benchmark.serving]
  arguments:
    --backend: sglang
    --host: "{service_host}"
    --port: "{service_port}"
    --model: "{model}"
    --served-model-name: GLM-5.2-w4a8
    --tokenizer: "{model}"
    --dataset-name: custom
    --dataset-path: /home/datasets/completion-accept3-128k-prefix90-4096/requests-64.jsonl
    --sharegpt-output-len: 4
    --num-prompts: 16
    --max-concurrency: 8
    --temperature: "1.1"
    --top-p: "0.95"
    --seed: 42
    --warmup-requests: 0
    --output-file: /dev/null
deviations:
  "mixed argument --host":
    published: "127.0.0.1"
    ours: "{address}"
    why: "On the loopback address only the node itself reaches the engine."
  "mixed argument --enable-metrics":
    published: absent
    ours: "given once"
    why: "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`."
