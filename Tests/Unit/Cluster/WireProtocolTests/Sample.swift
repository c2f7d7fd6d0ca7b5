// Examples of all values in messages and in the log, with every kind, every choice and the limits.
// Protocols/vectors/wire contains their bytes. A sample never changes after its bytes have been published. Only new
// samples are added.

import Base
import CBOR
import ClusterState
import Testing
import WireProtocol

/// A value with a name and the CDDL rule for its bytes.
struct Sample: Sendable, CustomTestStringConvertible {
    enum Value: Hashable, Sendable {
        case message(WireMessage)
        case command(Command)
        case state(ReplicatedState)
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

    init(_ name: String, _ action: Command.Action, at milliseconds: Int64 = 1_795_547_128_120) {
        self.name = name
        rule = "command"
        let time = WallTime(millisecondsSinceEpoch: milliseconds)
        value = .command(Command(action, at: time))
    }

    init(_ name: String, _ state: ReplicatedState) {
        self.name = name
        rule = "replicated-state"
        value = .state(state)
    }

    var bytes: [UInt8] { value.bytes }

    /// Decodes the bytes as a value of the same type as this sample.
    func read(_ bytes: [UInt8]) throws(CBORError) -> Value {
        switch value {
        case .message: .message(try WireMessage(frame: bytes))
        case .command: .command(try Command(decoding: bytes))
        case .state: .state(try ReplicatedState(decoding: bytes))
        }
    }
}

extension Sample.Value {
    var bytes: [UInt8] {
        switch self {
        case .message(let message): message.frame
        case .command(let command): command.encoded
        case .state(let state): state.encoded
        }
    }
}
