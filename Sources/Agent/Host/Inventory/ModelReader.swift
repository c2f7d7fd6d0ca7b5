// Looks into the files of a model that SGLang would read. Of the weights it reads only the headers, so the size of the
// model does not matter. All calls block.

import Ascend
import Base
import EventLoop
import Glibc

/// Finds the defects in one directory.
struct ModelReader {
    private let directory: String
    private let names: [String]
    private var contents = ModelContents()

    /// `files` are those of the directory.
    static func read(_ directory: String, _ files: [WeightsDigest.File]) -> ModelContents {
        var reader = ModelReader(directory: directory, names: files.map(\.name))
        reader.readConfiguration()
        reader.readTokenizer()
        reader.readWeights()
        return reader.contents
    }

    private func named(_ suffix: String) -> [String] { names.filter { $0.hasSuffix(suffix) } }

    private mutating func readConfiguration() {
        // Mistral's format and GGUF need no config.json.
        if names.contains("config.json") || !names.contains("params.json") && named(".gguf").isEmpty {
            let configuration = read(.configuration, "config.json", Self.document)
            contents.isQuantized = [configuration, configuration?["text_config"]].contains {
                ($0?["quantization_config"] ?? $0?["compression_config"]) != nil
            }
        }
        for name in named("quant_model_description.json") {
            contents.isQuantized = true
            read(.quantization, name, Self.checkEnds)
        }
    }

    /// Only the file that transformers prefers counts. A model may bring the code of its own tokenizer.
    private mutating func readTokenizer() {
        let vocabularies =
            [
                "tokenizer.json", "vocab.json", "vocab.txt", "tekken.json", ".model", ".tiktoken",
                ".gguf",
            ]
            .flatMap(named)
            + names.filter { $0.hasPrefix("tokenization") || $0.hasPrefix("tokenizer.model") }
        for name in [vocabularies.first ?? "tokenizer.json"] + named("tokenizer_config.json") {
            read(.tokenizer, name, Self.checkEnds)
        }
    }

    /// SGLang takes the first format of which there is a file. If the standard index exists, it ignores other files.
    /// It does not read the index of ModelSlim, but needs its files.
    private mutating func readWeights() {
        let format = [".safetensors", ".bin", ".pt", ".gguf"].first { !named($0).isEmpty } ?? ".safetensors"
        let standard = "model.safetensors.index.json"
        let indexes = named("\(format).index.json")
        var files = indexes.contains(standard) ? [] : named(format)
        for index in indexes.contains(standard) ? [standard] : indexes {
            files += read(.weights, index, Self.indexedFiles) ?? []
        }
        if files.isEmpty, indexes.isEmpty {
            contents.defects.append(FileDefect(.weights, "*.safetensors", .missing))
        }
        for name in Set(files).sorted() {
            let bytes = read(.weights, name, name.hasSuffix(".safetensors") ? Self.tensorBytes : { _ in 0 })
            contents.tensorBytes += bytes ?? 0
        }
    }

    /// Nil if the file has a defect, which is then noted.
    @discardableResult
    private mutating func read<Value>(
        _ part: FileDefect.Part, _ name: String, _ parse: (OpenFile) throws -> Value
    ) -> Value? {
        let path = "\(directory)/\(name)"
        var defect = FileDefect(part, name, .missing)
        do {
            if FileStatus(path)?.isRegular ?? (errno != ENOENT) {
                let file = try OpenFile(path, .read)
                let pointer = Array("version https://git-lfs".utf8)
                if try file.read(at: 0, count: pointer.count) != pointer { return try parse(file) }
                defect = FileDefect(part, name, .pointer)
            }
        } catch {
            defect = FileDefect(part, name, error is UVError ? .unreadable : .damaged, "\(error)")
        }
        contents.defects.append(defect)
        return nil
    }

    // MARK: - Formats

    private static func tensorBytes(_ file: OpenFile) throws -> Int {
        let bytes = try file.length()
        let length = try SafetensorsHeader.length(from: file.read(at: 0, count: 8), fileBytes: bytes)
        return try SafetensorsHeader(parsing: file.read(at: 8, count: length), fileBytes: bytes).tensorBytes
    }

    private static func indexedFiles(_ file: OpenFile) throws -> [String] {
        guard let map = try JSONValue(parsing: Files.read(file.path))["weight_map"]?.objectValue, !map.isEmpty
        else { throw PlainError("it has no weight_map") }
        return map.compactMap(\.value.stringValue)
    }

    /// Python also reads two numbers that JSON lacks, and published models have them.
    private static func document(_ file: OpenFile) throws -> JSONValue {
        try JSONValue(parsing: Files.text(file.path).replacing("Infinity", with: "0").replacing("NaN", with: "0"))
    }

    /// These documents have tens of megabytes. Their ends show a download that broke off.
    private static func checkEnds(_ file: OpenFile) throws {
        let bytes = try file.length()
        guard bytes > 0 else { throw PlainError("it is empty") }
        guard file.path.hasSuffix(".json") else { return }
        let end = try file.read(at: max(0, bytes - 4096), count: 4096)
        guard end.last(where: { $0 > 0x20 }) == UInt8(ascii: "}") else {
            throw PlainError("it does not end like a JSON object")
        }
    }
}
