// The resources that each group of a profile needs: number of nodes, devices and ports. Two groups on one node, or a
// group and the agent, must not use the same port. The ports of an engine follow SGLang 0.5.12 (`PortArgs` and
// `dp_controller`).

public import Base

/// One group of the deployment, before nodes are assigned.
public struct GroupShape: Hashable, Sendable {
    public let name: GroupName
    public let role: Role
    /// The number of this group among the groups of its role, from 0.
    public let index: Int
    public let nodes: Int
    /// The devices that the group uses on each of its nodes.
    public let devices: [Int]
    public let httpPort: Int
    public let distInitPort: Int?
    public let bootstrapPort: Int?
    /// The port of the transfer store. Only the group whose rank 0 runs the store has one.
    public let storePort: Int?
    public let usesDPAttention: Bool
    /// The number of dist-init ports that the generations of the group use in turn.
    public let distInitTurns: Int
    /// Host port ranges in which HCCL searches for a free port. Empty if HCCL is not used or may use any port.
    public let hcclPorts: [ClosedRange<Int>]
}

/// Ports that a program uses on its node.
public struct PortClaim: Hashable, Sendable {
    public let ports: ClosedRange<Int>
    /// The purpose of the ports: `prefill-0 HTTP`.
    public let purpose: String
    /// Whether the program searches the range for a free port. Two such programs can share a range.
    public let isSearched: Bool

    public init(_ ports: ClosedRange<Int>, _ purpose: String, isSearched: Bool = false) {
        self.ports = ports
        self.purpose = purpose
        self.isSearched = isSearched
    }
}

extension Role {
    /// The name of a group of this role: `prefill-0`, `prefill-1`. The routers are `router`, `router-1` and so on.
    public func group(_ index: Int) -> GroupName {
        GroupName(isEngine || index > 0 ? "\(rawValue)-\(index)" : rawValue)
    }
}

extension GroupName {
    /// The role at the beginning of the name. Nil if no role has such a name.
    public var role: Role? {
        let word = name.utf8.prefix { $0 != UInt8(ascii: "-") }
        return Role(rawValue: String(decoding: word, as: UTF8.self))
    }
}

extension Profile {
    /// The groups in the order in which they get nodes: prefill and decode, or mixed.
    public var groupShapes: [GroupShape] {
        var shapes: [GroupShape] = []
        for role in roles {
            let usesDPAttention = arguments(of: role).usesDPAttention
            let hcclPorts = HCCLPorts.used(with: environment(of: role))
            for index in 0..<role.groups {
                let offset = role.ports.step * index
                shapes.append(
                    GroupShape(
                        name: role.role.group(index), role: role.role,
                        index: index, nodes: role.nodes,
                        devices: role.devices.devices(ofGroup: index),
                        httpPort: role.ports.http + offset,
                        distInitPort: role.ports.distInit.map { $0 + offset },
                        bootstrapPort: role.ports.bootstrap.map { $0 + index },
                        storePort: shapes.isEmpty ? store?.port : nil,
                        usesDPAttention: usesDPAttention, distInitTurns: role.ports.turns,
                        hcclPorts: hcclPorts))
            }
        }
        return shapes
    }

    /// The number of cards that all groups use together.
    var cardsInUse: Int {
        roles.reduce(0) { cards, role in
            let devices = role.devices.devices(ofGroup: 0).count
            let cardsPerNode = (devices + devicesPerCard - 1) / devicesPerCard
            return cards + role.groups * role.nodes * cardsPerNode
        }
    }

    public var routerClaims: [PortClaim] {
        guard let router else { return [] }
        return [
            PortClaim(router.port...router.port, "router HTTP"),
            PortClaim(router.metricsPort...router.metricsPort, "router metrics"),
        ]
    }
}

extension GroupShape {
    /// Without a dist-init address, the internal ports of SGLang start this far above the HTTP port.
    private static let deltaWithoutDistInit = 233

    /// The distance between two dist-init ports. One generation uses the ports P to P+13.
    private static let turnStride = 16

    /// The dist-init port of a generation, if the published port is `port`. The first generation uses the published
    /// port, and later ones use higher ports in turn. So a leftover rank of the previous generation cannot connect to
    /// the ranks of this one.
    public static func distInitPort(_ port: Int, turns: Int, generation: UInt64) -> Int {
        port + turnStride * Int((max(generation, 1) - 1) % UInt64(max(turns, 1)))
    }

    /// The ports that the group uses on the node of a rank, in one generation or in any.
    public func claims(ofMaster isMaster: Bool, generation: UInt64? = nil) -> [PortClaim] {
        var claims = [PortClaim(httpPort...httpPort, "\(name) HTTP")]
        claims += distInitClaims(isMaster, generation ?? 1)
        if isMaster, let bootstrapPort {
            claims.append(PortClaim(bootstrapPort...bootstrapPort, "\(name) bootstrap"))
        }
        if isMaster, let storePort {
            claims.append(PortClaim(storePort...storePort, "transfer store"))
        }
        claims += hcclPorts.map { PortClaim($0, "\(name) HCCL", isSearched: true) }
        guard generation == nil, distInitPort != nil else { return claims }
        return claims + (1..<distInitTurns).flatMap { distInitClaims(isMaster, UInt64($0 + 1)) }
    }

    private func distInitClaims(_ isMaster: Bool, _ generation: UInt64) -> [PortClaim] {
        let port = distInitPort.map {
            Self.distInitPort($0, turns: distInitTurns, generation: generation)
        }
        if usesDPAttention {
            // Every node of the group checks that these ports are free, even if it does not use them.
            let base = port ?? httpPort + Self.deltaWithoutDistInit
            return [
                PortClaim(base...base + 6, "\(name) dist-init and its sockets"),
                PortClaim(base + 13...base + 13, "\(name) DP controller"),
            ]
        }
        guard let port, isMaster else { return [] }
        return [PortClaim(port...port, "\(name) dist-init")]
    }
}

extension [PortClaim] {
    /// The first pair of claims, one from each list, that overlap, and their lowest common port.
    public func collision(with others: Self) -> (own: PortClaim, other: PortClaim, port: Int)? {
        for claim in self {
            for other in others where claim.ports.overlaps(other.ports) {
                if claim.isSearched, other.isSearched { continue }
                return (claim, other, claim.ports.clamped(to: other.ports).lowerBound)
            }
        }
        return nil
    }
}
