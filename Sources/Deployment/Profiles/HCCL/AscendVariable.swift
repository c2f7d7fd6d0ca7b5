// The environment variables of HCCL, CANN, torch_npu and memfabric, with the format of their values. HCCL ignores
// unknown names and uses its default for invalid values, so a spelling mistake is hard to find. Here it is a warning
// with file and line. The formats follow the HCCL user guide (hccl_env, for Atlas A3) and CANN's reference of
// environment variables.

import Base

/// The format of a variable's value.
enum AscendVariable {
    case integer(ClosedRange<Int>, multipleOf: Int = 1)
    case choice([String])
    /// `auto`, or a list of ports and ranges: `61000-61031,61100`.
    case ports
    case interfaces
    /// Numbers in ascending order, without spaces.
    case devices

    /// What is wrong with the value. Nil if it is valid.
    func complaint(_ value: String) -> String? {
        switch self {
        case .interfaces:
            guard value.hasPrefix("=") || value.hasPrefix("^") else { return nil }
            return "expected only the name: = and ^ are valid only for HCCL"
        case _ where !Template(value).placeholders.isEmpty: return nil
        case .integer(let range, let divisor):
            if let number = Int(value), range.contains(number), number % divisor == 0 { return nil }
            return "expected an integer from \(range.lowerBound) to \(range.upperBound)"
                + (divisor > 1 ? ", a multiple of \(divisor)" : "")
        case .choice(let values):
            return values.contains(value) ? nil : "expected one of \(values.joined(separator: ", "))"
        case .ports:
            if value == "auto" || HCCLPorts.ranges(value) != nil { return nil }
            return "expected auto, or ports from 1 to 65535 such as 61000-61031,61100"
        case .devices:
            let numbers = value.split(separator: ",", omittingEmptySubsequences: false).map { Int($0) }
            let known = numbers.compactMap { $0 }
            if known.count == numbers.count, zip(known, known.dropFirst()).allSatisfy(<) {
                return nil
            }
            return "expected ascending device numbers without spaces: everything after a wrong one "
                + "is ignored without a message"
        }
    }

    static let names = texts + switches + formats.keys.sorted()

    /// Nil if the variable is unknown or accepts any text.
    static func named(_ name: String) -> AscendVariable? {
        switches.contains(name) ? .choice(["0", "1"]) : formats[name]
    }

    /// Whether the variable configures HCCL or Gloo.
    static func isOfCollectives(_ name: String) -> Bool {
        name.hasPrefix("HCCL_") || name.hasSuffix("_SOCKET_IFNAME")
    }

    /// In HCCL_SOCKET_IFNAME, `=eth0` is an exact name, `^=eth0` excludes a name, and a bare name is a prefix. The
    /// doctor warns if a prefix matches several interfaces of a node.
    private static let texts = """
        HCCL_SOCKET_IFNAME HCCL_IF_IP HCCL_WHITELIST_FILE HCCL_ALGO HCCL_LOGIC_SUPERPOD_ID
        HCCL_OP_RETRY_ENABLE HCCL_OP_RETRY_PARAMS HCCL_DFS_CONFIG HCCL_DEBUG_CONFIG
        ASCEND_MODULE_LOG_LEVEL ASCEND_PROCESS_LOG_PATH ASCEND_COREDUMP_SIGNAL
        ASCEND_VISIBLE_DEVICES ASCEND_NPU_PHY_ID ASCEND_MF_STORE_URL ASCEND_USE_FA ASCEND_USE_FIA
        ASCEND_TOOLKIT_HOME ASCEND_HOME_PATH ASCEND_OPP_PATH ASCEND_AICPU_PATH
        ASCEND_CUSTOM_OPP_PATH ASCEND_WORK_PATH ASCEND_CACHE_PATH ASCEND_DRIVER_PATH
        """.words

    private static let switches = """
        HCCL_WHITELIST_DISABLE HCCL_ASYNC_ERROR_HANDLING HCCL_BLOCKING_WAIT HCCL_DESYNC_DEBUG
        HCCL_CONCURRENT_ENABLE HCCL_INTRA_ROCE_ENABLE HCCL_INTRA_PCIE_ENABLE HCCL_DIAGNOSE_ENABLE
        HCCL_ENTRY_LOG_ENABLE ASCEND_GLOBAL_EVENT_ENABLE ASCEND_LAUNCH_BLOCKING
        """.words

    private static let formats: [String: AscendVariable] = [
        "HCCL_SOCKET_FAMILY": .choice(["AF_INET", "AF_INET6"]),
        "HCCL_IF_BASE_PORT": .integer(1024...65520),
        "HCCL_HOST_SOCKET_PORT_RANGE": .ports,
        "HCCL_NPU_SOCKET_PORT_RANGE": .ports,
        "GLOO_SOCKET_IFNAME": .interfaces,
        "TP_SOCKET_IFNAME": .interfaces,
        "HCCL_CONNECT_TIMEOUT": .integer(120...7200),
        "HCCL_EXEC_TIMEOUT": .integer(0...2_147_483_647),
        "HCCL_EVENT_TIMEOUT": .integer(0...2_147_483_647),
        "HCCL_BUFFSIZE": .integer(1...65536),
        "HCCL_OP_EXPANSION_MODE": .choice(["AI_CPU", "AICPU_CacheDisable", "AIV"]),
        "HCCL_DETERMINISTIC": .choice(["false", "true", "strict"]),
        "HCCL_INTER_HCCS_DISABLE": .choice(["TRUE", "FALSE"]),
        "HCCL_RDMA_TC": .integer(0...252, multipleOf: 4),
        "HCCL_RDMA_SL": .integer(0...7),
        "HCCL_RDMA_TIMEOUT": .integer(5...20),
        "HCCL_RDMA_RETRY_CNT": .integer(1...7),
        "HCCL_RDMA_QPS_PER_CONNECTION": .integer(1...32),
        "HCCL_RDMA_PCIE_DIRECT_POST_NOSTRICT": .choice(["TRUE", "FALSE"]),
        "HCCL_MULTI_QP_THRESHOLD": .integer(1...8192),
        "ASCEND_GLOBAL_LOG_LEVEL": .integer(0...4),
        "ASCEND_SLOG_PRINT_TO_STDOUT": .choice(["0", "1", "2"]),
        "ASCEND_HOST_LOG_FILE_NUM": .integer(1...1000),
        "ASCEND_LOG_DEVICE_FLUSH_TIMEOUT": .integer(0...180_000),
        "ASCEND_RT_VISIBLE_DEVICES": .devices,
        "ASCEND_MF_TRANSFER_PROTOCOL": .choice(["sdma", "device_rdma"]),
        "ASCEND_MF_LOG_LEVEL": .integer(0...3),
    ]
}

enum HCCLPorts {
    /// The host ports for the ranks of a node. Empty if HCCL is not used or may use any port (`auto`).
    static func used(with environment: [NamedValue]) -> [ClosedRange<Int>] {
        guard environment.contains(where: { AscendVariable.isOfCollectives($0.name) }) else {
            return []
        }
        if let range = environment["HCCL_HOST_SOCKET_PORT_RANGE"] { return ranges(range) ?? [] }
        let base = Int(UInt16(environment["HCCL_IF_BASE_PORT"] ?? "") ?? 60000)
        // Current CANN versions use 32 ports, older ones 16.
        return [base...min(base + 31, 65535)]
    }

    /// Parses a list such as `61000-61031,61100`. Returns nil for any other text.
    static func ranges(_ text: String) -> [ClosedRange<Int>]? {
        var ranges: [ClosedRange<Int>] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let bounds = part.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) }
            guard (1...2).contains(bounds.count), let low = bounds[0],
                let high = bounds.last ?? nil,
                (1...65535).contains(low), (low...65535).contains(high)
            else { return nil }
            ranges.append(low...high)
        }
        return ranges.isEmpty ? nil : ranges
    }
}
