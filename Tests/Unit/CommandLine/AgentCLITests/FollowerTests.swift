// Tests when a wait ends, and with which result.

import Base
import Testing

@testable import AgentCLI
@testable import Shell

@Suite struct FollowerTests {
    private static let start = Instant(nanoseconds: 0)
    private static let noon = WallTime(millisecondsSinceEpoch: 1_795_547_100_000)

    /// Gives the follower one poll result per second.
    private func follow(
        _ looks: [GoalState], limit: Duration = .seconds(60), settling: Duration = .zero
    ) -> (ending: Ending?, seconds: Int) {
        var follower = Follower(at: Self.start, limit: limit, settling: settling)
        for (second, look) in looks.enumerated() {
            let now = Self.start + .seconds(second)
            let wall = WallTime(millisecondsSinceEpoch: Self.noon.millisecondsSinceEpoch + Int64(second) * 1000)
            follower.sees(look, at: now, wall: wall)
            if let ending = follower.ending(at: now) { return (ending, second) }
        }
        return (nil, looks.count)
    }

    private func loading(_ state: String, _ obstacle: Pending.Obstacle? = nil) -> GoalState {
        GoalState(pending: [Pending(subject: "decode-0", state: state, obstacle: obstacle)])
    }

    @Test func `the wait ends at the first poll without pending items`() {
        let result = follow([loading("loads"), GoalState(done: "done")])
        #expect(result.ending == .reached("done"))
        #expect(result.ending?.exitCode == .success)
    }

    @Test func `after an order the result must stay the same for a moment`() {
        let early = GoalState(done: "done")
        let result = follow([early, loading("stops"), early, early], settling: .seconds(1))
        #expect(result.ending == .reached("done") && result.seconds == 3)
    }

    @Test func `a lasting obstacle ends the wait at once`() {
        let result = follow([loading("was given up", .lasting("look"))])
        #expect(result.ending == .impossible("look") && result.seconds == 0)
        #expect(result.ending?.exitCode == .failure)
    }

    @Test func `a temporary obstacle ends the wait only after some seconds`() {
        let stuck = loading("its agent is gone", .passing("start it"))
        let back = [stuck, stuck, loading("loads")] + Array(repeating: stuck, count: 12)
        #expect(follow(back).ending == nil)
        let result = follow(Array(repeating: stuck, count: 30))
        #expect(result.ending == .impossible("start it") && result.seconds == 15)
        let other = Pending(subject: "prefill-0", state: "loads")
        let both = GoalState(pending: stuck.pending + [other])
        #expect(follow(Array(repeating: both, count: 30)).ending == nil, "the other one goes on")
    }

    @Test func `at the time limit the message lists the pending items`() {
        let result = follow(Array(repeating: loading("loads"), count: 9), limit: .seconds(5))
        guard case .late(let text) = result.ending else {
            Issue.record("\(String(describing: result.ending))")
            return
        }
        #expect(text.hasPrefix("not done within 5 s; still missing: decode-0: loads\n"))
        #expect(result.seconds == 5 && result.ending?.exitCode == .timedOut)
    }

    @Test func `the output shows since when each item is pending`() {
        var follower = Follower(at: Self.start, limit: .seconds(60))
        var look = loading("loads")
        look.pending[0].progress = "weights 40 %"
        look.pending.append(
            Pending(
                subject: "n4", state: "is gone", since: WallTime(millisecondsSinceEpoch: 1_795_547_100_000 - 300_000)))
        follower.sees(look, at: Self.start, wall: Self.noon)
        let later = WallTime(millisecondsSinceEpoch: 1_795_547_112_000)
        #expect(
            follower.lines(at: later) == [
                "  decode-0: loads (weights 40 %), for 12 s", "  n4: is gone, for 5 min",
            ])
    }
}
