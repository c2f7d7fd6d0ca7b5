// Runs external tools without blocking. A tool may hang in a driver, print without end, or be missing. So each has a
// timeout and an output limit, and a missing tool is reported as a gap.

import Ascend
import Base
import EventLoop
import Glibc

/// The output and the exit status of a tool.
struct CommandResult: Hashable, Sendable {
    let exit: ChildExit
    /// Standard output, then standard error.
    let text: String
}

/// Runs tools with one environment and collects their output.
final class CommandRunner {
    let loop: Loop
    let root: HostRoot
    let environment: [String: String]
    /// The environment as it was given. `environment` is the same with `LC_ALL=C` added.
    let environmentOfAgent: [String: String]
    private var starts: [() -> Void] = []
    private var startTimer: LoopTimer?

    /// `environment` is the whole environment of the tools. They are found on its `PATH`.
    init(_ loop: Loop, root: HostRoot, environment: [String: String]) {
        self.loop = loop
        self.root = root
        environmentOfAgent = environment
        // The parsers expect English messages.
        self.environment = environment.merging(["LC_ALL": "C"]) { $1 }
    }

    /// Finds a tool by its absolute path, or on the `PATH` of the environment, or at one of the `places` on the node.
    /// Returns nil if the tool is not installed.
    func find(_ name: String, orAt places: [String] = [], in environment: [String: String]? = nil) -> String? {
        let path = (environment ?? self.environment)["PATH"] ?? ""
        return Self.find(name, on: root, path: path, orAt: places)
    }

    static func find(_ name: String, on root: HostRoot, path: String, orAt places: [String]) -> String? {
        if name.hasPrefix("/") { return access(name, X_OK) == 0 ? name : nil }
        let directories = path.split(separator: ":")
        return (directories.map { "\($0)/\(name)" } + places.map { root.path($0) }).first { access($0, X_OK) == 0 }
    }

    /// Calls `start` in a turn of the loop of its own. The loop waits until a new child runs. On a busy CPU, the tools
    /// of all dies in one turn would take longer than an election timeout.
    func inTurn(_ start: @escaping () -> Void) {
        starts.append(start)
        if starts.count == 1 { awaitTurn() }
    }

    private func awaitTurn() {
        startTimer = loop.after(.zero) { [weak self] in
            guard let self else { return }
            let start: () -> Void = starts.removeFirst()
            if !starts.isEmpty { awaitTurn() }
            start()
        }
    }

    /// Runs a tool.
    /// - Parameters:
    ///   - executable: the path from ``find(_:orAt:)``.
    ///   - arguments: the arguments after the name.
    ///   - subject: the name of the call in messages; nil for its command line.
    ///   - limit: the timeout. Then the tool and all its children are killed, and the result is a gap.
    ///   - environment: the environment of this tool; nil for the runner's own.
    ///   - kept: descriptors that the tool and its children inherit as number 3 and up.
    ///   - onGone: called once when the process is reaped. If it hangs in a driver, this may be long after the
    ///     completion.
    ///   - completion: called once, after this call has returned.
    func run(
        _ executable: String, _ arguments: [String], as subject: String? = nil,
        within limit: Duration,
        environment: [String: String]? = nil, keeping kept: [Int32] = [],
        onGone: @escaping () -> Void = {},
        completion: @escaping (Result<CommandResult, Gap>) -> Void
    ) {
        let specification = ChildSpecification(
            executable: executable, arguments: arguments,
            environment: environment ?? self.environment,
            descriptors: [.null, .pipeFromChild, .pipeFromChild] + kept.map { .inherit($0) },
            isDetached: true)
        let name = executable.split(separator: "/").last.map(String.init) ?? executable
        let command = RunningCommand(subject ?? ([name] + arguments).joined(separator: " "), onGone, completion)
        do throws(UVError) {
            try command.start(loop, specification, within: limit)
        } catch {
            let gap = Gap(error.name == "ENOENT" ? .notInstalled : .refused, command.line, error.message)
            loop.soon {
                onGone()
                completion(.failure(gap))
            }
        }
    }
}

/// One running tool. It is finished when its result was reported and its process is reaped. Its timer keeps it alive
/// until then.
private final class RunningCommand {
    let line: String
    private var child: ChildProcess?
    private var timer: LoopTimer?
    private var outputs: [Int32: [UInt8]] = [1: [], 2: []]
    private var openPipes: Set<Int32> = [1, 2]
    private var exit: ChildExit?
    private var completion: ((Result<CommandResult, Gap>) -> Void)?
    private let onGone: () -> Void
    private static let outputLimitBytes = 1 << 20

    init(_ line: String, _ onGone: @escaping () -> Void, _ completion: @escaping (Result<CommandResult, Gap>) -> Void) {
        self.line = line
        self.onGone = onGone
        self.completion = completion
    }

    func start(_ loop: Loop, _ specification: ChildSpecification, within limit: Duration) throws(UVError) {
        let child = try ChildProcess(loop, specification) { [weak self] exit in
            self?.exit = exit
            self?.onGone()
            self?.finishIfDone()
        }
        self.child = child
        for (number, pipe) in child.pipes {
            pipe.start { [weak self] event in
                switch event {
                case .received(let bytes): self?.take(bytes, from: number)
                case .closed: self?.closed(number)
                default: break
                }
            }
        }
        timer = loop.after(limit) {
            self.giveUp(Gap(.timedOut, self.line, "gave no answer in \(limit.inSeconds.formatted) s"))
        }
    }

    private func take(_ bytes: [UInt8], from number: Int32) {
        outputs[number]? += bytes
        let limit = Self.outputLimitBytes
        if outputs[number]?.count ?? 0 > limit {
            giveUp(Gap(.unreadable, line, "printed more than \(limit) bytes"))
        }
    }

    private func closed(_ number: Int32) {
        openPipes.remove(number)
        finishIfDone()
    }

    /// Kills the tool and reports the failure at once. The kill may take long if the tool hangs in a driver.
    private func giveUp(_ gap: Gap) {
        try? child?.kill(SIGKILL, wholeGroup: true)
        answer(.failure(gap))
        finishIfDone()
    }

    private func finishIfDone() {
        guard let exit else { return }
        if openPipes.isEmpty {
            let bytes = (outputs[1] ?? []) + (outputs[2] ?? [])
            answer(.success(CommandResult(exit: exit, text: String(decoding: bytes, as: UTF8.self))))
        }
        if completion == nil { timer = nil }
    }

    private func answer(_ result: Result<CommandResult, Gap>) {
        guard let completion else { return }
        self.completion = nil
        timer?.cancel()
        completion(result)
    }
}

extension Double {
    /// Seconds for people, such as `2` or `0.5`.
    fileprivate var formatted: String {
        self == rounded() ? String(Int(self)) : String(self)
    }
}

typealias Parser<Value> = (String) throws(ParseError) -> Value

extension Result<String, Gap> {
    /// The fact in the output of a tool. `subject` names the call in messages.
    func parsed<Value>(_ subject: String, _ parse: Parser<Value>) -> Fact<Value> {
        switch self {
        case .success(let text): Fact(subject, text, parse)
        case .failure(let gap): .unknown(gap)
        }
    }
}
