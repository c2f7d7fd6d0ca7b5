profile: glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms-2026-12
extends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms, glm-5.1-w4a8-2026-12]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN64K OUT1K 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 64K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  prefill:
    environment:
      DEEPEP_HCCL_BUFFSIZE: 1200
      ENABLE_PROFILING: null
      HCCL_BUFFSIZE: null
    arguments:
      --enable-nsa-prefill-context-parallel: null
      --nsa-prefill-cp-mode: null
      --chunked-prefill-size: 32768
      --enable-prefill-cp: {value: true, after: --speculative-draft-model-quantization}
      --cp-strategy: {value: zigzag, after: --enable-prefill-cp}
      --reasoning-parser: glm45
      --tool-call-parser: glm47
      --trust-remote-code: true
  decode:
    environment:
      SGLANG_ENABLE_SPEC_V2: null
    arguments:
      --cuda-graph-bs: null
      --prefill-round-robin-balance: null
      --cuda-graph-bs-decode: {value: [1, 2, 3], after: --deepep-mode}
      --reasoning-parser: glm45
      --tool-call-parser: glm47
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
      --trust-remote-code: true
benchmark:
  arguments:
    --max-concurrency: 32
    --num-prompts: {value: 64, after: --max-concurrency}
    --seed: 1
