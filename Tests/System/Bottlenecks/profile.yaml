# A small deployment for the rehearsal engine. The published times are the targets of `why --slow`.
profile: bottlenecks
model: none
hardware: CPU
cards: 3
sglang: ">=1.0"
published: {ttft: 1.5s, tpot: 400ms, heading: a, category: b, deploy_mode: c, dataset: d, configuration: e}
command: [python3, -m, sglang.launch_server]
environment:
  GLOO_SOCKET_IFNAME: "{interface}"
  HCCL_SOCKET_IFNAME: "={interface}"
  SGLANG_HOST_IP: "{address}"
arguments:
  --model-path: "{model}"
  --served-model-name: glm-5
  --host: "{address}"
  --port: "{http_port}"
  --dist-init-addr: "{dist_init}"
  --nnodes: "{nodes}"
  --node-rank: "{rank}"
  --disaggregation-transfer-backend: mooncake_tcp
  --max-total-tokens: 2048
  --enable-metrics: true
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
    ports: {http: 18001, dist_init: 15200, turns: 8}
    arguments:
      --disaggregation-mode: decode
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
