// All ports of one rank on its host: ports that must be free before the launch, ports that it may use in addition, and
// fixed ports within ranges from which other programs take random ports. The data follows SGLang 0.5.12 to 0.5.23
// (`PortArgs`, `dp_controller`, the bootstrap server), memfabric and HCCL.

public import Base
public import Profiles

public struct PortMap: Hashable, Sendable {
    /// The fixed ports of the rank and the ranges in which HCCL searches.
    public let claims: [PortClaim]
    /// The endpoints that must be free before the rank starts.
    public let mustBeFree: [Endpoint]
    /// Ranges from which the rank takes an unpredictable port that other ranks must reach. The ephemeral range of the
    /// host is not included.
    public let searched: [PortClaim]

    /// The ports of a rank in one generation of its group.
    public init(profile: Profile, group: Assignment, rank: NodeRank, generation: Generation) {
        let address = group.ranks[rank.value].address
        guard group.role != .router else {
            searched = []
            claims = profile.routerClaims
            // The metrics port is bound on all addresses. The service uses the address in the plan.
            let metrics = group.metricsPort ?? profile.router.flatMap { UInt16(exactly: $0.metricsPort) }
            mustBeFree = [group.http] + (metrics.map { [Endpoint(host: address, port: $0)] } ?? [])
            return
        }
        if group.role == .store {
            searched = []
            claims = [PortClaim(Int(group.http.port)...Int(group.http.port), "transfer store")]
            mustBeFree = [group.http]
            return
        }
        let shape = profile.groupShapes.first { $0.name == group.name }
        claims = shape?.claims(ofMaster: rank == .master, generation: generation.value) ?? []
        searched =
            claims.filter(\.isSearched)
            + (profile.store == nil ? [] : [PortClaim(memfabricPorts, "memfabric", isSearched: true)])
        // Only the owner needs the port of the store. Another group on its node must not wait for that port.
        let store = rank == .master && group.storeOwner == group.name ? group.store : nil
        mustBeFree =
            claims.filter {
                !$0.isSearched && $0.ports.lowerBound != shape?.storePort

            }.flatMap(\.ports).compactMap { port in
                UInt16(exactly: port).map { Endpoint(host: address, port: $0) }
            } + [store].compactMap { $0 }.filter { $0.host == address }
    }
}

extension PortMap {
    /// All ports that a rank may use, whatever its generation. They include all its dist-init ports.
    public static func everyClaim(of group: Assignment, _ rank: NodeRank, _ profile: Profile) -> [PortClaim] {
        if group.role == .router { return profile.routerClaims }
        return profile.groupShapes.first { $0.name == group.name }?.claims(ofMaster: rank == .master) ?? []
    }
}

extension Assignment {
    /// The group as that generation is launched. Successive generations use different dist-init ports.
    public func launched(in generation: Generation, of profile: Profile) -> Assignment {
        guard let distInit, let role = profile.role(role) else { return self }
        let port = GroupShape.distInitPort(Int(distInit.port), turns: role.ports.turns, generation: generation.value)
        guard let port = UInt16(exactly: port) else { return self }
        var group = self
        group.distInit = Endpoint(host: distInit.host, port: port)
        return group
    }
}

private let memfabricPorts = 15000...25000

extension Profile {
    /// One warning for every fixed port that another program may take first. Such ports do not prevent a plan, because
    /// the published port of the store is one of them.
    public var portWarnings: [String] {
        let claims = groupShapes.flatMap { $0.claims(ofMaster: true) } + routerClaims
        var zones = [
            (32768...60999, "Linux chooses ports for outgoing connections, except reserved ports")
        ]
        if store != nil {
            zones.append((memfabricPorts, "MemFabric chooses random ports for the devices"))
        }
        return claims.filter { !$0.isSearched }.flatMap { claim in
            zones.filter { $0.0.overlaps(claim.ports) }.map { ports, owner in
                "\(claim.purpose) uses port \(claim.ports.lowerBound), which may be taken: from "
                    + "\(ports.lowerBound) to \(ports.upperBound), \(owner)"
            }
        }.uniqued
    }
}
