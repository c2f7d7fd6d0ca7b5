profile: glm-5.1-w4a8-1p1d-48p-in65k-out1k5-prefix100-33ms
extends: [glm-5.1-w4a8-pd]
published:
  heading: GLM-5.1 W4A8 1P1D 48P IN65K OUT1K5 PREFIX100 33ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 65K+1.5K (100% prefix cache hit rate)
  tpot: 33ms
  configuration: Optimal Configuration
  date: 2026
cards: 48
roles:
  prefill:
    arguments:
      --max-running-requests: 192
      --max-prefill-tokens: null
  decode:
    nodes: 4
    environment:
      HCCL_BUFFSIZE: 650
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 48
      SGLANG_SCHEDULER_SKIP_ALL_GATHER: 1
    arguments:
      --tp-size: 64
      --dp-size: 64
      --ep-size: 64
      --mem-fraction-static: 0.84
      --max-running-requests: 192
      --enable-dp-lm-head: {value: true, after: --deepep-mode}
      --moe-dense-tp: {value: 1, after: --enable-dp-lm-head}
      --speculative-draft-model-quantization: {value: unquant, after: --context-length}
      --speculative-algorithm: {value: NEXTN, after: --speculative-draft-model-quantization}
      --speculative-num-steps: {value: 3, after: --speculative-algorithm}
      --speculative-eagle-topk: {value: 1, after: --speculative-num-steps}
      --speculative-num-draft-tokens: {value: 4, after: --speculative-eagle-topk}
benchmark:
  arguments:
    --max-concurrency: 128
    --random-input-len: 66560
    --random-output-len: 1536
    --num-prompts: 512
    --random-range-ratio: 1
deviations:
  decode argument --enable-dp-attention:
    published: given twice
    ours: given once
    why: The second one has no effect, and a profile contains each flag only once.
notes:
  benchmark cache hits: >-
    Random prompts hit the prefix cache only if the benchmark runs a second time.
