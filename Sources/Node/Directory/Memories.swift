// The memory of a node is what its disk says about the cluster. Nodes compare their memories while they look for a
// leader (Consensus/Memory.swift). If the cluster that continues is not the one that a node remembers, the node sets
// its memory aside and starts without one.

import Base
import ClusterState
import Consensus
import WireProtocol

extension Directory {
    /// Sends this node's memory to the others if it or the leader has changed, and ranks it among theirs.
    mutating func compareMemories() {
        let memory = view.memory
        let isRepeated = memory.leader == nil && memoryDue <= now
        if isRepeated || memory.differs(from: sentMemory) {
            sentMemory = memory
            memoryDue = now + configuration.reportInterval
            send(.memory(memory), to: otherNames)
        }
        rank(memory)
        giveWay()
    }

    mutating func rank(_ memory: Memory) {
        guard memory.leader == nil || memory.cluster == nil else {
            memories.settle()
            memoryRank = .undecided
            return
        }
        memoryRank = memories.rank(
            memory, of: local, among: view.participants, others: otherNames, at: now)
    }

    /// A node without a leader repeats its message. Nodes that have a leader answer it.
    mutating func heard(_ memory: Memory, from node: NodeID) {
        memories.heard(memory, from: node)
        if memory.leader == nil, view.leader != nil { tellMemory(to: node) }
    }

    mutating func tellMemory(to node: NodeID) {
        send(.memory(sentMemory ?? view.memory), to: [node])
    }

    /// The nodes that have not sent their memory.
    var unasked: [NodeID] { memories.silent(of: otherNames) }

    var hasAskedAll: Bool { memories.isComplete(of: otherNames) }

    /// The warning that Raft continues with the memory of this node, although most voters remember less.
    func continuationText(without forgetful: [NodeID]) -> String {
        let silent = unasked
        let lost = forgetful.filter { !silent.contains($0) }
        let reasons = [
            lost.isEmpty ? nil : "\(lost.names) lost what they remembered of the cluster",
            silent.isEmpty ? nil : "\(silent.names) did not answer",
        ].compactMap { $0 }.joined(separator: ", and ")
        return "\(reasons): this node remembers the most, and the cluster continues with its log"
    }

    /// Gives up this node's memory if a different cluster continues.
    private mutating func giveWay() {
        // Both sides compare the memories that they sent to each other. Otherwise each could consider its own cluster
        // the larger one.
        guard let (node, patience) = sentMemory.flatMap({ rival(of: $0) }) else {
            supersededSince = nil
            return
        }
        let since = supersededSince ?? now
        supersededSince = since
        guard now - since >= patience else { return }
        supersededBy = node
    }

    /// The node of another cluster to which this node must give way first. A removed node does not count.
    private func rival(of own: Memory) -> (node: NodeID, patience: Duration)? {
        guard let cluster = own.cluster, memories.knowsAnother(than: cluster) else { return nil }
        let waits = memories.reported.compactMap { node, memory in
            memories.isAlone(memory, against: own)
                ? nil : own.patience(beside: memory).map { (node: node, patience: $0) }
        }.filter { nodes.contacts.contains($0.node) }
        return waits.min { ($0.patience, $0.node) < ($1.patience, $1.node) }
    }

    var memoryDeadline: Instant? {
        guard let supersededSince else { return nil }
        return [MemorySurvey.patience, MemorySurvey.longPatience].map { supersededSince + $0 }
            .first { $0 > now }
    }
}

extension Memory {
    /// Whether the other nodes need this memory. The length of the log matters only while there is no leader.
    fileprivate func differs(from reported: Memory?) -> Bool {
        guard let reported else { return true }
        return leader == nil
            ? self != reported
            : (cluster, leader, disk, voterCount)
                != (reported.cluster, reported.leader, reported.disk, reported.voterCount)
    }
}
