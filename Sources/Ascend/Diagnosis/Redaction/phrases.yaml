# What a bundle keeps of a log, beside the texts of faults.yaml and loading.yaml. Each list has one entry per line.
#
# Add only what a program prints by itself. Give a phrase no slot where a client's value may stand, such as a token,
# the ID of a request or the name of a tool. The slots are:
#
#   {n}  a decimal number     {hex}  0x and hexadecimal digits     {ip}  an IPv4 address     {time}  a date with a time
#   {name}       a name in code. Each identifier of it stays only if words.txt or `words` has all its words
#   {call}       such a name with an underscore or an inner capital
#   {exception}  such a name of an exception class
#   {file}       such a name of a source file
#   {path}       the path of a Python file in one of `packages` or in Python's library. It stays from the package on

# A request follows these texts. Nothing behind them stays.
requests: |
  Receive: obj=
  Receive OpenAI: obj=
  Finish: obj=
  "request.received
  "request.finished
  reqs=[Req(
  input_ids=
  output_ids=
  key_string=
  grammar_key=
  serialized_grammar=
  input_value=
  'input':
  call undefined function:

# These count at the start of a line, and behind known text.
following: |
  {time}
  DP{n}
  TP{n}
  EP{n}
  PP{n}
  CP{n}
  ATTN_CP{n}
  MOE_DP{n}
  [rank{n}]:
  [Rank {n}]
  ({name} pid={n})
  INFO
  WARN
  WARNING
  DEBUG
  EVENT
  [ERROR]
  [INFO]
  {name}({n},{name}):{time}
  {name}({n},):{time}
  [{file}:{n}]
  [{file}:{n}][{n}]
  [{file}:{n}] [{n}]
  [{file}:{n}] [{n}][{name}][{name}]
  [{file}:{n}]{n} {call}
  [{n}-{n}][{name} {file}:{n} {name}]
  [{n}-{n}][{name} {file}:{n} {name}] {call}
  E{n} {n}:{n}:{n} {n} {file}:{n}]
  W{n} {n}:{n}:{n} {n} {file}:{n}]
  {call}(E{name}):
  smg::{name}:
  ERR{n} {name}
  {exception}
  File "{path}", line {n}, in {name}
  File "{path}", line {n} in {name}
  File "{path}", line {n}, in <{name}>
  File "{path}", line {n} in <{name}>
  {path}:{n} in {name}
  {path}:{n} in <{name}>
  {file}:{n} in {name}
  {name} ({file}:{n})
  (package {name})
  at {path}:{n} in {name}
  Thread {n} (active): "MainThread"
  Thread {n} (idle): "MainThread"
  Process {n}:
  what():
  Reason:
  detail:
  {call}() got an unexpected keyword argument
  {call}() missing {n} required positional argument
  {call}() takes {n} positional arguments but {n} were given
  rt{name} failed
  acl{name} failed
  {n}% Completed | {n}/{n} [{n}:{n}<{n}:{n}, {n}
  {n}% Completed | {n}/{n}
  {n} GiB total capacity
  {n} GiB already allocated
  {n} GiB current active
  {n} GiB reserved in total by PyTorch
  {n} GiB free
  {n} MiB free
  {n} KiB free
  {n} bytes free
  {n} MiB already allocated
  {n} MiB reserved in total by PyTorch
  NPU {n}
  elapsed={n} s
  Time elapsed: {n} s
  mem usage={n} GB
  type={call}
  #tokens: {n}
  KV size: {n} GB
  #new-seq: {n}
  #new-token: {n}
  #cached-token: {n}
  #pending-token: {n}
  #replay-token: {n}
  #token: {n}
  #running-req: {n}
  #queue-req: {n}
  #bootstrap-req: {n}
  #inflight-req: {n}
  #optimistic-req: {n}
  #prealloc-req: {n}
  #transfer-req: {n}
  #retracted-req: {n}
  #host-receive-req: {n}
  #retracted_reqs: {n}
  #new_tokens_gained: {n}
  token usage: {n}
  pre-allocated usage: {n}
  accept len: {n}
  accept rate: {n}
  {name} graph: True
  {name} graph: False
  gen throughput (token/s): {n}
  input throughput (token/s): {n}
  HTTP/1.1" {n}
  OK
  Bad Request
  Unauthorized
  deviceId={n}
  rank={n}
  signum={name}
  frame={name}
  self.soft={name}
  please try again

anywhere: |
  [PID: {n}]
  (PID:{n}, Device:{n}, RankID:{n})
  [FUNC:{name}][FILE:{file}][LINE:{n}]
  [enforce fail at {file}:{n}]
  Current thread {hex} (most recent call first):
  Thread {hex} (most recent call first):
  During handling of the above exception, another exception occurred:
  The above exception was the direct cause of the following exception:
  terminate called after throwing an instance of '{name}'
  Scheduler hit an exception:
  TokenizerManager hit an exception:
  DetokenizerManager hit an exception:
  DataParallelController hit an exception:
  Scheduler debug info:
  scheduler.cur_batch_for_debug.
  batch_size()={n}
  Scheduler watchdog timeout
  self.watchdog_timeout={n}
  py-spy: not found
  Pyspy dump for PID {n}
  Subprocess {name} (pid={n}) crashed with exit code {n}
  Rank {n} scheduler died during initialization
  It usually means one child failed
  It usually means the child failed
  Started server process [{n}]
  Application startup complete
  Waiting for application startup
  Prefill batch
  Decode batch
  Capture {name} graph
  Capture {name} graph failed
  avail mem={n} GB
  avail mem={n}
  avail_mem={n} GB
  mem_fraction_static={n}
  tp_size={n}
  dp_size={n}
  ep_size={n}
  pp_size={n}
  nnodes={n}
  node_rank={n}
  page_size={n}
  max_total_num_tokens={n}
  chunked_prefill_size={n}
  max_prefill_tokens={n}
  max_running_requests={n}
  context_len={n}
  available_gpu_mem={n} GB
  Tried to allocate {n} GiB
  Tried to allocate {n} MiB
  Tried to allocate {n} KiB
  with info [size:{n}]
  resource[{name}]
  error code is {n}
  error code:{n}
  error code = {hex}
  errorCode={n}
  errorCode={hex}
  retCode={hex}
  errNo[{hex}]
  ret={n}
  ret[{n}]
  ret is {n}
  runtime result = {n}
  drvErr={n}
  drvRetCode={n}
  failed:{n}
  [Errno {n}]
  exit code {n}
  exit code: {n}
  exited with code {n}
  killed by signal {n}
  call {call} failed
  function error: {call}
  function error: call {call} failed
  the current working operator name is {call}
  Failed to execute operator {call}
  fault kernel_name={call}
  {call} not in libopapi.so
  {call} or {call} not in libopapi.so
  device(chipId:{n}, dieId:{n})
  core id is {n}
  stream_id={n}
  task_id={n}
  maxBs = {n}
  NEEDED_HCCL_BUFFSIZE = {n}MB
  HCCL_BUFFSIZE={n}MB
  globalBS={n}, bs={n}, epWorldSize={n}
  Cluster Exception Location[IP/ID]:[{ip}/{n}]
  Failed to connect agent[{n}
  Failed to connect agent[{n},{n}
  Failed to connect agent[{n},{n},{n}
  Failed to connect agent[{n},{n},{n},{n}
  role[{n}] rank[{n}] timeout[{n} s]
  rank [{ip}/{n}] status[{name}]
  ErrCode={n}
  InnerCode={hex}
  driver version
  driver version is too old, not support vmm
  init hybm failed, result: {n}
  Driver version mismatch
  Driver version is lower than the minimum supported version
  Page size mismatch: prefill server has page_size={n}, but decode server has page_size={n}
  KV cache dtype mismatch
  metadata buffer layout mismatch
  Try to allocate {n} tokens
  Available tokens: {n}
  Available full tokens: {n}
  res=<Response [{n}]>
  Failed to load the backend extension: {name}
  has model type `{name}` but Transformers
  TP rank {n} could finish
  total connected num is [{n}]
  | {ip}({n}) | {n} | {ip}({n}) | {n} |
  listen on ip[{ip}] and specific port[{n}] fail
  Failed to bind the IP port {ip}:{n}
  remote=[{ip}]:{n}
  closed by peer [{ip}]
  host='{ip}', port={n}
  Uvicorn running on http://{ip}:{n}
  _url=http://{ip}:{n}
  health check failed for http://{ip}:{n}
  session {ip}:{n} is not alive
  {n}/{n} clients joined
  timed out after {n}s
  Prefill transfer failed for request
  Decode transfer failed for request
  Prefill bootstrap failed for request
  Decode handshake failed for request
  Failed to send kv chunk
  with exception {exception}
  No module named '{name}'
  cannot import name '{name}' from '{name}'
  '{name}' object has no attribute '{name}'
  module '{name}' has no attribute '{name}'
  {name}: cannot open shared object file
  {name}: undefined symbol
  unrecognized arguments: --{name}
  error: argument --{name}
  index out of range
  division by zero
  object is not subscriptable
  object is not callable
  object is not iterable
  values to unpack
  maximum recursion depth exceeded
  is out of bounds for dimension
  is invalid for input of size
  The size of tensor a ({n}) must match the size of tensor b ({n}) at non-singleton dimension {n}
  is longer than the model's context length ({n} tokens)
  but the state was deleted in TokenizerManager
  validation error for
  validation errors for
  Hit invalid {name}:
  "GET /health
  "GET /metrics
  "GET /get_model_info
  "GET /model_info
  "GET /server_info
  "GET /v1/models
  "GET /v1/loads
  "POST /generate
  "POST /v1/chat/completions
  "POST /v1/completions
  "POST /v1/messages
  "POST /v1/responses
  http_request{method={name} uri=
  uri=/generate
  uri=/v1/chat/completions
  uri=/v1/completions
  status_code={n}

packages: |
  sglang sglang_router sgl_kernel_npu deep_ep memfabric_hybrid mooncake torch torch_npu torchair triton transformers
  tokenizers safetensors huggingface_hub xgrammar llguidance outlines jinja2 pydantic fastapi starlette uvicorn uvloop
  anyio zmq requests urllib3 aiohttp numpy psutil prometheus_fastapi_instrumentator

# The words of libraries whose source words.txt does not cover.
words: |
  abnormal acc aclnn aclrt adapter aicore aicpu aivec anyio applications asgi atb autograd cann cc connectioned cpp dcmi
  depend dev drv dynamo exceptions functional genexpr gloo gva hal hccl hccp hcom hpp httptools hybm idedd impl included
  inductor instrumentator ipc jit kb lambda legacy libascend libatb libcuda libhccl libopapi listcomp middleware modules
  nn notify ops precheck protocols pta pytransfer ranktable rdma routing rs rt rts runtime sdma segment site slice smem
  smg so socket src std tbe tefusion tiling topo topoinfo trans ts util
