// The plan: the leader's committed assignment of nodes to ranks, with every address and port. Every launch follows only
// from the plan and the profile, so all nodes calculate the same launch.

public import Base
public import Profiles

/// The assignments of an epoch.
public struct Plan: Hashable, Sendable {
    public var epoch: Epoch
    /// The revision of the deployment for which the plan was made.
    public var revision: UInt64
    /// In the order of the profile: prefill groups, decode groups (or mixed groups), the store, then the routers.
    public var groups: [Assignment]
    /// The wanted groups that do not fit, in the same order.
    public var unplaced: [UnplacedGroup]
    /// Nodes without an engine that were eligible when the plan was made, in the configured order.
    public var spares: [NodeID]

    public init(
        epoch: Epoch, revision: UInt64 = 1, groups: [Assignment], unplaced: [UnplacedGroup] = [], spares: [NodeID]
    ) {
        (self.epoch, self.revision) = (epoch, revision)
        (self.groups, self.unplaced, self.spares) = (groups, unplaced, spares)
    }

    /// Nil if the group is not wanted or does not fit.
    public func group(_ name: GroupName) -> Assignment? {
        groups.first { $0.name == name }
    }

    public func unplaced(_ name: GroupName) -> UnplacedGroup? { unplaced.first { $0.name == name } }

    /// All wanted groups, with or without nodes, in the order of the profile.
    public var wanted: [(name: GroupName, role: Role)] {
        let all = groups.map { (name: $0.name, role: $0.role) } + unplaced.map { (name: $0.name, role: $0.role) }
        guard !unplaced.isEmpty else { return all }
        return [Role.prefill, .decode, .mixed, .store, .router].flatMap { role in
            all.filter { $0.role == role }.sorted {
                ($0.name.name.count, $0.name) < ($1.name.name.count, $1.name)
            }
        }
    }

    /// Whether both plans have the same assignments for the same revision.
    public func assigns(as other: Plan) -> Bool {
        (revision, groups, unplaced) == (other.revision, other.groups, other.unplaced)
    }

    public var names: [GroupName] { wanted.map(\.name) }

    public func contains(_ name: GroupName) -> Bool { group(name) != nil || unplaced(name) != nil }

    /// The nodes of a group's ranks. For a group that does not fit, the nodes that it had last.
    public func nodes(of name: GroupName) -> [NodeID] {
        group(name)?.ranks.map(\.node) ?? unplaced(name)?.formerNodes ?? []
    }

    public var routers: [Assignment] { groups.filter { $0.role == .router } }

    /// The engine groups as the routers need them.
    public var workers: [PlannedWorker] { groups.filter(\.role.isEngine).map(PlannedWorker.init) }

    /// The owner of the transfer store, even if it has no nodes. Nil if there is no store.
    public var storeOwner: GroupName? { groups.lazy.compactMap(\.storeOwner).first }
}

/// A wanted group that has no nodes.
public struct UnplacedGroup: Hashable, Sendable {
    public let name: GroupName
    public let role: Role
    /// The nodes that it had last, by rank. The group returns to those that are free when it fits again.
    public var formerNodes: [NodeID]
    public let reason: PlanFailure

    public init(name: GroupName, role: Role, formerNodes: [NodeID], reason: PlanFailure) {
        (self.name, self.role, self.formerNodes, self.reason) = (name, role, formerNodes, reason)
    }
}

/// The assignment of one group: an engine instance, a router or the transfer store. A running group restarts only if
/// this value changes.
public struct Assignment: Hashable, Sendable {
    public let name: GroupName
    public let role: Role
    /// The number of this group among the groups of its role, from 0.
    public let index: Int
    /// In the order of the ranks. The first is the dist-init master.
    public var ranks: [PlannedRank]
    /// The address at which the ranks connect. Nil if the publication uses none (one node without DP attention).
    public var distInit: Endpoint?
    /// The HTTP address of rank 0, for the router and for probes.
    public var http: Endpoint
    /// The bootstrap server of this prefill group, for the decode groups.
    public var bootstrap: Endpoint?
    /// The address of the transfer store. Nil if the engines do not use one.
    public var store: Endpoint?
    /// The owner of the transfer store, if that is another group. Where the installed MemFabric shares the store, the
    /// owner must run before this group starts, and this group ends when the owner ends.
    public var needs: [GroupName]
    public var launchHash: LaunchHash
    /// The metrics port of a router whose predecessor has the port of the profile.
    public var metricsPort: UInt16?

    public init(
        name: GroupName, role: Role, index: Int, ranks: [PlannedRank], distInit: Endpoint?,
        http: Endpoint, bootstrap: Endpoint?, store: Endpoint?, needs: [GroupName] = [],
        launchHash: LaunchHash = LaunchHash(0), metricsPort: UInt16? = nil
    ) {
        self.name = name
        self.role = role
        self.index = index
        self.ranks = ranks
        self.distInit = distInit
        self.http = http
        self.bootstrap = bootstrap
        self.store = store
        self.needs = needs
        self.launchHash = launchHash
        self.metricsPort = metricsPort
    }

    /// The group whose process runs the transfer store that this group uses. If it ends, the store's content is lost.
    public var storeOwner: GroupName? { store == nil ? nil : needs.first ?? name }

    public func rank(of node: NodeID) -> NodeRank? {
        ranks.firstIndex { $0.node == node }.map { NodeRank($0) }
    }
}

/// A rank of a group and its node.
public struct PlannedRank: Hashable, Sendable {
    public let node: NodeID
    /// The address that the node's engine binds and that the other ranks connect to.
    public let address: String

    public init(node: NodeID, address: String) {
        self.node = node
        self.address = address
    }
}

/// An engine group as the router needs it.
public struct PlannedWorker: Hashable, Sendable {
    public let group: GroupName
    public let role: Role
    public let http: Endpoint
    public let bootstrapPort: UInt16?

    public init(group: GroupName, role: Role, http: Endpoint, bootstrapPort: UInt16?) {
        self.group = group
        self.role = role
        self.http = http
        self.bootstrapPort = bootstrapPort
    }

    public var url: String { "http://\(http)" }

    public init(_ group: Assignment) {
        self.init(group: group.name, role: group.role, http: group.http, bootstrapPort: group.bootstrap?.port)
    }
}
