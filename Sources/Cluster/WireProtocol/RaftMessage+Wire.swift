// The encoding of consensus messages. The write-ahead log stores entries and snapshots in the same form.

public import ClusterState
import Base
public import CBOR
public import Consensus

extension Term: WireNumber {}
extension LogIndex: WireNumber {}
extension ReadRound: WireNumber {}

extension DiskID: CBORWrapper {
    public var wrapped: Bits { Bits(value) }
    public init(wrapped: Bits) { self.init(wrapped.value) }
}

extension RaftMessage: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(term, kind, stamp, cluster) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(term: fields.next(), fields.next(), stamp: fields.next(), cluster: fields.next())
    }
}

extension DiskStamp: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(disk, Bits(runID)) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(disk: fields.next(), runID: fields.bits())
    }
}

extension LogSummary: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(cluster, lastTerm, lastIndex, disk, voterCount, leader)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            cluster: fields.next(), lastTerm: fields.next(), lastIndex: fields.next(),
            disk: fields.next(), voterCount: fields.next(), leader: fields.next())
    }
}

extension RaftMessage.Kind: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .preVoteRequest(let index, let term): output.record(1, index, term)
        case .preVoteReply(let granted): output.record(2, granted)
        case .voteRequest(let index, let term, let isTransfer):
            output.record(3, index, term, isTransfer)
        case .voteReply(let granted): output.record(4, granted)
        case .append(let index, let term, let entries, let commit, let round):
            output.record(5, index, term, entries, commit, round)
        case .appendReply(let accepted, let matched, let round):
            output.record(6, accepted, matched, round)
        case .installSnapshot(let snapshot): output.record(7, snapshot)
        case .snapshotReply(let matched): output.record(8, matched)
        case .timeoutNow: output.record(9)
        case .snapshotPiece(let piece): output.record(10, piece)
        case .snapshotPieceReply(let index, let count): output.record(11, index, count)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .preVoteRequest(lastIndex: fields.next(), lastTerm: fields.next())
        case 2: self = try .preVoteReply(granted: fields.next())
        case 3:
            self = try .voteRequest(lastIndex: fields.next(), lastTerm: fields.next(), isTransfer: fields.next())
        case 4: self = try .voteReply(granted: fields.next())
        case 5:
            self = try .append(
                previousIndex: fields.next(), previousTerm: fields.next(), entries: fields.next(),
                commit: fields.next(), round: fields.next())
        case 6:
            self = try .appendReply(accepted: fields.next(), matched: fields.next(), round: fields.next())
        case 7: self = try .installSnapshot(fields.next())
        case 8: self = try .snapshotReply(matched: fields.next())
        case 9: self = .timeoutNow
        case 10: self = try .snapshotPiece(fields.next())
        case 11:
            self = try .snapshotPieceReply(index: fields.next(), receivedByteCount: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension LogEntry: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(index, term, payload) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(index: fields.next(), term: fields.next(), payload: fields.next())
    }
}

extension LogEntry.Payload: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .leadership: output.record(1)
        case .command(let bytes): output.record(2, ByteString(bytes))
        case .participants(let participants): output.record(3, participants)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .leadership
        case 2: self = try .command(fields.bytes())
        case 3: self = try .participants(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Participants: CBORRecord {
    public func write(to output: inout CBORWriter) {
        let disksOfVoters: [DiskID?]? = disks.map { disks in voters.map { disks[$0] } }
        output.record(voters, learners, disksOfVoters, cluster)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        let voters: [NodeID] = try fields.next()
        let learners: [NodeID] = try fields.next()
        let disksOfVoters: [DiskID?]? = try fields.next()
        let cluster: ClusterNumber? = try fields.next()
        var disks: [NodeID: DiskID]? = disksOfVoters == nil ? nil : [:]
        for (voter, disk) in zip(voters, disksOfVoters ?? []) { disks?[voter] = disk }
        guard disksOfVoters == nil || disksOfVoters?.count == voters.count,
            let valid = Self(voters: voters, learners: learners, disks: disks, cluster: cluster)
        else {
            throw .unexpected(
                expected: "one voter or more, each with a disk or null",
                found: "\(voters.count) voters and \(disksOfVoters?.count ?? 0) disks")
        }
        self = valid
    }
}

extension Snapshot: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(index, term, ByteString(state), participants)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(index: fields.next(), term: fields.next(), state: fields.bytes(), participants: fields.next())
    }
}

extension SnapshotPiece: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(index, term, participants, stateByteCount, offset, ByteString(bytes))
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            index: fields.next(), term: fields.next(), participants: fields.next(),
            stateByteCount: fields.next(), offset: fields.next(), bytes: fields.bytes())
    }
}
