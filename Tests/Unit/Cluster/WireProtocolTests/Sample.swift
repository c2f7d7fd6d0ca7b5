// Examples of all values in messages and in the log, with every kind, every choice and the limits. A document has only
// a few examples. Protocols/vectors/wire contains their bytes. A sample never changes after its bytes have been
// published.

import Base
import CBOR
import ClusterState
import StateStore
import Testing
import WireProtocol

/// A value with a name and the CDDL rule for its bytes.
struct Sample: Sendable, CustomTestStringConvertible {
    enum Value: Hashable, Sendable {
        case message(WireMessage)
        case order(Order)
        case transaction(Transaction)
        case store(StateStore)
    }

    let name: String
    /// The name of the rule in Protocols/wire.cddl.
    let rule: String
    let value: Value

    var testDescription: String { name }

    init(_ name: String, _ message: WireMessage) {
        self.name = name
        rule = "frame"
        value = .message(message)
    }

    init(_ name: String, order: Order) { (self.name, rule, value) = (name, "order", .order(order)) }

    init(_ name: String, transaction: Transaction) {
        (self.name, rule, value) = (name, "transaction", .transaction(transaction))
    }

    init(_ name: String, store: StateStore) {
        (self.name, rule, value) = (name, "store", .store(store))
    }

    var bytes: [UInt8] { value.bytes }

    /// Decodes the bytes as a value of the same type as this sample.
    func read(_ bytes: [UInt8]) throws(CBORError) -> Value {
        switch value {
        case .message: .message(try WireMessage(frame: bytes))
        case .order: .order(try Order(decoding: bytes))
        case .transaction: .transaction(try Transaction(decoding: bytes))
        case .store: .store(try StateStore(decoding: bytes))
        }
    }
}

extension Sample.Value {
    var bytes: [UInt8] {
        switch self {
        case .message(let message): message.frame
        case .order(let order): order.encoded
        case .transaction(let transaction): transaction.encoded
        case .store(let store): store.encoded
        }
    }
}
