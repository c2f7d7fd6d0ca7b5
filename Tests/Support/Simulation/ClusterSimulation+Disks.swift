// Lost, damaged and full disks. A lost disk is replaced by an empty one, while the node keeps its name. On a damaged
// disk, the agent does not start until an operator moves its directory away. On a full disk, the agent ends at its
// first write and is restarted again and again.

import Base
import ClusterState
import Consensus
import Node

extension ClusterSimulation {
    /// How often the system restarts an agent that cannot write.
    private static let startInterval = Duration.seconds(2)

    mutating func injectIntoDisk(_ fault: Fault, _ index: Int) {
        switch fault.kind {
        case .slowDisk: slowDisk(index, for: fault.lasts)
        case .diskLoss:
            guard mayForget(index) else { return }
            crashAgent(index)
            loseDisk(index)
            startAgent(index, after: fault.lasts / 4)
        case .bitFlip:
            guard mayForget(index) else { return }
            hosts[index].isDiskDamaged = true
            crashAgent(index)
            repair(after: fault.lasts) { $0.replaceDisk(index) }
        default:
            hosts[index].isDiskFull = true
            repair(after: fault.lasts) { $0.freeDisk(index) }
        }
    }

    mutating func slowDisk(_ index: Int, for lasts: Duration) {
        hosts[index].flushTime = SimulatedHost.slowFlush
        repair(after: lasts) { $0.hosts[index].flushTime = SimulatedHost.quickFlush }
    }

    /// Makes the writes up to the token durable after some time, and then confirms them.
    mutating func flush(upTo token: PersistToken, on index: Int) {
        let isTooEarly = configuration.plantedBug == .confirmsBeforeFlush
        let delay = generator.duration(in: isTooEarly ? SimulatedHost.backgroundFlush : hosts[index].flushTime)
        after(delay, on: index) {
            $0.hosts[index].flush(upTo: token)
            if !isTooEarly { $0.give(.persisted(token), to: index) }
        }
        if isTooEarly { later(.persisted(token), index) }
    }

    /// The operator moves the damaged directory away. This happens only when enough other voters have their data.
    mutating func replaceDisk(_ index: Int) {
        guard hosts[index].isDiskDamaged else { return }
        guard mayForget(index) else {
            repair(after: .seconds(1)) { $0.replaceDisk(index) }
            return
        }
        hosts[index].isDiskDamaged = false
        loseDisk(index)
        startAgent(index)
    }

    mutating func freeDisk(_ index: Int) {
        guard hosts[index].isDiskFull else { return }
        hosts[index].isDiskFull = false
        startAgent(index)
    }

    /// The write fails completely, and the agent ends.
    mutating func failAtWrite(_ index: Int, writes count: Int) {
        guard hosts[index].isAgentUp else { return }
        note("\(nodes[index].node) cannot write")
        hosts[index].unflushed.removeLast(min(count, hosts[index].unflushed.count))
        crashAgent(index)
        startAgent(index, after: Self.startInterval)
    }

    /// Whether the agent can start with its disk. If the disk may recover by itself, another attempt is scheduled.
    mutating func canOpenDisk(_ index: Int) -> Bool {
        if hosts[index].isDiskDamaged { return false }
        guard hosts[index].isDiskFull else { return true }
        startAgent(index, after: Self.startInterval)
        return false
    }

    mutating func loseDisk(_ index: Int) {
        note("\(nodes[index].node) has lost its disk")
        hosts[index].disk = .empty
        hosts[index].unflushed = []
        hosts[index].rereadDisk()
        hosts[index].diskID = DiskID(hosts[index].diskID.value + 1000)
    }

    /// Whether committed data survives if this node loses its disk. For every set of voters that any node uses, enough
    /// other voters must still have their data, and their disks must confirm it. If more disks are lost, no consensus
    /// algorithm could keep the data.
    private func mayForget(_ index: Int) -> Bool {
        let disks = readableDisks(without: index)
        let voters = Set(recordedVoters + disks.compactMap(\.participants?.voters))
        guard !isVoteTakenAway(from: voters, by: disks), !canFormNewCluster(without: index) else {
            return false
        }
        return voters.allSatisfy { mayForget(index, of: $0.compactMap { indexOfNode[$0] }) }
    }

    private func mayForget(_ index: Int, of voters: [Int]) -> Bool {
        guard voters.contains(index) else { return true }
        let needed = (voters.count + 1) / 2
        let others = voters.filter { $0 != index && !hosts[$0].isDiskDamaged }
        let intact = others.filter { voter in
            let witnesses = others.count { other in
                let disks = hosts[other].disk.participants?.disks
                return disks?[nodes[voter].node] == hosts[voter].diskID
            }
            return witnesses >= needed
        }
        return intact.count >= needed
    }

    /// Whether this node and the other nodes without data would form a majority according to their files. Then they
    /// could form a new cluster.
    private func canFormNewCluster(without index: Int) -> Bool {
        let initialNodes = 0..<min(NodeConfiguration.voterLimit, configuration.nodeCount)
        let blank = initialNodes.count { founder in
            let host = hosts[founder]
            let isBlank = host.disk.participants == nil || host.isDiskDamaged || founder == index
            return isBlank && !host.joins
        }
        return blank >= initialNodes.count / 2 + 1
    }

    /// The disks that are still readable if this node loses its own.
    private func readableDisks(without index: Int) -> [DurableState] {
        hosts.indices.filter { $0 != index && !hosts[$0].isDiskDamaged }.map { hosts[$0].disk }
    }

    /// The voters according to the logs of the running agents. An agent without a recorded voter list uses its file,
    /// which does not count.
    private var recordedVoters: [[NodeID]] {
        machines.compactMap { $0?.consensus }.filter(\.hasRecordedParticipants).map(\.quorum.voters)
    }

    /// Whether any log has a voter that the newest roster excludes. The roster is read from the disks, because
    /// restarted agents have not applied all commands before there is a leader.
    private func isVoteTakenAway(from voters: Set<[NodeID]>, by disks: [DurableState]) -> Bool {
        let rosters = disks.map { Replica.roster(on: $0) }.filter(\.isAgreed)
        guard let newest = rosters.max(by: { $0.serial < $1.serial }) else { return false }
        return voters.joined().contains { newest.entry(of: $0)?.mayVote != true }
    }

    /// Whether every voter still has the disk that all logs record for it.
    var isEveryDiskTrusted: Bool {
        hosts.compactMap { $0.disk.participants }.allSatisfy { participants in
            participants.voters.allSatisfy { voter in
                guard let disks = participants.disks, let index = indexOfNode[voter] else {
                    return true
                }
                return disks[voter] == hosts[index].diskID && !hosts[index].isDiskDamaged
            }
        }
    }
}
