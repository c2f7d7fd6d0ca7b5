// What is in the files of a model, and what the engine's Python cannot do. Equal nodes can be equally broken, so a
// comparison of nodes finds neither.

/// The result of reading the headers of a model's files.
public struct ModelContents: Codable, Hashable, Sendable {
    /// The defects of the files that an engine reads.
    public var defects: [FileDefect] = []
    /// The least memory that the tensors of the safetensors files need.
    public var tensorBytes = 0
    /// Whether the files say how the weights are quantised.
    public var isQuantized = false

    public init() {}
}

/// Why an engine cannot use a file of a model.
public struct FileDefect: Error, Codable, Hashable, Sendable {
    /// The command of an engine decides which parts it needs.
    public enum Part: String, Codable, Hashable, Sendable {
        case weights, configuration, tokenizer, quantization
    }

    public enum Kind: String, Codable, Hashable, Sendable {
        case missing, pointer, damaged
        /// The agent cannot read the file. An engine in a container may be able to.
        case unreadable
    }

    public let part: Part
    public let file: String
    public let kind: Kind
    public let detail: String

    public init(_ part: Part, _ file: String, _ kind: Kind, _ detail: String = "") {
        (self.part, self.file, self.kind, self.detail) = (part, file, kind, detail)
    }
}

/// A step of the preflight that has failed.
public struct SoftwareFault: Codable, Hashable, Sendable {
    public enum Step: String, Codable, Hashable, Sendable {
        case python, torch, sglang, command, configuration, tokenizer, triton, atb, metrics, proxy
        /// SGLang resolves and checks its arguments, with a stand-in for the device.
        case resolution
        /// A step could not be tried.
        case skipped
    }

    public let step: Step
    /// What Python has said.
    public let text: String

    public init(_ step: Step, _ text: String) { (self.step, self.text) = (step, text) }
}
