// Counts the states that the simulations reached, because a fault without any effect proves nothing. The report lists
// all possible states, so it shows which ones were never reached.

import Base
import ClusterState
import Consensus
import Membership
import Node
import Planning
import Supervision

/// How often each state was seen. The states are sampled several times per simulated second.
public struct Coverage: Sendable {
    private var counts: [String: Int] = [:]

    public init() {}

    /// All states that a simulation should reach, in order.
    public static let states: [String] = {
        var states = Role.allCases.flatMap { role in
            GroupCondition.allCases.map { "group \(role.rawValue) \($0.rawValue)" }
                + EndCause.Kind.allCases.filter { Self.canEnd(role, by: $0) }.map {
                    "ended \(role.rawValue) \($0.rawValue)"
                }
        }
        for role in Role.allCases where role.isEngine {
            states += ShardState.allCases.map { "shard \(role.rawValue) \($0.rawValue)" }
        }
        states += [RaftRole.follower, .preCandidate, .candidate, .leader].map {
            "node \($0.rawValue)"
        }
        states += [MemberState.alive, .suspect, .dead, .left].map { "member \($0.rawValue)" }
        // In a simulation, operators never recover a cluster or use the control API. Nodes have no keys and never lie.
        let unreached: [ClusterEvent.Kind] = [
            .recovered, .ordered, .invited, .uninvited, .identified, .revoked,
        ]
        states += ClusterEvent.Kind.allCases.filter { !unreached.contains($0) }.map {
            "event \($0.rawValue)"
        }
        return states + ["node with a snapshot", "node without a quorum", "node on probation"]
            + ["cordoned", "draining", "drained"].map { "member \($0)" }
    }()

    /// Only a group that uses the transfer store can end because the store's owner ended.
    private static func canEnd(_ role: Role, by kind: EndCause.Kind) -> Bool {
        kind != .dependency || role == .prefill || role == .decode
    }

    mutating func add(_ state: String) { counts[state, default: 0] += 1 }

    public mutating func merge(_ other: Coverage) {
        counts.merge(other.counts) { $0 + $1 }
    }

    public func count(of state: String) -> Int { counts[state] ?? 0 }

    public var missing: [String] { Self.states.filter { counts[$0] == nil } }
}

extension ClusterSimulation {
    static let sampleInterval = Duration.milliseconds(100)

    /// Counts the current states of all nodes and the states that their leader reports.
    mutating func sample() {
        after(Self.sampleInterval) { $0.sample() }
        for index in machines.indices {
            guard let machine = machines[index] else { continue }
            coverage.add("node \(machine.consensus.role.rawValue)")
            if !machine.consensus.hasQuorum { coverage.add("node without a quorum") }
            for member in machine.membership.members {
                coverage.add("member \(member.state.rawValue)")
            }
            if machine.consensus.onProbation.contains(nodes[index].node) {
                coverage.add("node on probation")
            }
            if machine.consensus.snapshotIndex > .zero { coverage.add("node with a snapshot") }
            if machine.consensus.role == .leader { sampleGroups(machine, index) }
        }
    }

    private mutating func sampleGroups(_ machine: NodeMachine, _ index: Int) {
        let status = machine.status(at: now, wall: wall(of: index))
        for router in status.routers { coverage.add("group router \(router.state)") }
        for group in status.groups {
            coverage.add("group \(group.role) \(group.state)")
            for rank in group.ranks { coverage.add("shard \(group.role) \(rank.state)") }
        }
        for word in status.members.compactMap(\.cordon) { coverage.add("member \(word)") }
        for instance in machine.state.instances {
            if let reason = instance.endReason {
                coverage.add("ended \(instance.role.rawValue) \(reason.kind.rawValue)")
            }
        }
        for kind in Set(machine.state.events.map(\.kind)) {
            coverage.add("event \(kind.rawValue)")
        }
    }
}
