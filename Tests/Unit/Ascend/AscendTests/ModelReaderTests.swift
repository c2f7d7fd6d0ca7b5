// Which files of a model are read, and which defects are found. `Tests/run contents` compares the same reader with the
// real libraries.

import Ascend
import Base
import Testing

/// Files by their absolute paths. A name with `@SECONDS` gives the time of the last change.
private struct Memory: ModelStorage {
    var files: [String: (bytes: [UInt8], modified: Int)] = [:]

    init(_ texts: [String: String?]) {
        for case (let name, let text?) in texts {
            let parts = name.split(separator: "@")
            let path = name.hasPrefix("/") ? String(parts[0]) : "/data/m/\(parts[0])"
            files[path] = (Array(text.utf8), parts.dropFirst().first.flatMap { Int($0) } ?? 1000)
        }
    }

    func list(_ directory: String) -> [StoredEntry]? {
        let entries = files.filter { $0.key.hasPrefix(directory + "/") }.map { path, file in
            let parts = path.dropFirst(directory.count).split(separator: "/")
            return parts.count > 1
                ? StoredEntry(name: String(parts[0]), isDirectory: true, bytes: 0, modified: 0)
                : StoredEntry(
                    name: String(parts[0]), isDirectory: false, bytes: file.bytes.count, modified: file.modified)
        }
        return entries.isEmpty ? nil : entries.uniqued.sorted { $0.name < $1.name }
    }

    func read(_ path: String, _ range: Range<Int>) -> [UInt8] { Array(files[path]?.bytes[range] ?? []) }
}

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
        let intact: [String: String?] = [
            "config.json": "{}", "tokenizer.json": "{}\n", "a.safetensors": Self.tensors(),
        ]
        let found = try ModelContents(of: "/data/m", in: Memory(intact.merging(changes) { $1 }))
        #expect(found.defects.map { "\($0.file) \($0.kind.rawValue)" }.joined() == defects)
        if changes.isEmpty { #expect(found.tensorBytes == 8) }
    }

    /// Each tensor has 64 KiB of that letter. The length of the header is a valid character.
    private static func shard(_ tensors: String..., of letter: Character = "x") -> String {
        let members = tensors.enumerated().map { index, name in
            let full = name.first?.isNumber == true ? "model.layers.\(name)" : name
            return #""\#(full)":{"dtype":"U8","shape":[65536],"data_offsets":[\#(index << 16),\#((index + 1) << 16)]}"#
        }
        let header = "{" + members.joined(separator: ",") + "}"
        return "\0\u{4}\0\0\0\0\0\0" + header + String(repeating: " ", count: 1024 - header.count)
            + String(repeating: letter, count: tensors.count << 16)
    }

    private static let (one, two) = ("w-01-of-02.safetensors", "w-02-of-02.safetensors")
    private static let slimIndex = "w.safetensors.index.json"

    private static func index(_ more: String...) -> String {
        let tensors = [("0.a.weight", one), ("1.a.weight", two)] + more.map { ($0, two) }
        let members = tensors.map { #""model.layers.\#($0)": "\#($1)""# }.joined(separator: ",")
        return #"{"metadata": {}, "weight_map": {\#(members)}}"#
    }

    private static func judge(_ changes: [String: String?], at path: String = "/data/m") throws -> ModelContents {
        let sound: [String: String?] = [
            "config.json": #"{"model_type": "glm_moe_dsa", "num_hidden_layers": 2}"#, "tokenizer.json": "{}",
            "chat_template.jinja": "{{ messages }}", one: shard("0.a.weight"), two: shard("1.a.weight"),
            slimIndex: index(), "quant_model_description.json": #"{"a": "W8A8", "b": "W4A8_DYNAMIC", "optional": {}}"#,
        ]
        return try ModelContents(of: path, in: Memory(sound.merging(changes) { $1 }))
    }

    /// A mark follows what is proven.
    @Test(
        arguments: [
            ([:], ""), ([slimIndex: nil], ""),
            (["rot.safetensors": shard("rot.weight"), "optional/quarot.safetensors": "x"], ""),
            (["._\(two)": "x", "._____temp/.keep": "", ".cache/huggingface/download/a.incomplete": "x"], ""),
            (
                [
                    "mtp.safetensors": shard("2.a.weight", "embed_tokens.weight"),
                    one: shard("0.a.weight", "embed_tokens.weight"),
                ], ""
            ),
            ([two: shard("1.a.weight"), "offsets.safetensors": shard("1.a.weight_offset", of: "\0")], ""),
            ([slimIndex: nil, two: nil, "w-00-of-02.safetensors": shard("1.a.weight")], ""),
            (["w-01-of-09.safetensors": shard("rot.weight")], ""),
            ([slimIndex: nil, two: nil], "\(two) missing"),
            (["\(two).aria2": "x"], "unfinished!"), (["\(two).st": "x"], "unfinished!"),
            (["tokenizer.json.aria2": "x"], "unfinished!"), (["README.md": "x", "README.md.aria2": "x"], ""),
            (["\(two).aria2@1": "x"], "unfinished"), (["._____temp/\(two)": "x"], "unfinished"),
            (["\(two).incomplete": "x"], "unfinished"),
            (
                [slimIndex: nil, one: nil, two: nil, "w-01-of-00.safetensors": shard("0.a.weight", "1.a.weight")],
                "unfinished!"
            ),
            ([two: shard("1.a.weight", of: "\0")], "zeros"),
            (["w.safetensors": shard("0.a.weight", "1.a.weight", of: "y")], "overlap!"),
            (["z (copy).safetensors": shard("1.a.weight")], "overlap"),
            (["model.safetensors.index.json": index(), "w.safetensors": shard("0.a.weight", of: "y")], ""),
            ([two: shard("7.a.weight")], "gap!"), ([slimIndex: index("1.b.weight")], "gap!"),
            ([slimIndex: index("0.b.weight", "1.b.weight")], "gap"), ([slimIndex: index("2.a.weight")], ""),
            (["config.json": #"{"num_hidden_layers": 2, "num_nextn_predict_layers": 1}"#], "no-draft-layer"),
            (["chat_template.jinja": nil], "no-chat-template!"), (["chat_template.jinja": ""], "no-chat-template!"),
            (["chat_template.jinja": "Entry not found"], "no-chat-template!"),
            (["quant_model_description.json": nil, "quant_model_weights.safetensors": shard("a")], "no-description"),
            (["chat_template.jinja": nil, "config.json": "{}"], "no-chat-template"),
            (["chat_template.jinja": nil, "tokenizer_config.json": #"{"chat_template": null}"#], "no-chat-template!"),
            (["chat_template.jinja": nil, "tokenizer_config.json": #"{"chat_template": [{"name": "a"}]}"#], ""),
        ] as [([String: String?], String)])
    func `the files must be one finished model together`(changes: [String: String?], found: String) throws {
        let contents = try Self.judge(changes)
        let flaws = try #require(contents.whole).flaws.map { $0.kind.rawValue + ($0.isProven ? "!" : "") }
        #expect((contents.defects.map { "\($0.file) \($0.kind.rawValue)" } + flaws).joined(separator: ", ") == found)
    }

    @Test func `the files tell the kind of the model`() throws {
        let whole = try #require(try Self.judge([:]).whole)
        #expect(whole.quantization == "W4A8" && whole.quantizationMethod == "modelslim")
        #expect(["GLM-5.1", "GLM-5.2", "GLM-5.3-Flash", "Qwen"].map(whole.mayBe) == [true, false, false, true])
    }

    @Test(arguments: [
        ("/data", "/data/m"), ("/data/typo", "/data/m"), ("/data/m/config.json", "/data/m"),
        ("/data/m/optional", "/data/m"), ("/hub", "/hub/models--a--b/snapshots/01"), ("/other/m", nil),
    ])
    func `a path without a model leads to the one nearby`(path: String, model: String?) throws {
        let snapshot = "/hub/models--a--b/snapshots/01"
        let others = ["optional/a.txt": "", "\(snapshot)/config.json": "", "\(snapshot)/a.safetensors": ""]
        #expect(try Self.judge(others, at: path).whole?.absence?.nearby == [model].compactMap { $0 })
    }

    /// The agreed state records it.
    @Test func `the identity of weights never changes, and covers only what makes the answer`() {
        let files = ["a.safetensors", "config.json"].map { WeightsDigest.File(name: $0, bytes: 1, fingerprint: "f") }
        #expect(files.identity == "6dfcde719b44f44b")
        for (name, counts) in [
            "README.md": false, "args.bin": false, "chat_template.jinja": true, "b.safetensors": true,
        ] {
            #expect(((files + [.init(name: name, bytes: 1, fingerprint: "f")]).identity != files.identity) == counts)
        }
    }
}
