// The encoding of membership messages, and of the inventory digest that a member publishes as its metadata.

public import ClusterState
public import Ascend
import Base
public import CBOR
public import Membership

extension ProbeSequence: WireNumber {}
extension Incarnation: WireNumber {}
extension MemberState: CBORWrapper {}

extension SwimMessage: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(kind, updates, clock) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), updates: fields.next(), clock: fields.next())
    }
}

extension SwimMessage.Kind: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .ping(let sequence): output.record(1, sequence)
        case .pingRequest(let sequence, let target): output.record(2, sequence, target)
        case .acknowledge(let sequence, let subject): output.record(3, sequence, subject)
        case .negativeAcknowledge(let sequence): output.record(4, sequence)
        case .pushPull: output.record(5)
        case .pullReply: output.record(6)
        case .gossip: output.record(7)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .ping(fields.next())
        case 2: self = try .pingRequest(fields.next(), target: fields.next())
        case 3: self = try .acknowledge(fields.next(), subject: fields.next())
        case 4: self = try .negativeAcknowledge(fields.next())
        case 5: self = .pushPull
        case 6: self = .pullReply
        case 7: self = .gossip
        default: throw fields.invalid(Self.self)
        }
    }
}

extension MemberUpdate: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(node, state, incarnation, source, metadata)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            node: fields.next(), state: fields.next(), incarnation: fields.next(),
            source: fields.next(), metadata: fields.next())
    }
}

extension MemberMetadata: CBORWrapper {
    public var wrapped: ByteString { ByteString(bytes) }
    public init?(wrapped: ByteString) { self.init(wrapped.bytes) }
}

extension InventoryDigest: CBORRecord {
    public func write(to output: inout CBORWriter) {
        func signed(_ number: Int?) -> Int64? { number.map { Int64($0) } }
        output.record(
            signed(superPodID), signed(serverIndex), signed(dieCount),
            Bits(Self.mask(unhealthyDies)), Bits(Self.mask(heldDies)), software, kernel, weights,
            environment)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        func signed(_ number: Int64?) -> Int? { number.map { Int($0) } }
        try self.init(
            superPodID: signed(fields.next()), serverIndex: signed(fields.next()),
            dieCount: signed(fields.next()), unhealthyDies: Self.dies(fields.bits()),
            heldDies: Self.dies(fields.bits()), software: fields.next(), kernel: fields.next(),
            weights: fields.next(), environment: fields.next())
    }

    /// One bit per die, and die 0 is the lowest. So the size stays far below the limit for metadata.
    private static func mask(_ dies: [DieID]) -> UInt64 {
        dies.filter { (0..<64).contains($0.value) }.reduce(0) { $0 | 1 << UInt64($1.value) }
    }

    private static func dies(_ mask: UInt64) -> [DieID] {
        (0..<64).filter { mask & 1 << UInt64($0) != 0 }.map { DieID($0) }
    }

    /// The metadata that the member publishes.
    public var metadata: MemberMetadata {
        let bytes = encoded
        guard let metadata = MemberMetadata(bytes) else {
            fatalError("the digest of an inventory takes \(bytes.count) bytes: \(self)")
        }
        return metadata
    }

    /// Nil if the member has not published a digest, or if this version cannot read it.
    public init?(_ metadata: MemberMetadata) {
        guard !metadata.bytes.isEmpty, let digest = try? Self(decoding: metadata.bytes) else {
            return nil
        }
        self = digest
    }
}
