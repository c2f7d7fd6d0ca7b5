// The position of a die in the super pod. The SDID of a die packs server, chip and die into 32 bits (DCMI of A3). The
// address of its virtual NIC on the HCCS fabric is made of the same numbers. So an agent can calculate the address of
// every die from gossiped data and ping it.

public import Base

/// The ID of a die in its super pod.
public struct SDID: JSONScalar, Hashable, Sendable, CustomStringConvertible {
    public let value: UInt32

    public init(_ value: UInt32) {
        self.value = value
    }

    /// Bits 31 to 22: the index of the node in its super pod.
    public var serverIndex: Int { Int(value >> 22) }
    /// Bits 21 to 18.
    public var chip: Int { Int(value >> 18 & 0xF) }
    /// Bits 17 and 16.
    public var die: Int { Int(value >> 16 & 0x3) }
    /// Bits 15 to 0: the number of the die in its node.
    public var device: Int { Int(value & 0xFFFF) }

    /// The address of the die's virtual NIC. Nil if the numbers are too large for an address.
    public var vnicAddress: String? {
        guard serverIndex < 256, device < 199 else { return nil }
        return "192.\(serverIndex).\(2 + die).\(199 - device)"
    }

    public var description: String { String(value) }

    public var scalar: UInt32 { value }
    public init(scalar: UInt32) { self.init(scalar) }
}

/// The output of `npu-smi info -t spod-info`.
public struct FabricPlace: Codable, Hashable, Sendable {
    public let sdid: SDID
    /// The number of dies in the super pod.
    public let superPodSize: Int
    /// Must be the same on all nodes of a group.
    public let superPodID: Int
    /// Must be different on all nodes of a super pod.
    public let serverIndex: Int
    /// The address that follows from the SDID, for readers of the JSON form.
    let vnicAddress: String?

}
