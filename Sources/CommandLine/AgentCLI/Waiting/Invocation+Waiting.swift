// The loop of all waiting commands. It polls the agent's status, passes it to the follower, and shows what is pending.
// A terminal shows a live view. Other output gets new lines every second.

import Base
import ControlAPI
import Node
import YAML

extension OptionSpec {
    static let wait = OptionSpec("wait", "wait until it is done (this is the default)")
    static let noWait = OptionSpec("no-wait", "return when the cluster has accepted the order")
    static let waitLimit = OptionSpec(
        "timeout", value: "DURATION",
        "how long to wait, such as 90s or 2h (default: 1h); then exit code 8")

    /// The options of all orders that wait.
    static let waiting: [OptionSpec] = [.wait, .noWait, .waitLimit]
}

extension Invocation {
    /// Sends an order and waits until its goal is reached, unless --no-wait is given.
    /// `goal` makes the goal from the answer and the first status after the order.
    func order(
        _ path: String, _ body: OrderBody,
        until goal: (_ answer: OrderAnswer, _ status: ClusterStatus) -> any Goal
    ) throws -> ExitCode {
        let limit = try waitLimit()
        let answer: OrderAnswer = try control.post(path, body)
        if arguments.has(.noWait) { return show(answer) { _ in answer.text + "\n" } }
        prose?.out(answer.text)
        let goal = goal(answer, try statusAfterOrder())
        return try wait(for: goal, within: limit, settling: .seconds(1), answer: answer)
    }

    /// A confirmed status, as the agent may not have applied the order yet.
    private func statusAfterOrder() throws -> ClusterStatus {
        do {
            return try control.confirmed("/v1/status")
        } catch let error as CommandFailure where error.request == .refused {
            // The leader may be gone. If no other is elected, the wait reports it.
            return try control.status()
        }
    }

    /// Waits for a goal; `Follower` explains the durations. With --json, the answer to the order is printed with the
    /// result. This throws if the agent does not answer for a while.
    func wait(
        for goal: any Goal, within limit: Duration, settling: Duration = .zero,
        stallTimeout: Duration = Follower.stallTimeout, answer: OrderAnswer? = nil
    ) throws -> ExitCode {
        var status: ClusterStatus?
        var lastHeard = currentInstant()
        let ending = try follow(within: limit, settling: settling, stallTimeout: stallTimeout) {
            do {
                let seen = try control.status()
                status = seen
                lastHeard = currentInstant()
                return seen.missingLeader.map { GoalState(pending: [$0]) }
                    ?? goal.progress(at: seen)
            } catch let error as CommandFailure {
                // A restarted agent answers again within seconds.
                guard error.mayPass, currentInstant() - lastHeard < Follower.stallTimeout else {
                    throw error
                }
                return GoalState(pending: [Pending(subject: "the agent", state: "does not answer")])
            }
        }
        struct Outcome: Encodable {
            var done = true
            var why: String?
        }
        var outcome = Outcome()
        switch ending {
        case .reached(let text): if !text.isEmpty { prose?.out(text) }
        case .impossible(let text), .late(let text):
            console.complain(text)
            outcome = Outcome(done: false, why: text)
        }
        show(JSONValue(merging: answer, outcome, status.flatMap(goal.report))) { _ in "" }
        return ending.exitCode
    }

    /// Polls until the wait ends, and shows what is pending.
    func follow(
        within limit: Duration, settling: Duration = .zero,
        stallTimeout: Duration = Follower.stallTimeout, _ progress: () throws -> GoalState
    ) throws -> Ending {
        var follower = Follower(
            at: currentInstant(), limit: limit, settling: settling, stallTimeout: stallTimeout)
        let view = LiveView(console)
        let isShown = !isJSON
        var printDue = currentInstant()
        var shown: [String] = []
        while true {
            follower.sees(try progress(), at: currentInstant(), wall: currentWallTime())
            if isShown, console.isTerminal {
                let lines = follower.lines(at: currentWallTime())
                if lines != shown { view.draw(lines.text) }
                shown = lines
            } else if isShown, printDue <= currentInstant() {
                printDue = currentInstant() + .seconds(1)
                for line in follower.lines(at: currentWallTime()) { console.out(line) }
            }
            if let ending = follower.ending(at: currentInstant()) { return ending }
            view.pause(.milliseconds(250))
        }
    }
}
