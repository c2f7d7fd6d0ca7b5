// The HCCL rank table (cluster_info_config in the HCCL user guide). Engines whose ranks do not connect through rank 0
// read this file: MindIE, lmdeploy and HcclCommInitClusterInfo. SGLang does not need it.
//
// Version 1.0 is for independent servers. Version 1.2 is for super pods and includes the position of every die. All
// values are strings. The ranks of a server are consecutive and sorted by device number (2 before 10). Servers of one
// super pod are next to each other.

public import Base

/// The content of a rank table.
public struct RankTable: Hashable, Sendable {
    public enum Version: String, Hashable, Sendable {
        case servers = "1.0"
        case superPods = "1.2"
    }

    public struct Device: Hashable, Sendable {
        /// The physical ID: the N of `/dev/davinciN`.
        public let id: Int
        /// The address of the die's own network port. Nil if it has none, as within a super pod.
        public let address: String?
        /// The SDID of the die. Version 1.2 requires it.
        public let superPodDevice: UInt32?

        public init(id: Int, address: String?, superPodDevice: UInt32? = nil) {
            self.id = id
            self.address = address
            self.superPodDevice = superPodDevice
        }
    }

    public struct Server: Hashable, Sendable {
        /// Unique, at most 64 characters.
        public let id: String
        public let hostAddress: String
        /// The super pod of the node. Version 1.2 requires it.
        public let superPod: String?
        public internal(set) var devices: [Device]

        public init(id: String, hostAddress: String, superPod: String?, devices: [Device]) {
            self.id = id
            self.hostAddress = hostAddress
            self.superPod = superPod
            self.devices = devices
        }
    }

    public let version: Version
    /// Sorted by super pod. The devices of each server are in numeric order.
    public let servers: [Server]

    /// - Parameters:
    ///   - version: `superPods` for nodes that communicate over HCCS.
    ///   - servers: the nodes in the order of their ranks. Servers of one super pod are moved behind its first server.
    /// - Throws: the first missing or duplicate value.
    public init(version: Version, servers: [Server]) throws(RankTableFailure) {
        self.version = version
        let byPod = servers.map(\.superPod).uniqued.flatMap { pod in
            servers.filter { $0.superPod == pod }
        }
        var sorted = version == .servers ? servers : byPod
        for index in sorted.indices { sorted[index].devices.sort { $0.id < $1.id } }
        self.servers = sorted
        if let failure = Self.failures(version: version, servers: servers).first { throw failure }
    }

    /// All reasons why these servers cannot form a rank table. Empty if there are none.
    public static func failures(version: Version, servers: [Server]) -> [RankTableFailure] {
        guard !servers.isEmpty else { return [.noServers] }
        let needsAddress = version == .servers || Set(servers.map(\.superPod)).count > 1
        var found: [RankTableFailure] = []
        var ids: Set<String> = []
        for server in servers {
            let id = server.id
            if id.isEmpty || id.count > 64 { found.append(.unfitServerID(id)) }
            if !ids.insert(id).inserted { found.append(.serverTwice(id)) }
            if server.devices.isEmpty { found.append(.noDevices(id)) }
            if version == .superPods, server.superPod == nil { found.append(.noSuperPod(id)) }
            var dies: Set<Int> = []
            for die in server.devices.sorted(by: { $0.id < $1.id }) {
                if !dies.insert(die.id).inserted { found.append(.deviceTwice(id, die.id)) }
                if version == .superPods, die.superPodDevice == nil {
                    found.append(.noSuperPodDevice(id, die.id))
                }
                if needsAddress, die.address == nil { found.append(.noDeviceAddress(id, die.id)) }
            }
        }
        return found
    }

    public var json: JSONValue {
        var rank = 0
        let list = servers.map { server in
            let devices = server.devices.map { die in
                defer { rank += 1 }
                return object([
                    "device_id": String(die.id), "super_device_id": die.superPodDevice?.description,
                    "device_ip": die.address, "rank_id": String(rank),
                ])
            }
            return object([
                "server_id": server.id, "host_ip": server.hostAddress, "device": devices,
            ])
        }
        let pods = servers.compactMap(\.superPod).uniqued.map { pod in
            let ids = servers.filter { $0.superPod == pod }.map { object(["server_id": $0.id]) }
            return object(["super_pod_id": pod, "server_list": ids])
        }
        return object([
            "status": "completed", "version": version.rawValue,
            "server_count": String(servers.count), "server_list": list, "super_pod_list": pods,
        ])
    }

    /// An object without the members that are nil or that this version does not have.
    private func object(_ members: KeyValuePairs<String, (any Encodable)?>) -> JSONValue {
        let unknown = version == .servers ? ["super_device_id", "host_ip", "super_pod_list"] : []
        let known = members.filter { !unknown.contains($0.key) }
        return .object(known.compactMap { name, value in value.map { .init(name, $0.json) } })
    }
}

/// Why the rank table cannot be made.
public enum RankTableFailure: Error, Hashable, Sendable, CustomStringConvertible {
    case noServers
    case unfitServerID(String)
    case serverTwice(String)
    case noDevices(String)
    case deviceTwice(String, Int)
    case noSuperPod(String)
    case noSuperPodDevice(String, Int)
    case noDeviceAddress(String, Int)

    public var description: String {
        switch self {
        case .noServers: "a rank table needs at least one node"
        case .unfitServerID(let id): "\"\(id)\" is no valid server id: it needs 1 to 64 characters"
        case .serverTwice(let id): "the server \(id) is listed twice"
        case .noDevices(let id): "\(id) has no devices"
        case .deviceTwice(let id, let die): "device \(die) of \(id) is listed twice"
        case .noSuperPod(let id):
            "the super pod of \(id) is unknown, but version 1.2 needs it: npu-smi info -t spod-info"
        case .noSuperPodDevice(let id, let die):
            "the SDID of device \(die) of \(id) is unknown, but version 1.2 needs it: npu-smi info -t spod-info"
        case .noDeviceAddress(let id, let die):
            "device \(die) of \(id) has no address, but servers outside one super pod need it: "
                + "see hccn_tool -i \(die) -ip -g and /etc/hccn.conf"
        }
    }
}
