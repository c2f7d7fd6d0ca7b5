# The arguments and variables that an order may set without an entry in `allow`. `HarmlessSettings` reads this file.
# The first row that has a name decides which values it may have. A name may begin or end with *. `NAME=a,b` stands only
# for these values. Without a row, an argument is harmless if its recorded parser takes no value, a number or a choice.

# The newest parsers whose switches, numbers and choices were read for this file.
reviewed: {engine: 1.0.1, router: 0.3.2}

# If the file of a node has one of these, an order must keep it unchanged.
protections: >-
  --api-key --admin-api-key --control-plane-api-keys --jwt-issuer --jwt-audience --ssl-keyfile --ssl-certfile
  --ssl-ca-certs --tls-cert-path --tls-key-path --allowed-media-domains SGLANG_ADMIN_API_KEY SGLANG_ZMQ_ALLOWED_PEERS

engine:
  - text: --api-key --served-model-name --weight-version --host=127.0.0.1
  - path: >-
      --model-path --tokenizer-path --speculative-draft-model-path --chat-template --init-expert-location
      --speculative-token-map --quantization-param-path
  - number: --context-length --max-prefill-tokens --max-total-tokens --cuda-graph-prefill-max-context
  - word: >-
      --device --log-level --log-level-http --speculative-algorithm --speculative-draft-attention-backend
      --eplb-algorithm --ep-dispatch-algorithm --expert-distribution-recorder-mode --cp-kv-layout
      --disaggregation-ib-device --reasoning-parser
      --tool-call-parser --prompt-tokens-buckets --generation-tokens-buckets
      --load-format=auto --load-format=safetensors --load-format=fastsafetensors --load-format=layered
      --load-format=sharded_state
  - json: >-
      --json-model-override-args --model-loader-extra-config --deepep-config --cuda-graph-config
      --preferred-sampling-params --default-chat-template-kwargs --limit-mm-data-per-request
  - switch: --enable-strict-thinking
  # These load code or pickles, or let a request do that.
  - never: >-
      --trust-* --enable-custom-logit-processor *-load-format --load-format --enable-lora* --use-ray
      --hicache-storage-backend --enable-unified-cache-external-linker --unified-cache-* --enable-lmcache
      --enable-flexkv --cuda-graph-persistence --weight-cache-*
  # These read, write or delete files, or write prompts into the log.
  - never: >-
      --allow-local-media-files --delete-ckpt-after-loading --checkpoint-* --export-metrics-to-file --debug-tensor-*
      --log-requests --enable-profile-cuda-graph --paged-experts-enable-disk --ple-offload-backend --enable-ssl-refresh
  # These open ports, or connect to other hosts.
  - never: >-
      *-port --grpc-* --smg-* --enable-http-worker-reuseport --remote-instance-* --elastic-ep-*
      --enable-elastic-expert-backup --decoupled-spec-* --encoder-* --language-only
      --enable-adaptive-dispatch-to-encoder --enable-mm-global-cache
      --enable-pd-role-switch --enable-forward-pass-metrics --enable-trace --allow-private-media-hosts

# The rows also have the arguments of sgl-router, whose parser is not recorded.
router:
  - text: >-
      --api-key --model-id --host=127.0.0.1 --host={address} --host=0.0.0.0 --host=:: --worker-urls={mixed_url}
      --worker-urls={prefill_url},{decode_url} --health-check-endpoint=/health --health-check-endpoint=/health_generate
  - path: --model-path --tokenizer-path --chat-template
  - number: >-
      --prometheus-port --retry-max-attempts --cb-threshold --cb-cool-down-secs --stale-request-timeout-secs
      --stream-idle-timeout-secs
  - word: --policy --log-level --log-format --prometheus-host --reasoning-parser --tool-call-parser --request-id-headers
  - switch: --no-tokenizer --json-log
  # The small balancer ignores --api-key. The others find workers or keep requests on other hosts.
  - never: --mini-lb --service-discovery* --enable-igw --backend --history-backend --enable-trace *-port

# `glm-agent bench` runs the benchmark of the deployment.
benchmark:
  - path: --model --tokenizer --dataset-path
  - number: >-
      --num-prompts --max-concurrency --request-rate --random-* --gsp-* --seed --warmup-requests --temperature --top-p
      --ready-check-timeout-sec
  - word: --dataset-name --backend
  - switch: --flush-cache

variable:
  - word: >-
      *_SOCKET_IFNAME HCCL_SOCKET_FAMILY HCCL_ALGO HCCL_OP_EXPANSION_MODE HCCL_OP_RETRY_ENABLE HCCL_OP_RETRY_PARAMS
      HCCL_DETERMINISTIC HCCL_DFS_CONFIG HCCL_DEBUG_CONFIG HCCL_IF_BASE_PORT HCCL_HOST_SOCKET_PORT_RANGE
      HCCL_NPU_SOCKET_PORT_RANGE ASCEND_MODULE_LOG_LEVEL
      ASCEND_MF_TRANSFER_PROTOCOL PYTORCH_NPU_ALLOC_CONF ZBAL_NPU_ALLOC_CONF ZBAL_HCCL_OP TRANSFORMERS_VERBOSITY
      CPU_AFFINITY_CONF
  # Here a number is a file, a module, a host, a port or a key too.
  - never: >-
      *PATH *_PATH_* *_DIR *_FILE *_HOME *_ROOT *_CONFIG *_OUT *_OUTPUT *_TARGET *_TEMPLATE *_SOURCE *_BINARY *_PACKAGE
      *PLUGIN* *_PLATFORM *_BACKEND *_IP *_ADDR *_URL *_PEERS *_PORT *_PORT_* *_KEY *_OVERRIDE SGLANG_EXTERNAL_*
  # These change or fetch code, write dumps, or show more to a client.
  - never: >-
      SGLANG_DEBUG_REVERT_PR SGLANG_TEST_* SGLANG_RUST_* SGLANG_USE_MODELSCOPE *PICKLE* *DUMP* HCCL_WHITELIST_*
      SGLANG_EXPOSE_OWN_ENV_VARS SGLANG_ENABLE_REQUEST_HEADER_OVERRIDES
  - number: >-
      SGLANG_* HCCL_* ASCEND_* GLOO_* DEEPEP_* DEEP_* ZBAL_* TASK_QUEUE_ENABLE STREAMS_PER_DEVICE COMBINED_ENABLE
      INF_NAN_MODE_ENABLE MULTI_STREAM_MEMORY_REUSE ACLNN_CACHE_LIMIT MOE_ENABLE_TOPK_NEG_ONE ENABLE_MOE_NZ
      ENABLE_PROFILING OMP_NUM_THREADS OMP_PROC_BIND
      TOKENIZERS_PARALLELISM PYTHONUNBUFFERED
  - text: GLM_REHEARSAL_*
