// The arguments of an engine that decide which files of a model it reads, and how much memory it has for them.

import Ascend
import Profiles

/// What a command of SGLang needs of its model.
public struct ModelOptions: Codable, Hashable, Sendable {
    /// Nil if the command names no model.
    var path: String?
    /// The parts that the engine reads in the directory of the model.
    var parts: [FileDefect.Part] = [.weights, .configuration, .tokenizer, .quantization]
    var quantization: String?
    /// The dies that share one copy of the weights. Nil if they need not hold all of it.
    var dies: Int?
    /// Nil if no command is known.
    var diesOnNode: Int?
    var memoryFraction: Double?
    /// For all ranks of the node.
    var hostCacheGigabytes: Int?

    /// The defaults, if no command is known.
    init() {}

    public init(argv: [String], diesOnNode: Int) {
        let arguments = Argument.list(argv)
        func has(_ flags: String...) -> Bool { arguments.contains { flags.contains($0.flag) } }
        self.diesOnNode = diesOnNode
        path = arguments.value(Flag.model)
        quantization = arguments.value(["--quantization"])
        memoryFraction = arguments.value(["--mem-fraction-static"]).flatMap { Double($0) }
        if !["auto", "safetensors"].contains(arguments.value(["--load-format"]) ?? "auto") {
            parts.removeAll { $0 == .weights }
        }
        if has("--skip-tokenizer-init") || arguments.value(["--tokenizer-path"]) ?? path != path {
            parts.removeAll { $0 == .tokenizer }
        }
        if has("--decrypted-config-file") { parts.removeAll { $0 == .configuration } }
        // The arguments in a file are not known.
        if has("--config") { parts = [] }
        let loadsLess =
            has("--json-model-override-args", "--kt-weight-path", "--encoder-only", "--language-only")
            || arguments.contains { $0.flag.contains("offload") }
        if !loadsLess, parts.contains(.weights) {
            dies = (arguments.number(Flag.tensor) ?? 1) * (arguments.number(Flag.pipeline) ?? 1)
        }
        if has("--enable-hierarchical-cache"), let size = arguments.number(["--hicache-size"]) {
            hostCacheGigabytes = min(max(size, 0), 1 << 20) * diesOnNode
        }
    }

    /// False for the name of a model on a hub, and for a single file.
    var isDirectory: Bool { path.map { $0.hasPrefix("/") && !$0.hasSuffix(".gguf") } ?? true }
}
