profile: glm-5.1-w4a8-16p-in3k5-out1k5-50ms-2026-12
extends: [glm-5.1-w4a8-16p-in3k5-out1k5-50ms, glm-5.1-w4a8-2026-12]
published:
  heading: GLM-5.1 W4A8 16P IN3K5 OUT1K5 50ms
  category: High Throughput
  deploy_mode: PD Mixed
  dataset: 3.5K+1.5K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  mixed:
    environment:
      DEEPEP_HCCL_BUFFSIZE: 2500
      HCCL_BUFFSIZE: null
    arguments:
      --cuda-graph-max-bs: null
      --nnodes: {value: "{nodes}", after: --port}
      --cuda-graph-max-bs-decode: {value: 16, after: --served-model-name}
      --max-running-requests: 256
      --reasoning-parser: glm45
      --tool-call-parser: glm47
benchmark:
  arguments:
    --num-prompts: {value: 128, after: --max-concurrency}
    --seed: 1
deviations:
  mixed argument --host: null
  mixed argument --dist-init-addr: null
  mixed argument --node-rank: null
