profile: glm-5.1-w4a8-1p1d-32p-in65k-out1k5-prefix90-25ms-2026-12
extends: [glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms-2026-12]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN65K OUT1K5 PREFIX90 25ms
  category: Low Latency
  deploy_mode: PD Disaggregation
  dataset: 65K+1.5K (90% prefix cache hit rate)
  tpot: 25ms
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  prefill:
    arguments:
      --chunked-prefill-size: 53248
benchmark:
  arguments:
    --random-input-len: null
    --random-output-len: null
    --random-range-ratio: null
    --seed: null
    --dataset-name: generated-shared-prefix
    --gsp-num-groups: {value: 1, after: --port}
    --gsp-prompts-per-group: {value: 480, after: --gsp-num-groups}
    --gsp-system-prompt-len: {value: 59904, after: --gsp-prompts-per-group}
    --gsp-question-len: {value: 6656, after: --gsp-system-prompt-len}
    --gsp-output-len: {value: 1536, after: --gsp-question-len}
    --max-concurrency: 100
    --num-prompts: 480
    --request-rate: inf
