profile: glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms
extends: [glm-5.1-w4a8-1p1d-32p-pipeline]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN64K OUT1K 20ms
  category: Low Latency
  deploy_mode: PD Disaggregation
  dataset: 64K+1K
  tpot: 20ms
  configuration: Optimal Configuration
  date: 2026
roles:
  decode:
    arguments:
      --ep-size: {value: 32, after: --enable-dp-attention}
benchmark:
  arguments:
    --max-concurrency: 1
    --random-input-len: 65536
    --random-output-len: 1024
    --num-prompts: 1
    --random-range-ratio: 1
