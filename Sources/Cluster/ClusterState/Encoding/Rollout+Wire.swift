// The encoding of strategies and of the steps of a rollout.

public import CBOR

extension Traffic: CBORWrapper {}

extension Strategy: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(isAtOnce, mayBorrow, mayInterrupt)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            isAtOnce: fields.next(), mayBorrow: fields.next(), mayInterrupt: fields.next())
    }
}

extension GenerationID: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(group, generation) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), fields.next())
    }
}

extension RolloutStep: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(retire, admit, withdraw, reinstate, forget)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        self.init()
        retire = try fields.next()
        admit = try fields.next()
        withdraw = try fields.next()
        reinstate = try fields.next()
        forget = try fields.next()
    }
}

extension RolloutStep.Retirement: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(group, reason) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(group: fields.next(), reason: fields.next())
    }
}
