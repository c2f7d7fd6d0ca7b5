profile: glm-5.1-w4a8-1p1d-32p-in128k-out1k-56.4ms-2026-12
extends: [glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms-2026-12]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN128K OUT1K 56.4ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 128K+1K
  tpot: 56.4ms
  ttft: 13.1s
  configuration: Optimal Configuration
  date: 2026-12-19
roles:
  prefill:
    environment:
      DEEPEP_HCCL_BUFFSIZE: null
      DEEPEP_NORMAL_COMBINE_ENABLE_LONG_SEQ: null
      DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS: null
      DEEPEP_NORMAL_LONG_SEQ_ROUND: null
      HCCL_BUFFSIZE: 8
      SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 1200
      SGLANG_DISAGGREGATION_WAITING_TIMEOUT: 1200
      SGLANG_ENABLE_TP_MEMORY_INBALANCE_CHECK: 0
      SGLANG_ZBAL_BOOTSTRAP_URL: tcp://127.0.0.1:24699
      SGLANG_ZBAL_LOCAL_MEM_SIZE: 61184
      ZBAL_HCCL_OP: send,recv
      ZBAL_NPU_ALLOC_CONF: use_vmm_for_static_memory:True
    arguments:
      --reasoning-parser: null
      --tool-call-parser: null
      --mem-fraction-static: 0.72
      --max-running-requests: 16
      --speculative-draft-model-quantization: {value: unquant, after: --load-balance-method}
      --disable-radix-cache: {value: true, after: --attn-cp-size}
      --speculative-algorithm: {value: NEXTN, after: --moe-dense-tp}
      --speculative-num-steps: {value: 1, after: --speculative-algorithm}
      --speculative-eagle-topk: {value: 1, after: --speculative-num-steps}
      --speculative-num-draft-tokens: {value: 2, after: --speculative-eagle-topk}
  decode:
    environment:
      DEEPEP_HCCL_BUFFSIZE: null
      HCCL_BUFFSIZE: 600
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 16
      SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT: 1200
      SGLANG_DISAGGREGATION_WAITING_TIMEOUT: 1200
      SGLANG_NPU_USE_MULTI_STREAM: 1
    arguments:
      --reasoning-parser: null
      --tool-call-parser: null
      --trust-remote-code: {value: true, after: --node-rank}
      --mem-fraction-static: 0.85
      --max-running-requests: 64
      --tokenizer-worker-num: 16
benchmark:
  arguments:
    --max-concurrency: 32
    --num-prompts: 32
    --random-input-len: 131072
notes:
  ZBAL address: >-
    The page gives both prefill nodes 127.0.0.1 in SGLANG_ZBAL_BOOTSTRAP_URL, so each node names itself. The profile
    keeps this value. If the two nodes do not connect, override it with tcp://{master}:24699.
