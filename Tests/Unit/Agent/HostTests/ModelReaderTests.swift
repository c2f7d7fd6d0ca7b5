// Which files of a model are read, and which defects are found. `Tests/run contents` compares the same reader with the
// real libraries.

import Ascend
import EventLoop
import Testing

@testable import Host

@Suite struct ModelReaderTests {
    private static func tensors(_ offsets: String = "0,8", data: Int = 8) -> String {
        let header = #"{"w":{"dtype":"BF16","shape":[2,2],"data_offsets":[\#(offsets)]}}"#
        return String(UnicodeScalar(UInt8(header.utf8.count))) + "\0\0\0\0\0\0\0" + header
            + String(repeating: "x", count: data)
    }

    private static let pointer = "version https://git-lfs.example/spec/v1\n"
    private static let index = #"{"weight_map": {"w": "a.safetensors"}}"#
    private static let longIndex = #"{"weight_map": {"w": "a.safetensors", "v": "b.safetensors"}}"#

    @Test(
        arguments: [
            ([:], ""),
            (["a.safetensors": tensors(data: 7)], "a.safetensors damaged"),
            (["a.safetensors": tensors(data: 9)], "a.safetensors damaged"),
            (["a.safetensors": tensors("0,6", data: 6)], "a.safetensors damaged"),
            (["a.safetensors": tensors("1,9", data: 9)], "a.safetensors damaged"),
            (["a.safetensors": "<html>Not found</html>"], "a.safetensors damaged"),
            (["a.safetensors": pointer], "a.safetensors pointer"),
            (["a.safetensors": nil], "*.safetensors missing"),
            (["a.safetensors": nil, "a.bin": "x", "model.safetensors.index.json": index], ""),
            (["a.safetensors": nil, "a.bin": pointer], "a.bin pointer"),
            (["a.bin": pointer, "tokenizer.model": pointer], ""),
            (["model.safetensors.index.json": index, "b.safetensors": ""], ""),
            (["model.safetensors.index.json": longIndex], "b.safetensors missing"),
            (["quant_model_weights.safetensors.index.json": longIndex], "b.safetensors missing"),
            (["model.safetensors.index.json": "{"], "model.safetensors.index.json damaged"),
            (["config.json": nil], "config.json missing"),
            (["config.json": #"{"limit": [0, Infinity]}"#], ""),
            (["config.json": #"{"limit": "#], "config.json damaged"),
            (["tokenizer.json": nil], "tokenizer.json missing"),
            (["tokenizer.json": nil, "tiktoken.model": "x"], ""),
            (["tokenizer.json": nil, "config.json": nil, "a.safetensors": nil, "a.gguf": "x"], ""),
            (["quant_model_description.json": #"{"w"#], "quant_model_description.json damaged"),
        ] as [([String: String?], String)])
    func `only a file that the engine reads can have a defect`(changes: [String: String?], defects: String) throws {
        let directory = "/tmp/glm-model-\(UInt64.random(in: 0...(.max)))"
        try Files.makeDirectories(directory)
        defer { try? Files.removeTree(directory) }
        let intact: [String: String?] = [
            "config.json": "{}", "tokenizer.json": "{}\n", "a.safetensors": Self.tensors(),
        ]
        for case (let name, let text?) in intact.merging(changes, uniquingKeysWith: { $1 }) {
            try Files.replace("\(directory)/\(name)", with: Array(text.utf8))
        }
        let found = ModelReader.read(directory, try weightFiles(in: directory))
        #expect(found.defects.map { "\($0.file) \($0.kind.rawValue)" }.joined() == defects)
        if changes.isEmpty { #expect(found.tensorBytes == 8) }
    }
}
