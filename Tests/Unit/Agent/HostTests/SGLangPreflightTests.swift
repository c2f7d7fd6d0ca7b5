// The installed SGLang parses a command, or the error says why it cannot. The package is a replacement with its own
// parser. Python is the real one.

import Ascend
import EventLoop
import Glibc
import Host
import Testing

@Suite struct SGLangPreflightTests {
    private static let parser = """
        print("a library says something at its import")
        class ServerArgs:
            @staticmethod
            def add_cli_args(parser):
                parser.add_argument("--tp-size", type=int)
                for name in "host", "device", "model-path": parser.add_argument("--" + name, default="")
                for name in "trust-remote-code", "skip-tokenizer-init", "enable-metrics":
                    parser.add_argument("--" + name, action="store_true")

        """

    private func answer(
        _ argv: [String], package: String? = parser, files: [String: String] = [:], within limit: Duration = timeout
    ) throws -> Fact<[SoftwareFault]>? {
        var template = Array("/tmp/glm-preflight-XXXXXX".utf8CString)
        _ = try #require(mkdtemp(&template))
        let directory = String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        defer { try? Files.removeTree(directory) }
        var files = files
        files["sglang/srt/server_args.py"] = package
        for (name, text) in files {
            let folder = name.split(separator: "/").dropLast().joined(separator: "/")
            try Files.makeDirectories("\(directory)/\(folder)", permissions: 0o700)
            try Files.replace("\(directory)/\(name)", with: Array(text.utf8))
        }
        let loop = try Loop()
        let finder = SGLangFinder(loop, environment: ["PATH": "/usr/bin:/bin", "PYTHONPATH": directory])
        var answer: Fact<[SoftwareFault]>?
        finder.preflight(argv, source: ["/nonexistent/set_env.sh"], within: limit) { answer = $0 }
        #expect(loop.run(within: timeout) { answer != nil })
        return answer
    }

    private func command(_ arguments: String...) -> [String] {
        ["python3", "-m", "sglang.launch_server"] + arguments
    }

    @Test func `a command that SGLang accepts is not refused`() throws {
        #expect(try answer(command("--tp-size", "32", "--host", "it's \"x\"")) == .known([]))
    }

    @Test func `an unknown argument or an invalid value is named`() throws {
        let refusal = try #require(try answer(command("--tp-size", "32", "--no-such-flag"))?.value)
        #expect(refusal.first?.text.contains("unrecognized arguments: --no-such-flag") == true)
        let value = try #require(try answer(command("--tp-size", "many"))?.value)
        #expect(value.first?.text.contains("invalid int value: 'many'") == true)
    }

    @Test func `an SGLang that cannot be imported refuses every command`() throws {
        let none = try #require(try answer(command(), package: nil)?.value)
        #expect(none.map(\.step) == [.sglang])
        let broken = try #require(
            try answer(command(), package: "raise ImportError('libascendcl.so: cannot open')")?.value)
        #expect(broken.first?.text.hasSuffix("ImportError: libascendcl.so: cannot open") == true)
    }

    @Test func `a missing interpreter is a fault, but a crash proves nothing`() throws {
        #expect(try answer(command(), package: "import os; os.abort()")?.gap?.kind == .unreadable)
        let missing = try #require(try answer(["/no/such/python", "-m", "sglang.launch_server"])?.value)
        #expect(missing.first?.text.contains("code 127") == true)
    }

    private static let npu = [
        "torch.py": "", "torch_npu.py": "class _C: _npu_init = lambda: 1 / 0",
    ]
    private static let loaders = [
        "sglang/srt/hf_transformers.py": """
        def get_config(path, trusts): assert trusts
        def get_tokenizer(path, trust_remote_code): raise OSError()
        """
    ]

    @Test(
        arguments: [
            ([:], "--device npu", [.torch]),
            (["torch.py": "", "torch_npu.py": "raise ImportError('libhccl.so')"], "", [.torch]),
            (npu, "--device npu", [.atb]),
            (
                npu.merging([
                    "triton_ascend-3.2.dist-info/METADATA": "Name: triton-ascend",
                    "triton/backends.py": "backends = {'nvidia': 1}",
                ]) { $1 }, "", [.triton, .atb]
            ),
            (
                npu.merging(["sglang/__init__.py": "import torch_npu; torch_npu._C._npu_init()"]) {
                    $1
                },
                "", [.skipped]
            ),
            (["sglang/__init__.py": "import os; os.kill(os.getpid(), 9)"], "", nil),
            (loaders, "--model-path /", [.configuration]),
            (loaders, "--model-path / --trust-remote-code", [.tokenizer]),
            (loaders, "--model-path / --trust-remote-code --skip-tokenizer-init", []),
            (loaders, "--model-path org/on-a-hub", []),
            ([:], "--model-path /", [.skipped]),
            (["sglang/srt/hf_transformers.py": "def get_config(): pass"], "--model-path /", [.skipped]),
            (["torch.py": "", "torch_npu.py": ""], "", [.skipped]),
        ] as [([String: String], String, [SoftwareFault.Step]?)])
    func `the step that fails is named, and no die is opened`(
        files: [String: String], words: String, steps: [SoftwareFault.Step]?
    ) throws {
        let argv = command() + words.split(separator: " ").map(String.init)
        #expect(try #require(try answer(argv, files: files)).value?.map(\.step) == steps)
    }

    @Test func `an SGLang whose parser has moved is not rejected`() throws {
        #expect(try answer(command(), package: "")?.value?.map(\.step) == [.skipped])
        let moved = try answer(command(), package: nil, files: ["sglang/__init__.py": ""])
        #expect(moved?.value?.map(\.step) == [.skipped])
    }

    @Test func `a preflight that takes too long reports a timeout`() throws {
        let slow = "import time; time.sleep(60)"
        let fact = try answer(command(), package: slow, within: .milliseconds(300))
        #expect(fact?.gap?.kind == .timedOut)
        #expect(fact?.gap?.detail.contains("argparse") == false)
    }

    @Test func `a command that does not start SGLang is not checked`() throws {
        #expect(try answer(["/usr/bin/engine", "--tp-size"])?.gap?.kind == .notAsked)
    }
}
