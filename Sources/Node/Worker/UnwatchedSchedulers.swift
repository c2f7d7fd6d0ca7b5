// The agent finds schedulers by their process titles among the children of the launched command. It finds none if
// the engine's Python does not set titles, or if a daemon starts the processes elsewhere. The engine may still
// serve, so this is not a failure. But the loss of such a scheduler is noticed only when a request hangs, and
// operators must know that.

import Base
import ClusterState
import Supervision
import WireProtocol

/// The shards that serve although the agent has not found all their schedulers.
struct UnwatchedSchedulers: Sendable {
    /// How long schedulers may be missing before a note appears. The agent searches for them only every few seconds.
    private static let noteDelay = Duration.seconds(10)

    private var unwatchedSince: [ShardID: Instant] = [:]

    mutating func update(_ machines: [ShardID: ShardMachine], seeing view: NodeView) {
        var current: [ShardID: Instant] = [:]
        for (shard, machine) in machines where lacksSchedulers(machine) && serves(shard, seeing: view) {
            current[shard] = unwatchedSince[shard] ?? view.now
        }
        unwatchedSince = current
    }

    private func lacksSchedulers(_ machine: ShardMachine) -> Bool {
        guard machine.isRunning, let seen = machine.schedulers else { return false }
        return seen.ended.isEmpty && seen.running < seen.expected
    }

    private func serves(_ shard: ShardID, seeing view: NodeView) -> Bool {
        guard view.leaderView[shard.group]?.condition == .ready else { return false }
        guard let instance = view.agreed.state.instance(shard.id) else { return false }
        return instance.isCurrent && instance.hasLoaded
    }

    func notes(about machines: [ShardID: ShardMachine], at now: Instant) -> [NodeNote] {
        unwatchedSince.keys.sorted().compactMap { shard in
            guard let since = unwatchedSince[shard], since + Self.noteDelay <= now else { return nil }
            guard let seen = machines[shard]?.schedulers else { return nil }
            return .unwatchedSchedulers(shard.group, seen: seen.running, expected: seen.expected)
        }
    }
}
