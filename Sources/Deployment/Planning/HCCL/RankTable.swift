// The HCCL rank table (cluster_info_config in the HCCL user guide). Engines whose ranks do not connect through rank 0
// read this file: MindIE, lmdeploy and HcclCommInitClusterInfo. SGLang does not need it.
//
// Version 1.0 is for independent servers. Version 1.2 is for super pods and includes the position of every die. All
// values are strings. The ranks of a server are consecutive and sorted by device number (2 before 10). Servers of one
// super pod are next to each other.

import Base

/// The content of a rank table.
public struct RankTable: Encodable, Hashable, Sendable {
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
    public init(version: Version, servers: [Server]) {
        self.version = version
        let byPod = servers.grouped(by: \.superPod).flatMap(\.members)
        var sorted = version == .servers ? servers : byPod
        for index in sorted.indices { sorted[index].devices.sort { $0.id < $1.id } }
        self.servers = sorted
    }

    /// The values that this version needs and the servers lack. HCCL accepts the table only if there are none.
    public var gaps: [String] {
        let needsAddress = version == .servers || Set(servers.map(\.superPod)).count > 1
        let isUnknown = "is unknown, but version 1.2 needs it: npu-smi info -t spod-info"
        var gaps: [String] = []
        for server in servers {
            if server.devices.isEmpty { gaps.append("\(server.id) has no devices") }
            if version == .superPods, server.superPod == nil {
                gaps.append("the super pod of \(server.id) \(isUnknown)")
            }
            for die in server.devices {
                if version == .superPods, die.superPodDevice == nil {
                    gaps.append("the SDID of device \(die.id) of \(server.id) \(isUnknown)")
                }
                if needsAddress, die.address == nil {
                    gaps.append(
                        "device \(die.id) of \(server.id) has no address, but servers outside one super pod need it: "
                            + "see hccn_tool -i \(die.id) -ip -g and /etc/hccn.conf")
                }
            }
        }
        return gaps
    }

    public func encode(to encoder: any Encoder) throws {
        let hasPods = version == .superPods
        var rank = 0
        let list = servers.map { server in
            let devices = server.devices.map { die in
                defer { rank += 1 }
                return Document.Device(
                    deviceID: "\(die.id)",
                    superDeviceID: hasPods ? die.superPodDevice?.description : nil,
                    deviceIP: die.address, rankID: "\(rank)")
            }
            return Document.Server(
                serverID: server.id, hostIP: hasPods ? server.hostAddress : nil, device: devices)
        }
        let pods = servers.grouped(by: \.superPod).map { pod, members in
            Document.Pod(superPodID: pod, serverList: members.map { .init(serverID: $0.id) })
        }
        try Document(
            status: "completed", version: version.rawValue, serverCount: "\(servers.count)",
            serverList: list, superPodList: hasPods ? pods : nil
        ).encode(to: encoder)
    }

}

/// The file as HCCL reads it.
private struct Document: Encodable {
    let status, version, serverCount: String
    let serverList: [Server]
    let superPodList: [Pod]?

    enum CodingKeys: SparseKey { case status, version, serverCount, serverList, superPodList }

    struct Server: Encodable {
        var serverID, hostIP: String?
        var device: [Device]?

        enum CodingKeys: SparseKey { case serverID, hostIP, device }
    }

    struct Device: Encodable {
        let deviceID, superDeviceID, deviceIP, rankID: String?

        enum CodingKeys: SparseKey { case deviceID, superDeviceID, deviceIP, rankID }
    }

    struct Pod: Encodable {
        let superPodID: String?
        let serverList: [Server]
    }
}
