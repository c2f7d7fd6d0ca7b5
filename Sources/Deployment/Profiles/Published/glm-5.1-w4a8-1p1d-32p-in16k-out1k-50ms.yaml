profile: glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms
extends: [glm-5.1-w4a8-1p1d-32p-data-parallel]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN16K OUT1K 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 16K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
benchmark:
  arguments:
    --max-concurrency: 128
    --random-input-len: 16384
    --random-output-len: 1024
    --num-prompts: 512
    --random-range-ratio: 1
