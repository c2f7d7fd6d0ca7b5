profile: glm-5.1-w4a8-1p1d-32p-in64k-out1k-55.2ms-2026-12
extends: [glm-5.1-w4a8-1p1d-32p-in128k-out1k-56.4ms-2026-12]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN64K OUT1K 55.2ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 64K+1K
  tpot: 55.2ms
  ttft: 7.58s
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  prefill:
    arguments:
      --trust-remote-code: {value: true, after: --node-rank}
      --max-running-requests: 32
  decode:
    environment:
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 64
    arguments:
      --enable-dp-attention: {value: true, after: --dp-size}
benchmark:
  arguments:
    --max-concurrency: 1
    --num-prompts: 1
    --random-input-len: 65536
