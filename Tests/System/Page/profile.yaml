# A published deployment whose rehearsal engine takes time, so that a dozen clients must wait for prefill.
profile: rehearsal-1p1d
extends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-55.2ms-2026-12]
published:
  {heading: Rehearsal, category: Test, deploy_mode: PD Disaggregation, dataset: 64K+1K, tpot: 55.2ms, ttft: 7.58s,
   configuration: Test}
environment:
  GLM_REHEARSAL_PREFILL_SECONDS: 0.002
  GLM_REHEARSAL_TRANSFER_SECONDS: 0.00025
  GLM_REHEARSAL_TOKEN_SECONDS: 0.03
  GLM_REHEARSAL_MEMORY_TOKENS: 80000
