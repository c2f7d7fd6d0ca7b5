profile: glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms-2026-12
extends: [glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms, glm-5.1-w4a8-2026-12]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN16K OUT1K 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 16K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  prefill:
    environment:
      DEEPEP_HCCL_BUFFSIZE: 1200
      DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS: 1024
      DEEPEP_NORMAL_LONG_SEQ_ROUND: 16
      ENABLE_PROFILING: null
      HCCL_BUFFSIZE: null
    arguments:
      --enable-dp-attention: null
      --enable-nsa-prefill-context-parallel: null
      --nsa-prefill-cp-mode: null
      --enable-dp-lm-head: null
      --dp-size: 1
      --enable-prefill-cp: {value: true, after: --load-balance-method}
      --cp-strategy: {value: interleave, after: --enable-prefill-cp}
      --attn-cp-size: 32
      --reasoning-parser: glm45
      --tool-call-parser: glm47
      --trust-remote-code: true
  decode:
    environment:
      DEEPEP_HCCL_BUFFSIZE: 650
      HCCL_BUFFSIZE: null
    arguments:
      --cuda-graph-bs: null
      --prefill-round-robin-balance: null
      --cuda-graph-bs-decode: {value: [1, 2, 3], after: --deepep-mode}
      --reasoning-parser: glm45
      --tool-call-parser: glm47
      --trust-remote-code: true
benchmark:
  arguments:
    --num-prompts: {value: 512, after: --max-concurrency}
    --seed: 1
