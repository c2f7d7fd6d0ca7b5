# Published with the very commands of the 20ms entry; only the stated target differs.
profile: glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms
extends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms]
published:
  heading: GLM-5.1 W4A8 1P1D 32P IN64K OUT1K 50ms
  category: High Throughput
  deploy_mode: PD Disaggregation
  dataset: 64K+1K
  tpot: 50ms
  configuration: Optimal Configuration
  date: 2026
notes:
  target: >-
    This entry and the 20ms entry are published with the same commands, so one of the two targets
    must be wrong. A later revision of the published page says 55.2ms instead of 20ms.
