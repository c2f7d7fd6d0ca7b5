# The log texts of all SGLang versions that show each phase of loading. If a line has several, the first one here
# counts.
meeting:
  - Init torch distributed begin
  - Init parallel begin
weights:
  - Init torch distributed ends
  - Init parallel ends
  - Load weight begin
  - Loading safetensors checkpoint shards
  - Loading pt checkpoint shards
  - Loading np_cache checkpoint shards
  - Multi-thread loading
memory:
  - Load weight end
  - KV Cache is allocated
  - Memory pool end
graphs:
  - graph begin
  - Capturing batches
  - Capturing prefill
  - graph end
warmup:
  - Uvicorn running on
  - disaggregation warmup
ready:
  - The server is fired up and ready to roll!
