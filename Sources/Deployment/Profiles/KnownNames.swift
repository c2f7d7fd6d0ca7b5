// Known names for finding spelling mistakes. They come from the published profiles, the parsers of SGLang and its
// router, and the documentation of HCCL (CANN) and SGLang.

import YAML

/// The known environment variables of engines, HCCL and the profiles.
public enum KnownEnvironment {
    public static func contains(_ name: String) -> Bool {
        KnownNames.current.environment.contains(name)
    }

    /// The name that the user probably meant. Nil if no name is similar enough.
    public static func nearest(to name: String) -> String? {
        KnownNames.nearest(to: name, in: KnownNames.current.environment)
    }
}

struct KnownNames {
    var environment = AscendVariable.names + moreEnvironment
    var engineFlags = CommandGrammar.engines.flatMap(\.arguments).flatMap(\.names)
    var routerFlags = CommandGrammar.routers.flatMap(\.arguments).flatMap(\.names)
    var benchmarkFlags = moreBenchmarkFlags
    /// The allowed values of flags that accept only certain values.
    var values: [String: [String]] = [:]

    static let current = KnownNames()

    private init() {
        let arguments = (CommandGrammar.engines + CommandGrammar.routers).flatMap(\.arguments)
        for argument in arguments where !argument.values.isEmpty {
            for name in argument.names { values[name, default: []] += argument.values }
        }
        for name in ProfileCatalog.names + ProfileCatalog.baseNames {
            let text = ProfileCatalog.text(named: name) ?? ""
            guard let document = try? YAMLNode(parsing: text, file: name) else {
                fatalError("the built-in profile \(name) is no YAML")
            }
            addNames(of: document)
        }
    }

    /// Nodes with Ascend NPUs that SGLang's documentation mentions.
    static let hardware = [
        "Atlas 800I A3", "Atlas 800I A2", "Atlas 800T A3", "Atlas 800T A2", "Atlas 900 A3 SuperPoD",
    ]
    /// The CPU frequency governors of the Linux kernel.
    static let governors = [
        "performance", "powersave", "schedutil", "ondemand", "conservative", "userspace",
    ]

    /// A short name may differ by only one edit, because it is similar to too many others.
    static func nearest(to name: String, in known: [String]) -> String? {
        nearestName(to: name, in: known, atMost: name.count < 10 ? 1 : 2)
    }

    private mutating func addNames(of document: YAMLNode) {
        let roles = (document["roles"]?.members ?? []).map(\.value)
        for part in [document] + roles {
            environment += part["environment"].names
            engineFlags += part["arguments"].names
            addValues(of: part["arguments"])
        }
        environment += (document["unset"]?.elements ?? []).compactMap(\.scalarText)
        addValues(of: document["router"]?["arguments"])
        routerFlags += document["router"]?["arguments"].names ?? []
        benchmarkFlags += document["benchmark"]?["arguments"].names ?? []
    }

    private mutating func addValues(of arguments: YAMLNode?) {
        for argument in arguments?.members ?? [] {
            let value = argument.value["value"] ?? argument.value
            if let text = value.scalarText { values[argument.name]?.append(text) }
        }
    }
}

extension YAMLNode? {
    fileprivate var names: [String] { (self?.members ?? []).map(\.name) }
}

// MARK: - Names that the published profiles do not use

/// Known variables that are not in `AscendVariable.names`: those of SGLang on Ascend NPUs and of related libraries.
private let moreEnvironment = """
    RANK_TABLE_FILE SGLANG_ENABLE_HEALTH_ENDPOINT_GENERATION SGLANG_HEALTH_CHECK_TIMEOUT
    SGLANG_DIAG_BYPASS_HEALTH_GENERATE SGLANG_UVICORN_WORKER_HEALTHCHECK_TIMEOUT
    SGLANG_DISAGGREGATION_BOOTSTRAP_TIMEOUT SGLANG_DISAGGREGATION_WAITING_TIMEOUT
    SGLANG_DISAGGREGATION_HEARTBEAT_INTERVAL SGLANG_DISAGGREGATION_HEARTBEAT_MAX_FAILURE
    SGLANG_NPU_USE_MLAPO SGLANG_USE_FIA_NZ
    SGLANG_NPU_DISABLE_ACL_FORMAT_WEIGHT SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK
    DEEPEP_NORMAL_LONG_SEQ_PER_ROUND_TOKENS DEEPEP_NORMAL_LONG_SEQ_ROUND
    DEEPEP_NORMAL_COMBINE_ENABLE_LONG_SEQ MOE_ENABLE_TOPK_NEG_ONE TASK_QUEUE_ENABLE
    INF_NAN_MODE_ENABLE STREAMS_PER_DEVICE PYTORCH_NPU_ALLOC_CONF ENABLE_MOE_NZ
    ENABLE_PROFILING SGLANG_PREFILL_DELAYER_MAX_DELAY_PASSES
    SGLANG_SCHEDULER_DECREASE_PREFILL_IDLE SGLANG_SCHEDULER_SKIP_ALL_GATHER
    SGLANG_HOST_IP HOST_IP LD_LIBRARY_PATH PATH
    """.words

private let moreBenchmarkFlags = """
    --model --tokenizer --dataset-path --request-rate --flush-cache --output-file --profile
    --ready-check-timeout-sec
    """.words
