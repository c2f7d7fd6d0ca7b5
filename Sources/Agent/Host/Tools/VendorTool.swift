// Runs npu-smi or hccn_tool, one call at a time. The manual of npu-smi forbids concurrent use, and a die answers a
// second hccn_tool with "busy". So calls wait in a queue, and a lock excludes the other agents of this host. Answers
// are cached for callers that accept older ones.
//
// A call that hangs in the driver cannot be killed. As long as its process exists, no other call starts, and callers
// get an error at once.

import Ascend
import Base
import EventLoop
import Glibc

/// What an inventory needs of a tool. The fuzzers answer without a process.
protocol ToolQuestions {
    func ask<Value>(
        _ arguments: [String], maxAge: Duration, queueTimeout: Duration?,
        parse: @escaping Parser<Value>, completion: @escaping (Fact<Value>) -> Void)
}

/// Runs one tool. An agent has one of these for npu-smi, and one for the hccn_tool of each die.
public final class VendorTool: ToolQuestions {
    public enum Program: String, Sendable {
        case npuSMI = "npu-smi"
        case hccnTool = "hccn_tool"

        /// Where the driver installs the tool.
        fileprivate var places: [String] {
            ["bin", "sbin", "Ascend/driver/tools"].map { "/usr/local/\($0)/\(rawValue)" }
        }

        /// Whether the tool is installed. Does not run it.
        public func isInstalled(on root: HostRoot) -> Bool {
            let path = getenv("PATH").map { String(cString: $0) } ?? ""
            return CommandRunner.find(rawValue, on: root, path: path, orAt: places) != nil
        }
    }

    /// An error may pass, so it is not kept as long as an answer.
    private static let errorAge: Duration = .seconds(300)

    private let program: Program
    private let lockName: String
    private let runner: CommandRunner
    private let limit: Duration
    private var waiting: [Question] = []
    /// The number of the call whose process exists; nil if there is none.
    private var asked: Int?
    private var calls = 0
    private var awaitsTurn: Bool = false
    /// The call that hangs in the driver; nil if none does.
    private var hanging: String?
    private var answers: [[String]: (text: String, at: Instant, isError: Bool)] = [:]
    /// The number of the last call with these arguments.
    private var lastCalls: [[String]: Int] = [:]
    /// Since when another process of this host has held the lock; nil if none does.
    private var othersSince: Instant?
    private var timer: LoopTimer?
    private var graceTimer: LoopTimer?
    /// Runs while the queue waits after the answer "busy".
    private var busyTimer: LoopTimer?

    private struct Question {
        let arguments: [String]
        /// When an optional question is dropped; nil for a required one.
        var deadline: Instant?
        let queueTimeout: Duration
        var completions: [(Result<String, Gap>) -> Void]
        var isRepeated = false

        func answer(_ result: Result<String, Gap>) {
            for completion in completions { completion(result) }
        }
    }

    /// `limit` is the timeout of one call.
    init(_ program: Program, _ runner: CommandRunner, limit: Duration, die: DieID? = nil) {
        self.program = program
        lockName = "glm-agent.\(program.rawValue)" + (die.map { ".\($0)" } ?? "")
        self.runner = runner
        self.limit = limit
    }

    /// Runs the tool, or returns a cached answer.
    /// - Parameters:
    ///   - arguments: the arguments after the name of the tool.
    ///   - maxAge: the largest age of a cached answer; zero always runs the tool.
    ///   - queueTimeout: nil for a required question. Another question waits until no required one is left, and is
    ///     dropped after this time. The question with the longest timeout comes first.
    ///   - completion: called with the output, which may be an error message, after this call has returned.
    func ask(
        _ arguments: [String], maxAge: Duration = .zero, queueTimeout: Duration? = nil,
        completion: @escaping (Result<String, Gap>) -> Void
    ) {
        let now = runner.loop.now
        if let answer = answers[arguments], now - answer.at <= (answer.isError ? min(maxAge, Self.errorAge) : maxAge) {
            runner.loop.soon { completion(.success(answer.text)) }
        } else if let same = waiting.firstIndex(where: { $0.arguments == arguments }) {
            waiting[same].completions.append(completion)
            if queueTimeout == nil { waiting[same].deadline = nil }
        } else {
            waiting.append(
                Question(
                    arguments: arguments, deadline: queueTimeout.map { now + $0 },
                    queueTimeout: queueTimeout ?? .zero,
                    completions: [completion]))
            awaitTurn()
        }
    }

    /// Runs the tool in the same way, and parses its output.
    func ask<Value>(
        _ arguments: [String], maxAge: Duration = .zero, queueTimeout: Duration? = nil,
        parse: @escaping Parser<Value>, completion: @escaping (Fact<Value>) -> Void
    ) {
        let line = line(arguments)
        ask(arguments, maxAge: maxAge, queueTimeout: queueTimeout) {
            completion($0.parsed(line, parse))
        }
    }

    /// The command line of a call, for messages.
    private func line(_ arguments: [String]) -> String {
        ([program.rawValue] + arguments).joined(separator: " ")
    }

    private func awaitTurn() {
        guard !awaitsTurn else { return }
        awaitsTurn = true
        runner.inTurn { [weak self] in
            self?.awaitsTurn = false
            self?.startNext()
        }
    }

    private func startNext() {
        guard asked == nil, busyTimer == nil, !waiting.isEmpty else { return }
        giveUpLate()
        guard !waiting.isEmpty else { return }
        if let hanging {
            return failAll(.timedOut, "\"\(hanging)\" hangs in the driver and cannot be stopped; see dmesg")
        }
        guard let executable = runner.find(program.rawValue, orAt: program.places) else {
            return failAll(.notInstalled, "not on PATH, and not in the directory of the driver")
        }
        switch HostLock.attempt(runner.root.path("/run/lock/\(lockName)")) {
        case .taken(let lock): start(executable, lock)
        case .impossible: start(executable, nil)
        case .busy: waitForOthers()
        }
    }

    /// Optional questions take turns. In a fixed order, a slow tool would always drop the same questions.
    private func place(of optional: Question) -> (Duration, Int) {
        (.zero - optional.queueTimeout, lastCalls[optional.arguments] ?? 0)
    }

    private func start(_ executable: String, _ lock: HostLock?) {
        othersSince = nil
        let optional = waiting.indices.min { place(of: waiting[$0]) < place(of: waiting[$1]) }
        let question = waiting.remove(at: waiting.firstIndex { $0.deadline == nil } ?? optional ?? 0)
        calls += 1
        asked = calls
        // Other nodes choose the addresses of pings, so the number of questions has no limit.
        if lastCalls.count >= 4096 { (answers, lastCalls) = ([:], [:]) }
        lastCalls[question.arguments] = calls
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
        // Answers are parsed on the thread of the loop. No real answer is this long.
        let result = result.flatMap { answer -> Result<CommandResult, Gap> in
            answer.text.utf8.count(where: { $0 == 10 || $0 == 13 }) <= 2048
                ? .success(answer)
                : .failure(Gap(.unreadable, line(question.arguments), "printed more than 2048 lines"))
        }
        if case .success(let result) = result {
            let complaint: ToolComplaint.Kind? = ToolComplaint(in: result.text)?.kind
            if complaint == .busy, !question.isRepeated { return askAgain(question) }
            if complaint != .busy, complaint != .notInitialized {
                answers[question.arguments] = (result.text, runner.loop.now, result.exit != .exited(code: 0))
            }
        } else if asked == call {
            giveItTimeToEnd(line(question.arguments))
        }
        var answered = [question]
        // If one call hangs, the next would hang too. So all waiting questions fail at once.
        if case .failure(let gap) = result, gap.kind == .timedOut { answered += takeAll() }
        for question in answered { question.answer(result.map(\.text)) }
    }

    /// Another program uses the tool, for example a monitor. Its ping needs more than a second.
    private func askAgain(_ question: Question) {
        waiting.insert(question, at: 0)
        waiting[0].isRepeated = true
        busyTimer = runner.loop.after(.milliseconds(1500)) { [weak self] in
            self?.busyTimer = nil
            self?.awaitTurn()
        }
    }

    private func giveUpLate() {
        let now = runner.loop.now
        let isLate = { (question: Question) in question.deadline.map { $0 <= now } ?? false }
        let late = waiting.filter(isLate)
        waiting.removeAll(where: isLate)
        for question in late {
            question.answer(.failure(Gap(.timedOut, line(question.arguments), "earlier calls took too long")))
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
        timer = runner.loop.after(.milliseconds(50)) { [weak self] in self?.awaitTurn() }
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
        awaitTurn()
    }

    private func takeAll() -> [Question] {
        defer { waiting = [] }
        return waiting
    }

    private func failAll(_ kind: Gap.Kind, _ detail: String) {
        for question in takeAll() { question.answer(.failure(Gap(kind, program.rawValue, detail))) }
    }
}
