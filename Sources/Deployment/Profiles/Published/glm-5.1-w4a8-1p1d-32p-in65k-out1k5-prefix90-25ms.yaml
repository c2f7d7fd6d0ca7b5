profile: glm-5.1-w4a8-1p1d-32p-in65k-out1k5-prefix90-25ms
extends: [glm-5.1-w4a8-1p1d-32p-data-parallel]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN65K OUT1K5 PREFIX90 25ms
  category: Low Latency
  deploy_mode: PD Disaggregation
  dataset: 65K+1.5K (90% prefix cache hit rate)
  tpot: 25ms
  configuration: Optimal Configuration
  date: 2026
benchmark:
  arguments:
    --dataset-name: generated-shared-prefix
    --gsp-num-groups: 1
    --gsp-prompts-per-group: 480
    --gsp-system-prompt-len: 59904
    --gsp-question-len: 6655
    --gsp-output-len: 1536
    --max-concurrency: 100
    --num-prompts: 480
    --request-rate: inf
