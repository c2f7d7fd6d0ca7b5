// The encoding of what a node reports about its loads.

import Base
public import CBOR
import ClusterState
public import Diagnosis
public import Supervision

extension StartRecord.Outcome: CBORWrapper {}

extension LoadReport: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(starts, weights) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(starts: fields.nextShortened(), weights: fields.next())
    }
}

extension StartRecord: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(shard, launchedAt, phases, end) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), launchedAt: fields.next(), phases: fields.nextShortened(), end: fields.next())
    }
}

extension StartRecord.End: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(outcome, time) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), at: fields.next())
    }
}

extension PhaseStart: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(phase, time) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), at: fields.next())
    }
}

extension CachedWeights: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(totalBytes, cachedBytes, roomBytes, error)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            totalBytes: fields.next(), cachedBytes: fields.next(), roomBytes: fields.next(),
            error: (fields.next() as String?)?.shortened(to: 1000))
    }
}
