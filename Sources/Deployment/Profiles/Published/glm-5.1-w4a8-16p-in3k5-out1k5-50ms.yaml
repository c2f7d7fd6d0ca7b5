profile: glm-5.1-w4a8-16p-in3k5-out1k5-50ms
extends: [glm-5.1-w4a8]
published:
  heading: GLM-5.1 W4A8 16P IN3K5 OUT1K5 50ms
  category: High Throughput
  deploy_mode: PD Mixed
  dataset: 3.5K+1.5K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
cards: 16
roles:
  mixed:
    groups: 1
    nodes: 2
    devices: 16
    ports: {http: 6688, dist_init: 5000, turns: 8}
    environment:
      DEEP_NORMAL_MODE_USE_INT8_QUANT: 1
      HCCL_BUFFSIZE: 2500
      SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK: 32
      SGLANG_ENABLE_OVERLAP_PLAN_STREAM: 1
      SGLANG_ENABLE_SPEC_V2: 1
    arguments:
      --model-path: "{model}"
      --host: "{address}"
      --port: "{http_port}"
      --dist-init-addr: "{dist_init}"
      --node-rank: "{rank}"
      --attention-backend: ascend
      --device: npu
      --tp-size: 32
      --nnodes: "{nodes}"
      --dp-size: 16
      --enable-dp-attention: true
      --chunked-prefill-size: 65536
      --max-prefill-tokens: 280000
      --trust-remote-code: true
      --mem-fraction-static: 0.65
      --served-model-name: glm-5
      --cuda-graph-max-bs: 8
      --max-running-requests: 128
      --quantization: modelslim
      --speculative-draft-model-quantization: unquant
      --moe-a2a-backend: deepep
      --deepep-mode: auto
      --load-balance-method: round_robin
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
benchmark:
  arguments:
    --max-concurrency: 128
    --random-input-len: 3500
    --random-output-len: 1500
    --num-prompts: 512
    --random-range-ratio: 1
deviations:
  mixed environment HCCL_IF_IP:
    published: absent
    ours: "{address}"
    why: >-
      The ranks connect to the address that the plan gives the node, even if its interface has other
      addresses. This variable has priority over HCCL_SOCKET_IFNAME.
  mixed environment HCCL_SOCKET_IFNAME:
    published: <network-interface>
    ours: "={interface}"
    why: >-
      Without =, HCCL uses every interface whose name begins so: eth1 may mean eth10 on one node, and
      eth1 on another. With =, the name is exact.
  mixed environment SGLANG_HOST_IP:
    published: absent
    ours: "{address}"
    why: >-
      Without it, SGLang uses the address of the interface with the route to 8.8.8.8 (0.5.12
      utils/network.py:308-348). On a node with several interfaces, this may be the wrong network. On
      a node without a default route, there is no such address.
  mixed argument --host:
    published: 127.0.0.1
    ours: "{address}"
    why: >-
      Other nodes cannot reach an engine that listens on the loopback address. A later revision of
      the published page also uses the address of the node.
  mixed argument --dist-init-addr:
    published: absent
    ours: "{dist_init}"
    why: >-
      Two nodes cannot connect without it: with DP attention, both end at once with "ValueError: Empty
      address string" (0.5.12 server_args.py). A later revision of the published page adds it.
  mixed argument --node-rank:
    published: absent
    ours: "{rank}"
    why: >-
      Without it, both nodes have rank 0. A later revision of the published page adds it.
  mixed argument --enable-metrics:
    published: absent
    ours: given once
    why: The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`.
  benchmark argument --host:
    published: 127.0.0.1
    ours: "{service_host}"
    why: >-
      The engine listens on the address of the node with rank 0, not on the loopback address.
