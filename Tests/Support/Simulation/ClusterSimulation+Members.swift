// Changes of the cluster's nodes while faults occur. Operators add, remove and replace nodes and move votes and
// leadership. At the end, all original nodes belong to the cluster again.

import Base
import ClusterState
import Consensus
import Node
import WireProtocol

extension ClusterSimulation {
    /// The machine with the most applied entries. After the loss of disks, a node that was removed earlier does not
    /// count: its log may be longer than that of the new cluster.
    var newestMachine: NodeMachine? {
        // Compares indices, because copying a machine is expensive.
        let running = (diskLossWatch?.members ?? Array(machines.indices)).filter {
            hosts[$0].isAgentUp
        }
        let applied = running.map { machines[$0]?.appliedIndex ?? .zero }
        return zip(running, applied).max { $0.1 < $1.1 }.flatMap { machines[$0.0] }
    }

    /// The nodes of the cluster, by index. Before a roster is committed, these are the original nodes.
    var memberIndices: [Int] {
        guard let roster = newestMachine?.state.roster, roster.isAgreed else {
            return Array(0..<configuration.nodeCount)
        }
        return roster.nodes.compactMap { indexOfNode[$0.node] }.sorted()
    }

    // MARK: - Faults

    mutating func injectIntoMembers(_ fault: Fault, _ index: Int) {
        // The effect of a late order may come after the last fault. It would then look like a fault itself.
        guard now < faultsBegin + configuration.faultPeriod / 2 else { return }
        var generator = fault.generator
        switch fault.kind {
        case .nodeLeaves:
            askMembers(.remove(nodes[index].node, isForced: generator.chance(0.5)), &generator)
        case .nodeJoins:
            let nonMembers = Set(hosts.indices).subtracting(memberIndices).sorted()
            guard let index = nonMembers.randomElement(using: &generator) else { return }
            addNode(index)
        case .nodeReplaced:
            askMembers(.remove(nodes[index].node, isForced: true), &generator)
            repair(after: fault.lasts) { if $0.faultsOn { $0.replaceNode(index) } }
        default:
            let node = nodes[index].node
            let orders: [MembersOrder] = [.lead(node), .lead(node), .promote(node), .demote(node)]
            askMembers(generator.pick(orders), &generator)
        }
    }

    /// Sends the order to any running agent. No voter is removed while the disk of another voter is being replaced.
    /// Protocols/consensus.md explains the reason.
    private mutating func askMembers(_ order: MembersOrder, _ generator: inout SeededGenerator) {
        switch order {
        case .remove, .demote: if !isEveryDiskTrusted { return }
        default: break
        }
        let running = hosts.indices.filter { hosts[$0].isAgentUp }
        guard let asked = running.randomElement(using: &generator) else { return }
        ask(asked, .members(order))
    }

    /// Starts the agent of a node outside the cluster, if it does not run. Then an operator adds the node.
    mutating func addNode(_ index: Int) {
        if !hosts[index].isInService {
            hosts[index].isInService = true
            hosts[index].joins = true
            hosts[index].listed = memberIndices.map { nodes[$0] } + [nodes[index]]
            startAgent(index)
        }
        askAnyMember(.members(.add(nodes[index])))
    }

    /// A new server replaces a removed node. While the old node may still vote, its disk must not be lost, so the
    /// replacement waits.
    mutating func replaceNode(_ index: Int) {
        let node = nodes[index].node
        let takesPart = machines.compactMap { $0 }.contains { machine in
            machine.consensus.participants.contains(node) || machine.consensus.agreedParticipants.contains(node)
        }
        guard !memberIndices.contains(index), !takesPart else { return }
        note("\(node) is replaced")
        crashHost(index)
        loseDisk(index)
        hosts[index].isDiskDamaged = false
        hosts[index].isDiskFull = false
        hosts[index].ended = []
        hosts[index].isHostUp = true
        hosts[index].isInService = false
        addNode(index)
    }

    /// Operators add all original nodes again.
    mutating func restoreMembers() {
        let members = memberIndices
        for index in 0..<configuration.nodeCount where !members.contains(index) { addNode(index) }
    }

    /// Whether the cluster has all its original nodes and no change of nodes, voters or disks is in progress.
    var isRosterSettled: Bool {
        guard let machine = newestMachine, machine.state.roster.isAgreed else { return true }
        let roster = machine.state.roster
        let participants = machine.consensus.participants
        return (0..<configuration.nodeCount).allSatisfy { roster.contains(nodes[$0].node) }
            && Set(participants.all) == Set(roster.nodes.map(\.node))
            && participants == machine.consensus.agreedParticipants
            && machine.consensus.onProbation.isEmpty
            && participants.voters.count == min(NodeConfiguration.voterLimit, roster.entries.count(where: \.mayVote))
    }

    // MARK: - Streams

    /// The node uses another contact list from now on.
    mutating func connect(_ index: Int, to contacts: [ConfiguredNode], accepting departed: [ConfiguredNode]) {
        let dialled = Set(contacts.compactMap { indexOfNode[$0.node] })
        hosts[index].dialled = dialled
        let revoked = machines[index]?.credentials.filter(\.value.isRevoked) ?? [:]
        hosts[index].admitted = dialled.union(departed.compactMap { indexOfNode[$0.node] })
            .subtracting(revoked.keys.compactMap { indexOfNode[$0] })
        for other in nodes.indices where other != index {
            let pair = SimulatedNetwork.Pair(index, other)
            if network[pair].isOpen, !hosts[index].admitted.contains(other) {
                network[pair].isOpen = false
                later(.streamLost(nodes[other].node), index)
                later(.streamLost(nodes[index].node), other)
                scheduleDial(pair)
            } else if !network[pair].isOpen, dialled.contains(other) {
                scheduleDial(pair)
            }
        }
    }

    /// Whether at least one of the two nodes connects to the other.
    func isDialled(_ pair: SimulatedNetwork.Pair) -> Bool {
        hosts[pair.low].isAgentUp && hosts[pair.low].dialled.contains(pair.high)
            || hosts[pair.high].isAgentUp && hosts[pair.high].dialled.contains(pair.low)
    }

    /// Whether both nodes accept connections from each other.
    func isAdmitted(_ pair: SimulatedNetwork.Pair) -> Bool {
        hosts[pair.low].admitted.contains(pair.high) && hosts[pair.high].admitted.contains(pair.low)
    }
}
