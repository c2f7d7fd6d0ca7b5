// The program as an operator runs it. Each command is a process of its own that writes its output to files. So the
// output of a command that follows a log can be read while it runs.

import Base
import EventLoop
import Glibc
import Host

/// One run of `glm-agent`.
final class Command {
    let words: [String]
    private let loop: Loop
    private let outputPath: String
    private let errorPath: String
    private(set) var process: ChildProcess

    init(_ loop: Loop, _ words: [String], outputTo path: String) throws {
        self.loop = loop
        self.words = words
        outputPath = "\(path).out"
        errorPath = "\(path).err"
        let output = try OpenFile(outputPath, .append, permissions: 0o600)
        let error = try OpenFile(errorPath, .append, permissions: 0o600)
        process = try ChildProcess(
            loop,
            ChildSpecification(
                executable: Self.program, arguments: words,
                descriptors: [.null, .inherit(output.descriptor), .inherit(error.descriptor)])
        ) { _ in }
    }

    var output: String { text(outputPath) }
    var errorOutput: String { text(errorPath) }
    var lines: [String] { output.split(separator: "\n").map(String.init) }

    /// Waits until the command ends.
    /// - Returns: the exit code.
    func exitCode() throws -> Int32 {
        guard loop.run(within: timeout, until: { process.exit != nil }) else {
            try process.kill(SIGKILL)
            throw TestFailure("glm-agent \(words.joined(separator: " ")) did not end")
        }
        guard case .exited(let code) = process.exit else {
            throw TestFailure("glm-agent \(words.joined(separator: " ")) was killed")
        }
        return code
    }

    /// Waits until the rehearsal that this command runs is ready.
    func waitUntilRehearsed() throws {
        let isUp = loop.run(within: timeout) {
            process.exit != nil || output.contains("Ctrl-C ends it")
        }
        guard isUp, process.exit == nil else { throw TestFailure("not rehearsed: \(output)") }
    }

    func kill() {
        try? process.kill(SIGKILL)
        _ = loop.run(within: timeout) { process.exit != nil }
    }

    private func text(_ path: String) -> String {
        String(decoding: (try? Files.read(path)) ?? [], as: UTF8.self)
    }

    /// The path of the program, in the same directory as the tests.
    static let program: String = {
        guard let path = realpath("/proc/self/exe", nil) else { return "glm-agent" }
        defer { free(path) }
        let own = String(cString: path)
        return own[..<(own.lastIndex(of: "/") ?? own.startIndex)] + "/glm-agent"
    }()
}

@available(*, unavailable) extension Command: Sendable {}

/// The reason why a test cannot continue.
struct TestFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) {
        self.description = description
    }
}
