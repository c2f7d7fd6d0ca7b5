// Values that SGLang cannot use, and settings that must agree.

import Profiles
import Testing
import YAML

@Suite struct SettingValidationTests {
    private static let limit = "SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK"

    private func apply(prefill: String = "", decode: String) throws {
        let text = "roles: {prefill: {arguments: {\(prefill)}}, decode: {arguments: {\(decode)}}}"
        _ = try ProfileCatalog.profile(named: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms")
            .applying(ProfileOverrides(text, file: "agent.yaml"))
    }

    @Test(arguments: [
        ("", "--mem-fraction-static: 8.2", "expected a number from 0 to 1, found 8.2"),
        ("--mem-fraction-static: 82", "", "expected a number from 0 to 1, found 82"),
        ("", "--mem-fraction-static: banana", "expected a number from 0 to 1, found banana"),
        ("", "--max-running-requests: 1.5", "expected an integer, found 1.5"),
        ("", "--watchdog-timeout: long", "expected a number, found long"),
        ("", "--page-size: 64", "prefill has 128, decode has 64"),
        ("--kv-cache-dtype: bf16", "--kv-cache-dtype: fp8_e4m3", "the same --kv-cache-dtype"),
        ("", "--cuda-graph-bs: [1, 64], --max-running-requests: 4096", "\(limit) of at least 64"),
    ])
    func `a setting with which no engine serves is refused at its line`(
        prefill: String, decode: String, message: String
    ) {
        #expect {
            try apply(prefill: prefill, decode: decode)
        } throws: {
            "\($0)".hasPrefix("agent.yaml:1:") && "\($0)".contains(message)
        }
    }

    @Test(arguments: [
        ("--page-size: 128", "--mem-fraction-static: 1"),
        ("--kv-cache-dtype: bf16", "--kv-cache-dtype: bfloat16"),
        ("--kv-cache-dtype: bf16", "--watchdog-timeout: 1e3, --context-length: 64k"),
        ("", "--cuda-graph-bs: [1, 64], --max-running-requests: 32"),
    ])
    func `a setting that can work is accepted`(prefill: String, decode: String) throws {
        try apply(prefill: prefill, decode: decode)
    }
}
