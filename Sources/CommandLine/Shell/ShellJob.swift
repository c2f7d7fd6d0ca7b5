// A shell command that runs on this machine, usually `ssh`. Its input and output may contain the secret of the cluster.
// They are in files without a name, which disappear with this process.

import Base
public import EventLoop

/// A line of a shell script with these words.
public func shellLine(_ words: [String]) -> String { words.map(shellQuoted).joined(separator: " ") }

public final class ShellJob {
    /// What the job is about, for messages. Usually this is the name of a node.
    public var subject: String
    private let loop: Loop
    private let child: ChildProcess
    private let results: (output: OpenFile, errors: OpenFile)

    /// Starts the command. With `stream`, it reads that descriptor instead of `input`.
    public init(_ loop: Loop, _ subject: String, command: String, input: [UInt8] = [], stream: Int32? = nil) throws {
        self.loop = loop
        self.subject = subject
        let directory = try makeTemporaryDirectory("glm-agent")
        let writer = try OpenFile("\(directory)/input", .replace)
        let reader = try OpenFile(writer.path, .read)
        let output = try OpenFile("\(directory)/output", .replace)
        let errors = try OpenFile("\(directory)/errors", .replace)
        results = (output, errors)
        try Files.removeTree(directory)
        try writer.write(input)
        let specification = ChildSpecification(
            executable: "sh", arguments: ["-c", command],
            descriptors: [stream ?? reader.descriptor, output.descriptor, errors.descriptor].map {
                .inherit($0)
            })
        child = try withExtendedLifetime(reader) { try ChildProcess(loop, specification) { _ in } }
    }

    public var processID: Int32 { child.pid }
    public var hasEnded: Bool { child.exit != nil }

    /// Waits until the command has ended.
    public func wait() -> ChildExit {
        while true {
            if let exit = child.exit { return exit }
            _ = loop.run(within: .seconds(60)) { hasEnded }
        }
    }

    public func succeeds() -> Bool { wait() == .exited(code: 0) }

    /// The standard output, whatever the exit code is.
    public func output() throws -> String { try text(of: results.output) }

    /// The standard output of a command that may still run.
    public func outputSoFar() throws -> String {
        String(decoding: try results.output.read(at: 0, count: results.output.length()), as: UTF8.self)
    }

    /// The bytes of the standard output from an offset on. The command may still run.
    public func outputBytes(from offset: Int = 0) throws -> [UInt8] {
        try results.output.read(at: offset, count: max(0, results.output.length() - offset))
    }

    /// The subject and the lines of standard error, or else the exit code.
    public func complaint() throws -> String {
        let lines = try text(of: results.errors).split(whereSeparator: \.isNewline).map(\.printable)
        return "\(subject): " + lines.joined(separator: "\n    ").or("the command \(wait())")
    }

    /// The standard output of a command that must succeed.
    @discardableResult public func value() throws -> String { try [self].values()[0] }

    private func text(of file: OpenFile) throws -> String {
        _ = wait()
        return String(decoding: try file.read(at: 0, count: file.length()), as: UTF8.self)
    }
}

extension [ShellJob] {
    /// Waits for all jobs and returns their outputs. The error names every job that has failed.
    @discardableResult public func values(whatToDo: String? = nil) throws -> [String] {
        let complaints = try filter { !$0.succeeds() }.map { try $0.complaint() }
        guard complaints.isEmpty else {
            throw CommandFailure(complaints.joined(separator: "\n  "), whatToDo: whatToDo)
        }
        return try map { try $0.output() }
    }
}
