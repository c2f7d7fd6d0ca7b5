// An agent skips a command that it cannot read, and its state is then wrong. So a leader must not propose such a
// command while an older agent is present. The simulator stops and upgrades an agent that applies such a command.

import Base
import ClusterState
import Consensus
import Membership
import Node
import WireProtocol

/// Checks the commands that agents of older versions must read.
struct VersionWatch {
    /// The log index of the first command of each kind that older agents may not know.
    private var firstOf: [Int: LogIndex] = [:]

    /// All simulated agents can read the kinds up to this number. The simulator pretends that a later version added
    /// the others: cordons, and deployments that an operator orders.
    static let alwaysKnown = 19

    /// Records each committed command once, in log order.
    mutating func agreed(_ entry: LogEntry) {
        guard let kind = entry.action?.number, kind > Self.alwaysKnown, firstOf[kind] == nil else {
            return
        }
        firstOf[kind] = entry.index
    }

    /// Whether an agent must have applied a command that it cannot read.
    func endsAgent(reading newest: Int, appliedUpTo applied: LogIndex) -> Bool {
        firstOf.contains { $0.key > newest && $0.value <= applied }
    }

    /// Checks a leader's proposal.
    /// - Returns: the message if an invariant is broken, else nil.
    func proposed(
        _ entry: LogEntry, by leader: NodeMachine, hosts: [SimulatedHost], index: [NodeID: Int]
    ) -> String? {
        guard hosts.contains(where: { $0.reads != Command.newest }),
            let kind = entry.action?.number
        else { return nil }
        let local = leader.configuration.local
        let unable = leader.members.map(\.node).first { node in
            let isThere = node == local || leader.membership.state(of: node)?.isGone == false
            guard isThere, let host = index[node].map({ hosts[$0] }) else { return false }
            return host.isAgentUp && host.reads < kind
        }
        return unable.map {
            "\(local) proposes a command of kind \(kind) while \($0), which is there, cannot read it"
        }
    }
}

extension ClusterSimulation {
    /// The newest kind of command that each pretended older version can read.
    static let olderReaders = [VersionWatch.alwaysKnown, 21]

    /// What an agent reports as its newest kind.
    func announced(by index: Int) -> Int {
        configuration.plantedBug == .claimsToRead ? Command.newest : hosts[index].reads
    }

    /// Replaces the node's agent by an older version.
    mutating func age(_ index: Int, _ fault: Fault) {
        // Nodes are never downgraded. In a cluster with one node, no other node would wait for the old agent.
        guard hosts[index].life == 1, nodes.count > 1 else { return }
        hosts[index].reads = Self.olderReaders[Int(fault.choice) % Self.olderReaders.count]
        note("\(nodes[index].node) reads commands up to kind \(hosts[index].reads)")
        crashAgent(index)
        startAgent(index)
    }

    /// An operator installs the newest version.
    mutating func renew(_ index: Int) {
        guard hosts[index].reads < Command.newest else { return }
        note("\(nodes[index].node) is upgraded")
        hosts[index].reads = Command.newest
        restartAgent(index)
    }

    /// Ends an agent that has met a command that it cannot read, before it does anything else. The operator learns from
    /// the log that the agent is too old.
    /// - Returns: whether the agent ended.
    mutating func endsAtUnknownCommand(_ index: Int) -> Bool {
        guard hosts[index].reads < Command.newest, let machine = machines[index],
            invariants.versions.endsAgent(
                reading: hosts[index].reads, appliedUpTo: machine.appliedIndex)
        else { return false }
        count("agents end at a command that they cannot read")
        renew(index)
        return true
    }
}
