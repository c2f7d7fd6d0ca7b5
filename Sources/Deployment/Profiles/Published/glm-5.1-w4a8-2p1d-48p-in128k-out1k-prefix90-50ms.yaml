profile: glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms
extends: [glm-5.1-w4a8-pd-pipeline, glm-5.1-w4a8-pd-nextn]
published:
  heading: GLM-5.1 W4A8 2P1D 48P IN128K OUT1K PREFIX90 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 128K+1K (90% prefix cache hit rate)
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
cards: 48
roles:
  prefill:
    groups: 2
    arguments:
      --max-running-requests: 32
  decode:
    environment:
      HCCL_BUFFSIZE: 200
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 24
    arguments:
      --mem-fraction-static: 0.865
      --max-running-requests: 96
      --cuda-graph-bs: [1, 2, 3, 4, 5, 6]
      --tokenizer-worker-num: 32
benchmark:
  arguments:
    --dataset-name: generated-shared-prefix
    --gsp-num-groups: 1
    --gsp-prompts-per-group: 576
    --gsp-system-prompt-len: 117964
    --gsp-question-len: 13107
    --gsp-output-len: 1024
    --max-concurrency: 144
    --num-prompts: 576
    --request-rate: inf
deviations:
  router argument --prefill:
    published: http://<your prefill ip1>:8000 8998, http://<your prefill ip2>:8000 8999
    ours: "{prefill_url} {bootstrap_port}"
    why: >-
      Rank 0 of the second prefill group is the third prefill node: the published script gives it
      port 8999. The second prefill node is rank 1 of the first group. It answers only health checks,
      so half of all requests would fail with 404 (observed with sglang-router 0.3.2). SGLang's own
      launcher for Ascend tests also uses the third node.
