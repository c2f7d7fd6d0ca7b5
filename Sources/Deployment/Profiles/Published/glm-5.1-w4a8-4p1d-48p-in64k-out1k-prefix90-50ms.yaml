profile: glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms
extends: [glm-5.1-w4a8-pd-pipeline, glm-5.1-w4a8-pd-nextn]
published:
  heading: GLM-5.1 W4A8 4P1D 48P IN64K OUT1K PREFIX90 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 64K+1K (90% prefix cache hit rate)
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
cards: 48
roles:
  prefill:
    groups: 4
    nodes: 1
    ports: {dist_init: null}
    arguments:
      --dist-init-addr: null
      --pp-size: 4
  decode:
    environment:
      HCCL_BUFFSIZE: 300
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 40
    arguments:
      --max-running-requests: 320
      --cuda-graph-bs: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
benchmark:
  arguments:
    --dataset-name: generated-shared-prefix
    --gsp-num-groups: 1
    --gsp-prompts-per-group: 1280
    --gsp-system-prompt-len: 58982
    --gsp-question-len: 6553
    --gsp-output-len: 1024
    --max-concurrency: 320
    --num-prompts: 1280
    --request-rate: inf
deviations:
  router argument --prefill: null
