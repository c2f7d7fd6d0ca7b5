// The real program, as operators run it: agents, shims and engines are processes. The tests read
// `glm-agent status --json` and the answers through the router. One test process runs one cluster at a time.
// Tests/Support/suites.py runs several such processes.

import Testing

@Suite(.serialized)
struct EndToEnd {}
