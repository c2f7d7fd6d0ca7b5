// Voters that have lost their disk. Two majorities share a voter, and Raft relies on the log of that voter. If it has
// lost its disk, a term may get two leaders, or a committed entry may be lost. So a majority counts only if enough of
// its members are intact: one more than the number of voters that a majority may leave out. Such a group shares a voter
// with every majority.
//
//     intact ──new disk, or an older copy──▶ on probation ──committed, and caught up──▶ intact
//
// Both steps are log entries like any change of the participants. Only one may be uncommitted at a time. A new disk is
// trusted only after the entry that distrusts the old one is committed. Protocols/consensus.md has the proof.

public import Base

// MARK: - Counting

/// A reply to this node's vote request.
struct Ballot: Hashable, Sendable {
    let isGranted: Bool
    /// The disk that stores the vote.
    let disk: DiskID?
}

extension Quorum {
    /// How many members of a majority must be intact. Any such group shares a voter with every majority.
    public var intactSize: Int { voters.count - size + 1 }

    /// The largest value that a majority has reached, with enough voters among them that are intact. Returns `nothing`
    /// if too few are intact.
    func reached<Value: Comparable>(
        _ value: (NodeID) -> Value, intact: (NodeID) -> Bool, otherwise nothing: Value
    ) -> Value {
        var known: [Value] = []
        known.reserveCapacity(voters.count)
        for voter in voters where intact(voter) { known.append(value(voter)) }
        known.sort(by: >)
        guard known.count >= intactSize else { return nothing }
        let majority = known.count == voters.count ? known[size - 1] : reachedByMajority(value)
        return min(majority, known[intactSize - 1])
    }
}

extension Raft {
    /// Whether a majority has voted for this node, and enough of these voters are intact.
    var isElected: Bool {
        let intact = votes.count { voter, ballot in
            ballot.isGranted && quorum.contains(voter) && participants.isIntact(voter, ballot.disk)
        }
        return hasMajority && intact >= quorum.intactSize
    }

    /// Whether a majority has voted for this node, whether or not the voters are intact.
    var hasMajority: Bool { quorum.voters.count { votes[$0]?.isGranted == true } >= quorum.size }

    /// The largest value that a majority has reached. Enough of these voters must be intact.
    func reached<Value: Comparable>(otherwise nothing: Value, _ value: (NodeID) -> Value) -> Value {
        quorum.reached(value, intact: { isIntact($0) }, otherwise: nothing)
    }

    /// Whether a voter's promises to this leader are stored on the disk that counts.
    func isIntact(_ node: NodeID) -> Bool {
        !rolledBack.contains(node) && participants.isIntact(node, disk(of: node))
    }

    /// Whether there is no evidence that the voter has lost its log.
    func mayBeIntact(_ node: NodeID) -> Bool {
        node != local && progress[node]?.stamp == nil || isIntact(node)
    }

    private func disk(of node: NodeID) -> DiskID? {
        node == local ? stamp?.disk : progress[node]?.stamp?.disk
    }

    /// The voters that are on probation as far as this node knows, sorted by name.
    public var onProbation: [NodeID] {
        guard participants.disks != nil else { return [] }
        return quorum.voters.filter { voter in
            participants.disks?[voter] == nil
                || voter == local && !participants.isIntact(local, stamp?.disk)
                || role == .leader && !mayBeIntact(voter)
                || votes[voter].map { !participants.isIntact(voter, $0.disk) } ?? false
        }
    }
}

// MARK: - The leader

extension Raft {
    /// Notes the disk and the run that a reply names. If the disk is new, the acknowledgements of the old one are void.
    /// If the node has restarted, it must show again that it has what it acknowledged.
    mutating func recognise(_ message: RaftMessage, from sender: NodeID, at now: Instant) {
        guard role == .leader, sender != local, let known = progress[sender], known.stamp != message.stamp
        else { return }
        if let before = known.stamp, before.disk != message.stamp?.disk {
            rolledBack.remove(sender)
            meet(sender, from: log.lastIndex.next, at: now)
        } else if known.stamp != nil {
            progress[sender]?.beginRun()
        }
        progress[sender]?.stamp = message.stamp
    }

    /// Detects an older copy of a state directory: the log ends before an entry that the node acknowledged in an
    /// earlier run.
    mutating func compare(refusedAt hint: LogIndex, of sender: NodeID, at now: Instant) {
        guard let known = progress[sender], known.isNewRun, hint < known.match else { return }
        let stamp = known.stamp
        meet(sender, from: hint.next, at: now)
        progress[sender]?.stamp = stamp
        if quorum.contains(sender) { rolledBack.insert(sender) }
    }

    /// Records in the log which disks count, one change at a time.
    mutating func settleDisks(at now: Instant) {
        guard role == .leader, stamp != nil, transfer == nil, reasonNotToAppend == nil,
            reasonNotToChange == nil, let change = dueChange(at: now),
            case .success(let new) = participants.after(change)
        else { return }
        switch change {
        case .distrust(let nodes):
            for node in nodes.sorted() {
                notify(.disk(node, rolledBack.contains(node) ? .rolledBack : .replaced))
            }
            rolledBack.subtract(nodes)
        case .trust(let disks):
            for node in disks.keys.sorted() { notify(.disk(node, .trusted)) }
        default: break
        }
        appendAsLeader(.participants(new), at: now)
        for peer in peers { sendEntries(to: peer, at: now) }
    }

    private mutating func dueChange(at now: Instant) -> ParticipantsChange? {
        let present = quorum.voters.filter { $0 == local || isAnswering($0, at: now) }
        let known = present.compactMap { node in disk(of: node).map { (node, $0) } }
        guard let disks = participants.disks else {
            // A voter that has not named its disk yet would not count.
            guard known.count == present.count, known.count >= quorum.size else { return nil }
            guard mayForm else { return nil }
            let number = logRank.map { _ in ClusterNumber(generator.next()) }
            return .form(Dictionary(uniqueKeysWithValues: known), number)
        }
        if logRank != nil, participants.cluster == nil {
            return .form(disks, ClusterNumber(generator.next()))
        }
        let notIntact = known.map(\.0).filter { disks[$0] != nil && !isIntact($0) }
        if !notIntact.isEmpty {
            let left = disks.count - notIntact.count
            return left >= quorum.intactSize ? .distrust(Set(notIntact)) : nil
        }
        let ready = known.filter { node, _ in
            disks[node] == nil && knowsItIsDistrusted(node) && !isLeaving(node, at: now)
        }
        return ready.isEmpty ? nil : .trust(Dictionary(uniqueKeysWithValues: ready))
    }

    /// This new leader has a longer log than every other reachable node, but too few voters are intact. From now on the
    /// disks of the voters that elected it count. The leader becomes a voter, and the cluster gets a new number.
    mutating func resume(with disks: [NodeID: DiskID], at now: Instant) {
        let notIntact = quorum.voters.filter { !participants.isIntact($0, disks[$0]) }
        let new = participants.with(
            voters: quorum.voters + [local], disks: disks,
            cluster: ClusterNumber(continuing: participants.cluster, random: generator.next()))
        resumesAlone = false
        appendAsLeader(.participants(new), at: now)
        notify(.resumed(without: notIntact))
    }

    private func isLeaving(_ node: NodeID, at now: Instant) -> Bool {
        leaving.map { $0.node == node && now < $0.until } ?? false
    }

    /// Whether the voter's log has the participants in force, and therefore everything committed before them.
    private func knowsItIsDistrusted(_ node: NodeID) -> Bool {
        guard node != local else { return true }
        let match = progress[node]?.match ?? .zero
        return match >= log.participants?.index ?? .zero
            && log.lastIndex.value - match.value <= configuration.promotionLagLimit
    }
}
