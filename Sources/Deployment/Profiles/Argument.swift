// The arguments of a command, and the flags of SGLang that define the topology of an engine.

/// One argument: a flag and its values.
public struct Argument: Codable, Hashable, Sendable {
    public let flag: String
    /// Empty for a flag without values.
    public var values: [String]

    public init(_ flag: String, _ values: [String]) {
        self.flag = flag
        self.values = values
    }

    /// Splits `--dtype=half --cuda-graph-bs 1 2` into arguments. Words before the first flag are left out.
    public static func list(_ words: [String]) -> [Argument] {
        var arguments: [Argument] = []
        for word in words {
            if word.hasPrefix("--") {
                let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                arguments.append(Argument(String(parts[0]), parts.dropFirst().map(String.init)))
            } else if !arguments.isEmpty {
                arguments[arguments.count - 1].values.append(word)
            }
        }
        return arguments
    }

    /// The values, separated by spaces.
    var text: String { values.joined(separator: " ") }
}

/// All names of a flag.
public enum Flag {
    public static let model = ["--model-path", "--model"]
    static let distInit = ["--dist-init-addr", "--nccl-init-addr"]
    public static let tensor = ["--tp-size", "--tp", "--tensor-parallel-size"]
    public static let pipeline = ["--pp-size", "--pp", "--pipeline-parallel-size"]
    static let data = ["--attn-dp-size", "--dp-size", "--dp", "--data-parallel-size"]
    public static let chunk = ["--chunked-prefill-size"]
    public static let page = ["--page-size"]
    public static let contextSwitch = [
        "--enable-prefill-cp", "--enable-prefill-context-parallel",
        "--enable-nsa-prefill-context-parallel", "--enable-dsa-prefill-context-parallel",
    ]
    public static let context = ["--attn-cp-size", "--attention-context-parallel-size"]
    static let moeDense = ["--moe-dense-tp-size", "--moe-dense-tp"]
}

extension [Argument] {
    public func named(_ names: [String]) -> Argument? { first { names.contains($0.flag) } }

    public func value(_ names: [String]) -> String? { named(names)?.values.first }

    /// Nil if the flag is missing or its value is a placeholder.
    public func number(_ names: [String]) -> Int? { value(names).flatMap { Int($0) } }

    /// The second flag is from SGLang 0.5.22.
    var usesDPAttention: Bool { named(["--enable-dp-attention", "--attn-dp-size"]) != nil }
}

extension String {
    var words: [String] { split(whereSeparator: \.isWhitespace).map(String.init) }
}
