// One ssh connection to each node for the whole of `weights`. All nodes work at the same time, and each fails alone.

import Base
import EventLoop
import Host
import Shell

final class WeightsSession {
    enum Answer: Equatable {
        case done(String)
        /// The node works, but another node has failed it.
        case broken(String)
    }

    /// A job reports twice a second, and no other call takes as long as this.
    private static let silenceLimit: Duration = .seconds(30)

    let node: RemoteNode
    private let dialogue: NodeDialogue
    /// Nil while a call runs.
    private(set) var answer: Answer? = .done("")
    /// Why the node takes no further part.
    private(set) var failure: String?
    private(set) var progress: (bytes: Int, steps: Int) = (0, 0)
    /// When the running call has last done any work.
    private(set) var workedAt: Instant = currentInstant()
    private var heardAt: Instant = currentInstant()

    init(_ node: RemoteNode, name: String, directory: String) throws {
        self.node = node
        dialogue = try NodeDialogue(with: node, script: PackageResources.weights_sh)
        tell(shellLine(["session", name, directory]))
    }

    var name: String { node.name }
    var isBusy: Bool { answer == nil && failure == nil }
    var isBroken: Bool { if case .broken = answer { true } else { false } }
    var hasEnded: Bool { dialogue.hasEnded }

    /// Sends a line that gets no answer.
    func tell(_ line: String) {
        if failure == nil { dialogue.send((line + "\n").utf8) }
    }

    func call(_ words: String...) { begin(shellLine(words)) }
    func call(_ words: [String]) { begin(shellLine(words)) }
    func start(_ job: WeightsJob) { begin("job\n" + job.json.compact) }
    func stopJob() { tell(":") }

    private func begin(_ text: String) {
        tell(text)
        (answer, progress, workedAt, heardAt) = (nil, (0, 0), currentInstant(), currentInstant())
    }

    /// Also ends the session on the node, and with it the access of other nodes.
    func fail(_ reason: String) {
        guard failure == nil else { return }
        failure = reason.hasPrefix(name) ? reason : "\(name): \(reason)"
        end()
    }

    func end() { dialogue.closeInput() }

    /// The result of the last call, as `read` accepts it. A node that gives another one has failed.
    func result<Value>(_ read: (String) throws -> Value) -> Value? {
        guard failure == nil, case .done(let text) = answer else { return nil }
        do {
            return try read(text)
        } catch {
            fail("\(error)")
            return nil
        }
    }

    fileprivate func listen() {
        do {
            while failure == nil, let line: ArraySlice<UInt8> = try dialogue.nextLine(limitBytes: 64 << 20) {
                heardAt = currentInstant()
                take(String(decoding: line, as: UTF8.self))
            }
        } catch {
            let isOld: Bool = "\(error)".contains("weights-job")
            fail(isOld ? "its glm-agent is older than this one; run `glm-agent upgrade` first" : "\(error)")
        }
        if isBusy, currentInstant() - heardAt > Self.silenceLimit { fail("it has stopped answering") }
    }

    private func take(_ line: String) {
        let word: Substring = line.prefix { $0 != " " }
        let rest: String = String(line.dropFirst(word.count + 1))
        switch word {
        case "done": answer = .done(rest)
        case "broken": answer = .broken(rest.printable.shortened(to: 300))
        case "progress":
            let numbers: [Int] = rest.split(separator: " ").compactMap { Int($0) }.map { min(max($0, 0), 1 << 50) }
            guard numbers.count == 2, numbers[1] != progress.steps else { return }
            (progress, workedAt) = ((numbers[0], numbers[1]), currentInstant())
        case "failed": fail(rest.printable.shortened(to: 500))
        default: fail("\(CommandFailure(invalid: "line", line, of: name))")
        }
    }
}

/// The sessions of all nodes. The source is the first.
final class WeightsSessions {
    /// During a copy, a node ends its session this long after the last line from this machine.
    static let leaseTime: Duration = .seconds(60)

    /// The name of the directory in /run, of the markers, and of the key.
    let name: String = "glm-agent-weights-\(UInt32.random(in: 0...UInt32.max))"
    let all: [WeightsSession]
    private let loop: Loop
    private var heartbeatAt: Instant = currentInstant()

    init(source: RemoteNode, targets: [RemoteNode], directory: String) throws {
        all = try ([source] + targets).map { [name] in try WeightsSession($0, name: name, directory: directory) }
        loop = source.loop
    }

    var source: WeightsSession { all[0] }
    var directory: String { "/run/\(name)" }

    subscript(index: Int) -> WeightsSession { all[index] }

    /// Lets a moment pass.
    /// - Throws: ``CommandFailure`` if the source has failed, because no copy can be verified without it.
    func step() throws {
        _ = loop.run(within: .milliseconds(10)) { false }
        if currentInstant() - heartbeatAt > Self.leaseTime / 12 {
            heartbeatAt = currentInstant()
            for session in all { session.tell("") }
        }
        for session in all { session.listen() }
        try checkSource()
    }

    func checkSource() throws {
        guard let failure: String = source.failure else { return }
        throw CommandFailure(
            failure, whatToDo: "Mend that, and run the command again. It continues where it has stopped.")
    }

    /// Waits for the calls of these nodes. One that does no work for three minutes has failed.
    func wait(for indices: some Sequence<Int>, meanwhile: () -> Void = {}) throws {
        while indices.contains(where: { all[$0].isBusy }) {
            try step()
            meanwhile()
            for session in indices.map({ all[$0] })
            where session.isBusy && currentInstant() - session.workedAt > RemoteNode.answerLimit {
                session.fail("the storage of its weights does not answer")
            }
        }
        try checkSource()
    }

    /// Gives the nodes time to take the key back.
    func end() {
        for session in all { session.end() }
        _ = loop.run(within: .seconds(10)) { all.allSatisfy { $0.hasEnded || $0.failure != nil } }
        _ = loop.run(within: .seconds(2)) { all.allSatisfy(\.hasEnded) }
    }
}
