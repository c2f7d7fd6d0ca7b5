profile: glm-5.1-w4a8-1p1d-32p-in128k-out1k
extends: [glm-5.1-w4a8-1p1d-32p-pipeline]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN128K OUT1K
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 128K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
benchmark:
  arguments:
    --max-concurrency: 1
    --random-input-len: 131072
    --random-output-len: 1024
    --num-prompts: 1
    --random-range-ratio: 1
