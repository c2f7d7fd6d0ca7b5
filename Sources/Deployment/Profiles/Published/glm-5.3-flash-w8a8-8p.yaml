# Made by `glm-agent profiles import` from tutorials/glm_5_3_flash.mdx of sgl-project/sglang at 05fab6bf5ca5.
# The facts of the page are added by hand.
profile: glm-5.3-flash-w8a8-8p
published:
  heading: Single-node deployment
  deploy_mode: PD Mixed
  date: 2026
model: GLM-5.3-Flash
hardware: "Atlas 800I A3"
cards: 8
devices_per_card: 2
quantization: W8A8
sglang: ">0.5.23 <=1.0.1"
command: [python3, "-m", sglang.launch_server]
unset: [ASCEND_LAUNCH_BLOCKING]
source:
  - /usr/local/Ascend/ascend-toolkit/latest/opp/vendors/customize/bin/set_env.bash
  - /usr/local/Ascend/nnal/atb/set_env.sh
arguments:
  --enable-metrics: true
roles:
  mixed:
    groups: 1
    nodes: 1
    devices: 16
    ports:
      http: 8810
    environment:
      HCCL_BUFFSIZE: 1536
    arguments:
      --model-path: "{model}"
      --quantization: modelslim
      --attention-backend: ascend
      --device: npu
      --tp-size: 16
      --nnodes: "{nodes}"
      --chunked-prefill-size: 4096
      --max-prefill-tokens: 8192
      --trust-remote-code: true
      --mem-fraction-static: "0.78"
      --page-size: 128
      --served-model-name: GLM-5.3-Flash
      --cuda-graph-bs-decode: 16
      --max-running-requests: 16
      --load-balance-method: round_robin
      --enable-multimodal: true
      --moe-a2a-backend: deepep
      --deepep-mode: auto
      --speculative-draft-model-path: "{model}"
      --speculative-algorithm: NEXTN
      --speculative-num-steps: 3
      --speculative-eagle-topk: 1
      --speculative-num-draft-tokens: 4
      --watchdog-timeout: 9000
      --host: "{address}"
      --port: "{http_port}"
      --mamba-track-interval: 512
deviations:
  "mixed argument --mamba-track-interval":
    published: absent
    ours: "512"
    why: On NPUs, SGLang 1.0.1 takes pages of 512 tokens for this model, and refuses the default interval of 256.
  "mixed argument --host":
    published: "127.0.0.1"
    ours: "{address}"
    why: "On the loopback address only the node itself reaches the engine."
  "mixed argument --enable-metrics":
    published: absent
    ours: "given once"
    why: "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`."
notes:
  no measurement: The tutorial has no benchmark command and no TPOT.
  software: >-
    The tutorial uses the image tag cann9.2.0-a3-B050, with custom operators. It names no version of SGLang. Up to
    0.5.23, the indexer of this model has no code for an NPU (dsa_indexer_kpool.py). SGLang 1.0.1 has it.
  weights: The tutorial uses the weights GLM-5.3-Flash-w8a8. They take 332.97 GB.
