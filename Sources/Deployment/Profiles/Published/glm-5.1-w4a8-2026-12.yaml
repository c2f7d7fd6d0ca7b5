# What the recipes on the page of December 2026 have in common.
# Source: best-practices/glm_5_1.mdx in SGLang's documentation, commit 074dd83d1d8d, read on 2026-12-19.
# 0.5.13 lacks --enable-prefill-cp. 1.0 removes --disable-cuda-graph and --enable-dp-attention.
sglang: ">=0.5.14 <0.5.24"
benchmark:
  command: [python, -m, sglang.benchmark.serving]
