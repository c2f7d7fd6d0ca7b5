// Runs npu-smi, one call at a time. Its manual forbids concurrent use. So calls wait in a queue, and a lock excludes
// the other processes of this host. Answers are cached for callers that accept older ones.
//
// A call that hangs in the driver cannot be killed. As long as its process exists, no other call starts, and callers
// get an error at once.

import Ascend
import Base
import EventLoop
import Glibc

/// Runs npu-smi. An agent has one of these.
public final class NPUTool {
    private let runner: CommandRunner
    private let limit: Duration
    private var waiting: [Question] = []
    /// The number of the call whose process exists; nil if there is none.
    private var asked: Int?
    private var calls = 0
    /// The call that hangs in the driver; nil if none does.
    private var hanging: String?
    private var answers: [[String]: (text: String, at: Instant)] = [:]
    /// Since when another process of this host has held the lock; nil if none does.
    private var othersSince: Instant?
    private var timer: LoopTimer?
    private var graceTimer: LoopTimer?

    private struct Question {
        let arguments: [String]
        /// When an optional question is dropped; nil for a required one.
        var deadline: Instant?
        var completions: [(Result<String, Gap>) -> Void]

        var line: String { "npu-smi " + arguments.joined(separator: " ") }

        func answer(_ result: Result<String, Gap>) {
            for completion in completions { completion(result) }
        }
    }

    /// `limit` is the timeout of one call.
    init(_ runner: CommandRunner, limit: Duration = .seconds(20)) {
        self.runner = runner
        self.limit = limit
    }

    /// Runs npu-smi, or returns a cached answer.
    /// - Parameters:
    ///   - arguments: the arguments after `npu-smi`.
    ///   - maxAge: the largest age of a cached answer; zero always runs the tool.
    ///   - patience: nil for a required question. Otherwise the question waits until no required one is left, and is
    ///     dropped after this time.
    ///   - completion: called with the output, which may be an error message, after this call has returned.
    func ask(
        _ arguments: [String], maxAge: Duration = .zero, patience: Duration? = nil,
        completion: @escaping (Result<String, Gap>) -> Void
    ) {
        let now = runner.loop.now
        if let answer = answers[arguments], now - answer.at <= maxAge {
            runner.loop.soon { completion(.success(answer.text)) }
        } else if let same = waiting.firstIndex(where: { $0.arguments == arguments }) {
            waiting[same].completions.append(completion)
            if patience == nil { waiting[same].deadline = nil }
        } else {
            waiting.append(
                Question(
                    arguments: arguments, deadline: patience.map { now + $0 },
                    completions: [completion]))
            runner.loop.soon { [weak self] in self?.startNext() }
        }
    }

    /// The lock file of this host.
    static let lockPath = "/run/lock/glm-agent.npu-smi"

    private static let places = ["/usr/local/bin/npu-smi", "/usr/local/sbin/npu-smi"]

    /// Whether npu-smi is installed. Does not run it.
    public static func isInstalled(on root: HostRoot) -> Bool {
        let path = getenv("PATH").map { String(cString: $0) } ?? ""
        return CommandRunner.find("npu-smi", on: root, path: path, orAt: places) != nil
    }

    private func startNext() {
        guard asked == nil, !waiting.isEmpty else { return }
        giveUpLate()
        guard !waiting.isEmpty else { return }
        if let hanging {
            return failAll(
                .timedOut, "\"\(hanging)\" hangs in the driver and cannot be stopped; see dmesg")
        }
        guard let executable = runner.find("npu-smi", orAt: Self.places) else {
            return failAll(.notInstalled, "not on PATH, and not in the directory of the driver")
        }
        switch HostLock.attempt(runner.root.path(Self.lockPath)) {
        case .taken(let lock): start(executable, lock)
        case .impossible: start(executable, nil)
        case .busy: waitForOthers()
        }
    }

    private func start(_ executable: String, _ lock: HostLock?) {
        othersSince = nil
        let question = waiting.remove(at: waiting.firstIndex { $0.deadline == nil } ?? 0)
        calls += 1
        asked = calls
        // The child inherits the lock when it starts. Until then this process must hold it.
        withExtendedLifetime(lock) {
            runner.run(
                executable, question.arguments, within: limit,
                keeping: lock.map { [$0.descriptor] } ?? [],
                onGone: { [weak self] in self?.isGone() },
                completion: { [weak self, calls] in self?.answered(question, call: calls, $0) })
        }
    }

    private func answered(_ question: Question, call: Int, _ result: Result<CommandResult, Gap>) {
        if case .success(let result) = result {
            answers[question.arguments] = (text: result.text, at: runner.loop.now)
        } else if asked == call {
            giveItTimeToEnd(question.line)
        }
        var told = [question]
        // If one call hangs, the next would hang too. So all waiting questions fail at once.
        if case .failure(let gap) = result, gap.kind == .timedOut { told += takeAll() }
        for question in told { question.answer(result.map(\.text)) }
    }

    private func giveUpLate() {
        let now = runner.loop.now
        let isLate = { (question: Question) in question.deadline.map { $0 <= now } ?? false }
        let late = waiting.filter(isLate)
        waiting.removeAll(where: isLate)
        for question in late {
            question.answer(.failure(Gap(.timedOut, question.line, "earlier calls took too long")))
        }
    }

    private func waitForOthers() {
        let now = runner.loop.now
        let since = othersSince ?? now
        othersSince = since
        guard now - since < limit else {
            othersSince = nil
            return failAll(.timedOut, "another process is running it, and does not end")
        }
        timer = runner.loop.after(.milliseconds(50)) { [weak self] in self?.startNext() }
    }

    /// A killed process may take a moment to end. If it hangs in the driver, it never ends.
    private func giveItTimeToEnd(_ line: String) {
        graceTimer = runner.loop.after(.seconds(1)) { [weak self] in
            guard let self, self.asked != nil else { return }
            self.hanging = line
            self.asked = nil
            self.startNext()
        }
    }

    private func isGone() {
        graceTimer?.cancel()
        hanging = nil
        asked = nil
        runner.loop.soon { [weak self] in self?.startNext() }
    }

    private func takeAll() -> [Question] {
        defer { waiting = [] }
        return waiting
    }

    private func failAll(_ kind: Gap.Kind, _ detail: String) {
        for question in takeAll() { question.answer(.failure(Gap(kind, "npu-smi", detail))) }
    }
}

@available(*, unavailable) extension NPUTool: Sendable {}
