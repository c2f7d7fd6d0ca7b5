# SGLang on the CPU. Decode has two nodes, because a rank above 0 behaves differently from rank 0.
profile: tiny-on-cpu
model: a tiny Llama with random weights
hardware: CPU
cards: 3
sglang: ">=1.0"
command: [python3, -m, sglang.launch_server]
environment:
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_SOCKET_IFNAME: "={interface}"
  HF_HUB_OFFLINE: 1
  OMP_NUM_THREADS: 1
  # With cached bytecode, the many processes of SGLang start faster.
  PYTHONDONTWRITEBYTECODE: ""
  SGLANG_CPU_OMP_THREADS_BIND: "0|0"
  SGLANG_EXTERNAL_MODEL_PACKAGE: only_llama
  SGLANG_HOST_IP: "{address}"
  SGLANG_USE_CPU_ENGINE: 1
  TORCHDYNAMO_DISABLE: 1
arguments:
  --model-path: "{model}"
  --served-model-name: tiny
  --host: "{address}"
  --port: "{http_port}"
  --dist-init-addr: "{dist_init}"
  --nnodes: "{nodes}"
  --node-rank: "{rank}"
  --device: cpu
  --dtype: float32
  --attention-backend: torch_native
  --grammar-backend: none
  --disaggregation-transfer-backend: mooncake_tcp
  --max-total-tokens: 2048
  --max-running-requests: 4
  --disable-overlap-schedule: true
  --enable-metrics: true
  --sleep-on-idle: true
roles:
  prefill:
    groups: 1
    nodes: 1
    devices: 1
    ports: {http: 18000, dist_init: 15000, bootstrap: 18998}
    arguments:
      --disaggregation-mode: prefill
      --disaggregation-bootstrap-port: "{bootstrap_port}"
  decode:
    groups: 1
    nodes: 2
    devices: 1
    # Torch listens on all addresses, so the groups of one machine need different dist-init ports.
    ports: {http: 18001, dist_init: 15200, turns: 8}
    arguments:
      --disaggregation-mode: decode
      # The default needs CUDA.
      --disaggregation-decode-retraction-backup: cpu_tensor
      --tp-size: 2
router:
  command: [python3, -m, sglang_router.launch_router]
  host: "{address}"
  port: 16688
  arguments:
    --pd-disaggregation: true
    --prefill: ["{prefill_url}", "{bootstrap_port}"]
    --decode: "{decode_url}"
    --host: "{router_host}"
    --port: "{router_port}"
    --policy: round_robin
