// Which commands share the result of a preflight.

import Testing

@testable import AgentRuntime

@Suite struct PreflightKeyTests {
    @Test(arguments: [
        ["--tp-size", "16", "20"], ["--mem-fraction-static", "0.8", "0.9"],
        ["--max-lora-rank", "8", "16"], ["HCCL_BUFFSIZE", "1200", "-1"],
    ])
    func `another number needs another preflight`(words: [String]) {
        #expect(Preflights.lasting([words[0], words[1]]) != Preflights.lasting([words[0], words[2]]))
    }

    @Test(arguments: [
        ["--node-rank", "0", "1"], ["--port", "8000", "8001"], ["--host", "10.0.0.1", "fd00::2"],
        ["--disaggregation-bootstrap-port", "8998", "8999"],
        ["--dist-init-addr", "10.0.0.1:5000", "[fd00::2]:5000"],
        ["ASCEND_MF_STORE_URL", "tcp://10.0.0.1:24670", "tcp://10.0.0.2:24670"],
    ])
    func `another address, port or rank needs no other preflight`(words: [String]) {
        #expect(Preflights.lasting([words[0], words[1]]) == Preflights.lasting([words[0], words[2]]))
    }
}
