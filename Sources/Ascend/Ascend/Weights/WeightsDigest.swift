// The files of a model, and what makes two copies the same model.

import Base

/// Identifies a copy of the weights without reading half a terabyte.
public struct WeightsDigest: Codable, Hashable, Sendable {
    public struct File: Codable, Hashable, Sendable {
        public let name: String
        public let bytes: Int
        /// A hash of the beginning, the middle and the end. Nil if the file cannot be read.
        public let fingerprint: String?

        public init(name: String, bytes: Int, fingerprint: String?) {
            self.name = name
            self.bytes = bytes
            self.fingerprint = fingerprint
        }
    }

    /// An engine has the identity of its weights in this variable, so its node knows them without an agent.
    public static let identityVariable: String = "GLM_AGENT_WEIGHTS"

    public let path: String
    /// Sorted by name, without hidden files and subdirectories.
    public let files: [File]
    /// The SHA-256 of `config.json`.
    public let configurationHash: Fact<String>
    /// Nil if the files were only listed.
    public var contents: ModelContents?

    public init(path: String, files: [File], configurationHash: Fact<String>) {
        self.path = path
        self.files = files
        self.configurationHash = configurationHash
    }

    enum CodingKeys: String, CodingKey {
        case path, files, contents
        case configurationHash = "config_sha256"
    }

    public var totalBytes: Int { files.reduce(0) { $0 &+ $1.bytes } }
}

extension [WeightsDigest.File] {
    private static let companions: Set<String> = [
        "config.json", "quant_model_description.json", "tokenizer.json", "tokenizer.model", "tokenizer_config.json",
        "vocab.json", "merges.txt", "chat_template.jinja", "model.safetensors.index.json",
    ]

    /// The files that prefill and decode must have in common. Each of them makes the tokens of a prompt by itself, so
    /// the tokenizer and the chat template count.
    public var identifying: [WeightsDigest.File] {
        let top: Self = filter { !$0.name.contains("/") }
        let format: String = weightsFormat(among: top.map(\.name))
        return top.filter { $0.name.hasSuffix(format) || Self.companions.contains($0.name) }
    }

    /// A hash of the identifying files. Nil if there is none, or if one cannot be read. The agreed state records it
    /// for each launch, so every release must compute the same value.
    public var identity: String? {
        let files: Self = identifying.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
        guard !files.isEmpty, files.allSatisfy({ $0.fingerprint != nil }) else { return nil }
        return String(sha256(files.map { "\($0.fingerprint ?? "") \($0.bytes) \($0.name)\n" }.joined()).prefix(16))
    }

    /// The names of the identifying files that differ, or that only one of the two has.
    public func differences(from other: Self) -> [String] {
        Set(identifying).symmetricDifference(other.identifying).map(\.name).sorted().uniqued
    }
}

/// SGLang takes the first format of which there is a file.
func weightsFormat(among names: [String]) -> String {
    [".safetensors", ".bin", ".pt", ".gguf"].first { format in names.contains { $0.hasSuffix(format) } }
        ?? ".safetensors"
}
