// One die, with everything that npu-smi and hccn_tool report about it.

/// A process that uses memory of a die.
public struct DieProcess: Codable, Hashable, Sendable {
    /// The process ID on the host.
    public let processID: Int32
    /// The name as npu-smi prints it: shortened, and empty if npu-smi cannot read it.
    public let name: String
    public let memoryMegabytes: Int
    /// The process ID inside the process's container. Nil if the process runs outside a container or npu-smi is older
    /// than 26.x.
    public let containerProcessID: Int32?

    enum CodingKeys: String, CodingKey {
        case processID = "pid"
        case name
        case memoryMegabytes = "memory_mb"
        case containerProcessID = "container_pid"
    }

    /// Every rank of a world opens the first die of each other rank and uses 126 to 200 MB there. Such a process is
    /// only a visitor and does not own the die.
    public var isPeerContext: Bool { memoryMegabytes < 200 }
}

/// The network state of the NPU, as hccn_tool reports it.
public struct DieFabric: Codable, Hashable, Sendable {
    public var vnic: Fact<VirtualNIC> = .notAsked("hccn_tool")
    /// Must be the same on all dies of all nodes.
    public var isTLSEnabled: Fact<Bool> = .notAsked("hccn_tool")
    /// The link of the RoCE port. DOWN is normal on an A3, so this value is only informative there.
    public var link: Fact<LinkState> = .notAsked("hccn_tool")
    /// The health of the RoCE port, as printed. It is only informative on an A3.
    public var netHealth: Fact<String> = .notAsked("hccn_tool")

    enum CodingKeys: String, CodingKey {
        case vnic
        case isTLSEnabled = "tls"
        case link = "roce_link"
        case netHealth = "roce_net_health"
    }

}

public struct Die: Codable, Hashable, Sendable {
    public var id: DieID
    public let address: ChipAddress
    public let name: String
    public let busID: String
    public let health: DieHealth
    /// Hexadecimal codes. A brief inventory reads them only if the health is not OK.
    public var errorCodes: Fact<[String]> = .notAsked("npu-smi")
    /// The meaning of the error codes, one sentence per code.
    public var errorInformation: [String] = []
    /// The ECC counters of the die's memory. A brief inventory does not read them.
    public var ecc: Fact<ECCCounts> = .notAsked("npu-smi")
    public let temperatureCelsius: Int?
    public let coreUsePercent: Int?
    /// Nil if npu-smi could not read it.
    public let memory: MemoryUse?
    public var processes: [DieProcess] = []
    public var place: Fact<FabricPlace> = .notAsked("npu-smi")
    public var fabric = DieFabric()

    enum CodingKeys: String, CodingKey {
        case id, address, name
        case busID = "bus"
        case health, errorCodes, errorInformation, ecc
        case temperatureCelsius = "temperature_c"
        case coreUsePercent, memory, processes, place, fabric
    }

    /// The firmware uses about 3 GB of an idle die. Use above this limit belongs to a process, or to a process that
    /// ended and was not cleaned up.
    public static let idleLimitMegabytes = 5 * 1024

    /// Whether the memory use is as low as without any process. Nil if the memory use is unknown.
    public var isAtBaseline: Bool? { memory.map { $0.usedMegabytes < Self.idleLimitMegabytes } }
}
