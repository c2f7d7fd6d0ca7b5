// The encoding of the service and its record.

import Base
public import CBOR
import Profiles

extension Service.Level: CBORWrapper {}
extension Service.Cause: CBORWrapper {}

extension Service: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(level, cause) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), because: fields.next())
    }
}

extension ServiceRecord: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(current, since, causeSince, reducedSince, downtimes, failedRequests)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            current: fields.next(), since: fields.next(), causeSince: fields.next(),
            reducedSince: fields.next(), downtimes: fields.next(), failedRequests: fields.next())
    }
}

extension ServiceRecord.Downtime: CBORRecord {
    func write(to output: inout CBORWriter) { output.record(day, cause, milliseconds) }

    init(fields: inout CBORReader) throws(CBORError) {
        try self.init(day: fields.next(), cause: fields.next(), milliseconds: fields.next())
    }
}
