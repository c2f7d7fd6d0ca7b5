// The installed SGLang parses a command, or the error says why it cannot. The package is a
// replacement with its own parser. Python is the real one.

import Ascend
import EventLoop
import Glibc
import Host
import Testing

@Suite(.timeLimit(.minutes(1))) struct SGLangPreflightTests {
    private static let parser = """
        print("a library says something at its import")
        class ServerArgs:
            @staticmethod
            def add_cli_args(parser):
                parser.add_argument("--tp-size", type=int)
                parser.add_argument("--host")

        """

    private func answer(
        _ argv: [String], package: String? = parser, within limit: Duration = .seconds(20)
    ) throws -> Fact<String?>? {
        var template = Array("/tmp/glm-preflight-XXXXXX".utf8CString)
        _ = try #require(mkdtemp(&template))
        let directory = String(
            decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        defer { try? Files.removeTree(directory) }
        if let package {
            try Files.makeDirectories("\(directory)/sglang/srt", permissions: 0o700)
            try Files.replace("\(directory)/sglang/srt/server_args.py", with: Array(package.utf8))
        }
        let loop = try Loop()
        let finder = SGLangFinder(
            loop, environment: ["PATH": "/usr/bin:/bin", "PYTHONPATH": directory])
        var answer: Fact<String?>?
        finder.preflight(argv, source: ["/nonexistent/set_env.sh"], within: limit) { answer = $0 }
        #expect(loop.run(within: .seconds(30)) { answer != nil })
        return answer
    }

    private func command(_ arguments: String...) -> [String] {
        ["python3", "-m", "sglang.launch_server"] + arguments
    }

    @Test func `a command that SGLang accepts is not refused`() throws {
        #expect(try answer(command("--tp-size", "32", "--host", "it's \"x\"")) == .known(nil))
    }

    @Test func `an unknown argument or an invalid value is named`() throws {
        let refusal = try #require(try answer(command("--tp-size", "32", "--no-such-flag"))?.value)
        #expect(refusal?.contains("unrecognized arguments: --no-such-flag") == true)
        let value = try #require(try answer(command("--tp-size", "many"))?.value)
        #expect(value?.contains("invalid int value: 'many'") == true)
    }

    @Test func `an SGLang that cannot be imported refuses every command`() throws {
        let none = try #require(try answer(command(), package: nil)?.value)
        #expect(none?.hasPrefix("SGLang cannot be imported: ModuleNotFoundError") == true)
        let broken = try #require(
            try answer(command(), package: "raise ImportError('libascendcl.so: cannot open')")?
                .value)
        #expect(broken?.hasSuffix("ImportError: libascendcl.so: cannot open") == true)
    }

    @Test func `an interpreter that crashes or is missing is reported`() throws {
        let dead = try #require(
            try answer(command(), package: "import os; os.abort()")?.value)
        #expect(dead?.hasPrefix("python3 ") == true)
        let missing = try #require(
            try answer(["/no/such/python", "-m", "sglang.launch_server"])?.value)
        #expect(missing?.contains("code 127") == true)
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
