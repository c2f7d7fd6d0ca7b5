// One shard under test. The test sets the time and the inputs, and reads the resulting actions.

import Base
import Supervision

struct ShardDriver {
    static let policy = SupervisionPolicy()
    static let wallStart: Int64 = 1_795_547_128_120

    var machine: ShardMachine
    private(set) var now = Instant.zero
    /// The actions after the last input.
    private(set) var actions: [ShardAction] = []

    init(rank: Int = 0, policy: SupervisionPolicy = policy) {
        let shard = ShardID(group: GroupName("prefill-0"), generation: Generation(1), rank: NodeRank(rank))
        machine = ShardMachine(shard: shard, policy: policy, wall: WallTime(millisecondsSinceEpoch: Self.wallStart))
    }

    var report: ShardReport { machine.report }
    var state: ShardState { machine.report.state }

    /// The actions, without the notice that the report changed.
    var wanted: [ShardAction] { actions.filter { $0 != .changed } }

    mutating func take(_ inputs: ShardInput...) {
        for input in inputs {
            actions = []
            let wall = Self.wallStart + now.nanoseconds / 1_000_000
            machine.step(input, at: now, wall: WallTime(millisecondsSinceEpoch: wall), into: &actions)
        }
    }

    /// Advances the time and then sends a tick.
    mutating func wait(_ duration: Duration) {
        now = now + duration
        take(.tick)
    }

    /// The agent is suspended for a time.
    mutating func sleep(_ duration: Duration) {
        now = now + duration
        machine.wasSuspended(for: duration)
    }

    /// Advances to the machine's next deadline. Returns false if there is none.
    mutating func waitForDeadline() -> Bool {
        guard let deadline = machine.nextDeadline else { return false }
        now = max(now, deadline)
        take(.tick)
        return true
    }

    /// Answers every probe in the same way for a time, and returns the states in between.
    mutating func answer(_ result: ProbeResult, for duration: Duration) -> [ShardState] {
        let end = now + duration
        var states = [state]
        while let deadline = machine.nextDeadline, deadline <= end {
            now = max(now, deadline)
            take(.tick)
            if wanted.contains(where: { if case .probe = $0 { true } else { false } }) {
                take(.probed(result))
            }
            if states.last != state { states.append(state) }
        }
        now = end
        return states
    }

    static func loading(rank: Int = 0, policy: SupervisionPolicy = policy) -> ShardDriver {
        var driver = ShardDriver(rank: rank, policy: policy)
        driver.take(.begin, .prepared(obstacle: nil), .started(processID: 4711))
        return driver
    }

    static func ready(_ policy: SupervisionPolicy = policy) -> ShardDriver {
        var driver = loading(policy: policy)
        driver.take(.tick, .probed(.answers))
        return driver
    }
}
