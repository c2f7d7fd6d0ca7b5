// The encoding of the keys and join tokens in the roster.

import Base
public import CBOR

extension NodeKey: CBORWrapper {
    public var wrapped: String { digits }
    public init(wrapped: String) { self.init(wrapped) }
}

extension JoinToken: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(text, expires, isUsed) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(text: fields.next(), expires: fields.next(), isUsed: fields.next())
    }
}

extension Credential: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(key, token, isRevoked) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(key: fields.next(), token: fields.next(), isRevoked: fields.next())
    }
}
