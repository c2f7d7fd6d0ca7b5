// The encoding of log findings, and of the diagnosis over all ranks, in messages and in the log.

import Base
public import CBOR
public import Diagnosis

extension LogFinding: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(kind, line, time, worldRank, die, accused, context, position, count)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            kind: fields.next(), line: fields.next(), time: fields.next(), worldRank: fields.next(),
            die: fields.next(), accused: fields.next(), context: fields.next(),
            position: fields.next(), count: fields.next())
    }
}

extension LogContext: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(phase, message, frames, origin, nearby, host)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            phase: fields.next(), message: fields.next(), frames: fields.next(),
            origin: fields.next(), nearby: fields.next(), host: fields.next())
    }
}

extension TimeSpan: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(earliest, latest) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(earliest: fields.next(), latest: fields.next())
    }
}

extension Accused: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(worldRanks, nodeRank, address, die)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            worldRanks: fields.next(), nodeRank: fields.next(), address: fields.next(),
            die: fields.next())
    }
}

extension FailureDiagnosis: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            kind, rank, node, worldRank, die, line, time, accuser, tiedRanks, otherFindings, context
        )
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            kind: fields.next(), rank: fields.next(), node: fields.next(), worldRank: fields.next(),
            die: fields.next(), line: fields.next(), time: fields.next(), accuser: fields.next(),
            tiedRanks: fields.next(), otherFindings: fields.next(), context: fields.next())
    }
}

extension FailureDiagnosis.OtherFinding: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(rank, node, kind, line, milliseconds)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            rank: fields.next(), node: fields.next(), kind: fields.next(), line: fields.next(),
            milliseconds: fields.next())
    }
}

extension LoadingProgress.Phase: CBORWrapper {}

extension LoadingProgress: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(phase, steps?.done ?? 0, steps?.total ?? 0, moves)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            phase: fields.next(), steps: Steps(done: fields.next(), total: fields.next()),
            moves: fields.next())
    }
}
