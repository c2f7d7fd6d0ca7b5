// Which node's log continues the cluster after disks were lost.

import Base
import Testing

@testable import Consensus

@Suite struct LogSurveyTests {
    private static let start = Instant.zero + .seconds(100)
    private static let number = ClusterNumber(7)
    private static let disks = [a: DiskID(1), b: DiskID(2), c: DiskID(3), d: DiskID(4)]

    /// A node that has the log of the cluster up to an entry of term 3, on the disk that its log names.
    /// With nil, a node with a new, empty disk.
    private func logSummary(of node: NodeID, upTo index: UInt64?, leader: NodeID? = nil) -> LogSummary {
        LogSummary(
            cluster: index.map { _ in Self.number }, lastTerm: Term(index == nil ? 0 : 3),
            lastIndex: LogIndex(index ?? 0),
            disk: index == nil ? DiskID(99) : Self.disks[node], voterCount: 4, leader: leader)
    }

    private func rank(
        _ own: LogSummary, told: [NodeID: LogSummary], after wait: Duration = .zero, isRecorded: Bool = true
    ) throws -> LogRank {
        let participants = try #require(
            Participants(
                voters: [a, b, c, d], disks: isRecorded ? Self.disks : nil, cluster: isRecorded ? Self.number : nil))
        var survey = LogSurvey()
        for (node, logSummary) in told { survey.received(logSummary, from: node) }
        _ = survey.rank(own, of: a, among: participants, others: [b, c, d], at: Self.start)
        return survey.rank(own, of: a, among: participants, others: [b, c, d], at: Self.start + wait)
    }

    @Test func `the only node with a log continues the cluster after the others have reported`() throws {
        let own = logSummary(of: a, upTo: 20)
        let others = [b, c, d].map { ($0, logSummary(of: $0, upTo: nil)) }
        var told = Dictionary(uniqueKeysWithValues: others)
        #expect(try rank(own, told: told) == .longest)
        told[d] = nil
        #expect(try rank(own, told: told, after: .seconds(59)) == .undecided)
        #expect(try rank(own, told: told, after: .seconds(60)) == .longest)
    }

    @Test func `a node with a shorter log or none must not continue the cluster`() throws {
        let told = [
            b: logSummary(of: b, upTo: nil), c: logSummary(of: c, upTo: nil),
            d: logSummary(of: d, upTo: 21),
        ]
        #expect(try rank(logSummary(of: a, upTo: nil), told: told, isRecorded: false) == .behind)
        let blank = told.mapValues { $0.cluster == nil ? $0 : logSummary(of: d, upTo: 21) }
        var own = logSummary(of: a, upTo: 20)
        #expect(try rank(own, told: blank) == .undecided, "two of four are intact: Raft decides")
        own = LogSummary(
            cluster: own.cluster, lastTerm: own.lastTerm, lastIndex: own.lastIndex,
            disk: DiskID(98), voterCount: 4, leader: nil)
        #expect(try rank(own, told: blank) == .behind)
    }

    @Test func `nodes without a log form a new cluster after waiting for silent nodes`() throws {
        let own = logSummary(of: a, upTo: nil)
        var told = [b: logSummary(of: b, upTo: nil)]
        #expect(
            try rank(own, told: told, after: .seconds(60), isRecorded: false) == .undecided,
            "two of four are no majority")
        told[c] = logSummary(of: c, upTo: nil)
        #expect(try rank(own, told: told, after: .seconds(4), isRecorded: false) == .undecided)
        #expect(try rank(own, told: told, after: .seconds(5), isRecorded: false) == .longest)
        told[d] = logSummary(of: d, upTo: nil)
        #expect(try rank(own, told: told, isRecorded: false) == .longest)
    }

    @Test func `no node continues an old cluster while another node already leads`() throws {
        let told = [
            b: logSummary(of: b, upTo: nil), c: logSummary(of: c, upTo: nil),
            d: logSummary(of: d, upTo: 3, leader: d),
        ]
        let own = logSummary(of: a, upTo: 20)
        let orphan = LogSummary(
            cluster: own.cluster, lastTerm: own.lastTerm, lastIndex: own.lastIndex,
            disk: DiskID(98), voterCount: 4, leader: nil)
        #expect(try rank(orphan, told: told) == .behind)
    }
}

@Suite struct OtherClusterTests {
    private func logSummary(_ number: UInt64?, voters: Int = 5, upTo index: UInt64 = 20, isLed: Bool) -> LogSummary {
        LogSummary(
            cluster: number.map { ClusterNumber($0) }, lastTerm: Term(3),
            lastIndex: LogIndex(index),
            disk: nil, voterCount: voters, leader: isLed ? NodeID("\(number ?? 0)") : nil)
    }

    @Test
    func `a node joins a cluster that has a leader, but waits longer if that cluster is small`() {
        let own = logSummary(1, isLed: false)
        #expect(own.timeout(beside: logSummary(2, isLed: true)) == .seconds(5))
        #expect(own.timeout(beside: logSummary(2, voters: 1, isLed: true)) == .seconds(60))
        #expect(own.timeout(beside: logSummary(1, isLed: true)) == nil)
        #expect(own.timeout(beside: logSummary(nil, isLed: true)) == nil)
    }

    @Test(arguments: [true, false])
    func `if two clusters both have a leader or both have none, exactly one continues`(isLed: Bool) {
        let others = [
            logSummary(2, upTo: 21, isLed: isLed), logSummary(2, upTo: 19, isLed: isLed),
            logSummary(2, voters: 3, isLed: isLed), logSummary(2, isLed: isLed),
        ]
        let own = logSummary(1, isLed: isLed)
        for other in others.prefix(isLed ? 4 : 2) {
            let givesWay = own.timeout(beside: other) != nil
            #expect(givesWay != (other.timeout(beside: own) != nil), "\(other)")
        }
    }
}

@Suite struct GoingOnTests {
    /// One of four voters. Its log records the disks of all four, but only its own disk is left.
    private func survivor() throws -> Bench {
        let disks = [a: DiskID(1), b: DiskID(2), c: DiskID(3), d: DiskID(4)]
        let participants = try #require(Participants(voters: [a, b, c, d], disks: disks, cluster: ClusterNumber(7)))
        let entry = LogEntry(index: LogIndex(1), term: Term(3), payload: .participants(participants))
        let disk = DurableState(hardState: HardState(term: Term(3), votedFor: a), snapshot: nil, entries: [entry])
        return Bench(voters: [a, b, c, d], restored: disk, disk: DiskID(1))
    }

    private func grant(_ kind: RaftMessage.Kind, by node: NodeID, in term: Term) -> RaftInput {
        let stamp = DiskStamp(disk: DiskID(90), runID: 1)
        return .received(RaftMessage(term: term, kind, stamp: stamp), from: node)
    }

    @Test(arguments: [LogRank.longest, .undecided])
    func `if only one voter has a log, it is elected only if its log is the longest`(rank: LogRank) throws {
        var bench = try survivor()
        bench.raft.logRank = rank
        bench.wait(.seconds(2))
        #expect(bench.raft.role == .preCandidate)
        for node in [b, c] {
            _ = bench.step(grant(.preVoteReply(granted: true), by: node, in: bench.raft.term.next))
        }
        guard rank == .longest else {
            #expect(bench.raft.role == .preCandidate)
            return
        }
        #expect(bench.raft.role == .candidate)
        #expect(bench.raft.term.value > 1 << 20, "terms that lost nodes may have used are left out")
        for node in [b, c] {
            _ = bench.step(grant(.voteReply(granted: true), by: node, in: bench.raft.term))
        }
        #expect(bench.raft.role == .leader)
        #expect(bench.raft.participants.cluster != ClusterNumber(7))
        #expect(bench.raft.participants.disks == [a: DiskID(1), b: DiskID(90), c: DiskID(90)])
    }

    @Test func `a node that belongs to one cluster follows no leader of another cluster`() throws {
        var bench = try survivor()
        bench.raft.logRank = .undecided
        let message = { (number: UInt64) in
            RaftInput.received(
                RaftMessage(
                    term: Term(4),
                    .append(previousIndex: .zero, previousTerm: .zero, entries: [], commit: .zero),
                    cluster: ClusterNumber(number)), from: b)
        }
        #expect(bench.step(message(8)).isEmpty)
        #expect(bench.raft.leader == nil)
        _ = bench.step(message(7))
        #expect(bench.raft.leader == b)
    }
}
