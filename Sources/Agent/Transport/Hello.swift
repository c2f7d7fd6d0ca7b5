// The first frame in each direction. It identifies the sender. The dialling agent sends its hello first. The listener's
// reply tells it whether it was accepted.

import Base
import CBOR
import ClusterState

/// The identity of the agent at the other end of a stream.
struct Hello: Hashable {
    /// Increase this with every change that an older agent would misread. Both ends must have the same version.
    static let currentVersion: UInt16 = 2
    /// A hello comes from an agent that is not identified yet, so its size is limited.
    static let limitBytes = 1024

    var version = Hello.currentVersion
    var cluster: String
    var node: NodeID
    /// The node that the sender wants to reach. An agent that has another name refuses.
    var target: NodeID
    /// A random number, drawn at each start of an agent. It tells a restarted peer from a second stream of the same
    /// one.
    var instance: UInt64
    /// The random id of this stream. The dialling agent chooses it, and the listener repeats it.
    var stream: UInt64
    /// The id of the last stream between the two agents that the sender has seen end; 0 for none. After a partition
    /// that only one side noticed, the receiver may still have that stream open.
    var endedStream: UInt64
    /// A hash of the machine id and the boot id; 0 if unknown. Together with the start time, it tells a restarted agent
    /// from a second agent with the same name.
    var machine: UInt64
    var startedAt: WallTime
    /// Why the sender refuses the receiver; nil if it accepts.
    var refusal: Refusal?
    /// Proofs that the sender knows its own secret and, if there is one, the receiver's join token.
    var proofs: [[UInt8]] = []

    /// A reply that refuses a peer that has a known key or secret.
    struct Refusal: Hashable {
        /// Another agent with the same name is connected and was started earlier.
        let isDuplicate: Bool
        let reason: String
    }

    /// The size limit of the reason in bytes.
    private static let reasonLimit = 400

    /// Whether this agent was started before the other one with its name. If the start times are equal, the instance
    /// number decides.
    func isEarlier(than other: Hello) -> Bool {
        let (own, its) = (startedAt, other.startedAt)
        return (own.millisecondsSinceEpoch, instance) < (its.millisecondsSinceEpoch, other.instance)
    }

    /// Whether the two are different agents with the same name on different machines.
    func isDuplicate(of other: Hello) -> Bool {
        instance != other.instance && machine != 0 && other.machine != 0 && machine != other.machine
    }
}

extension Hello: CBORRecord {
    func write(to output: inout CBORWriter) {
        let reason = refusal.map {
            String(decoding: $0.reason.utf8.prefix(Self.reasonLimit), as: UTF8.self)
        }
        output.record(
            version, cluster, node.name, target.name, Bits(instance), Bits(stream),
            Bits(endedStream), Bits(machine), startedAt.millisecondsSinceEpoch, reason,
            refusal?.isDuplicate == true, proofs.map(ByteString.init))
    }

    init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            version: fields.next(), cluster: fields.next(), node: NodeID(fields.next()),
            target: NodeID(fields.next()), instance: fields.bits(), stream: fields.bits(),
            endedStream: fields.bits(), machine: fields.bits(),
            startedAt: WallTime(millisecondsSinceEpoch: fields.next()))
        let reason: String? = try fields.next()
        let isDuplicate: Bool = try fields.next()
        refusal = reason.map { Refusal(isDuplicate: isDuplicate, reason: $0) }
        proofs = try (fields.next() as [ByteString]).map(\.bytes)
    }
}
