// What the scheduler starts from: the nodes that each group holds, and what the group does there.

public import Base
public import Profiles

/// The nodes that one group holds, or held last.
public struct Holding: Hashable, Sendable {
    /// What a group does. If a group must give up its nodes, an earlier case loses less.
    public enum Activity: Comparable, Hashable, Sendable {
        /// The group does not start until an operator acts.
        case stopped
        /// The group runs, but cannot pair with the groups that are launched now.
        case obsolete
        case waiting, loading
        /// The group serves, but must load again for a new revision, or for the next decode generation.
        case outdated
        case serving
    }

    public let group: GroupName
    /// By rank. Nil for a rank without a node.
    public var nodes: [NodeID?]
    /// False if the group only had these nodes before it stopped fitting.
    public var isAssigned: Bool
    public var activity = Activity.waiting
    /// Whether a `waiting` group runs all the same. It is ejected then, or has a silent host.
    public var isRunning: Bool = false

    /// Whether the group keeps its nodes if they are all free. A plan may have lent them for an order that is over.
    var hasClaim: Bool { isAssigned || activity > .waiting || activity == .waiting && isRunning }
}

/// The holdings of all groups.
public struct Holdings: Hashable, Sendable {
    public let epoch: Epoch
    public var groups: [Holding]
    /// Whether the engines need the transfer store. If not, its address never changes, because that would restart them.
    public var isStoreShared = true
    /// The roles in which a predecessor serves until its successor does.
    public var handingOver: [Role] = []
    /// The groups among them whose predecessor cannot pair with the new groups.
    public var switching: [GroupName] = []
    /// Whether such a role may take nodes from other roles.
    public var mayBorrow = true
    public var routers = RouterPorts()
    /// The host and the owner of the transfer store, as the engines know them.
    let storeHost: String?
    let storeOwner: GroupName?

    /// The holdings of a plan, or none. The plan may be for another deployment.
    public init(_ plan: Plan? = nil) {
        epoch = plan?.epoch ?? .none
        groups =
            (plan?.groups ?? []).map {
                Holding(group: $0.name, nodes: $0.ranks.map(\.node), isAssigned: true)
            }
            + (plan?.unplaced ?? []).map {
                Holding(group: $0.name, nodes: $0.formerNodes, isAssigned: false)
            }
        let engine = plan?.groups.first { $0.store != nil }
        (storeHost, storeOwner) = (engine?.store?.host, engine?.storeOwner)
    }

    public subscript(group: GroupName) -> Holding? { groups.first { $0.group == group } }

    /// Records that ranks of a group run on these nodes.
    public mutating func hold(_ nodes: [NodeRank: NodeID], for group: GroupName, size: Int) {
        let held = self[group]?.nodes ?? []
        let ranks = (0..<size).map { nodes[NodeRank($0)] ?? ($0 < held.count ? held[$0] : nil) }
        groups.removeAll { $0.group == group }
        groups.append(Holding(group: group, nodes: ranks, isAssigned: true, activity: .serving))
    }

    /// Whether a role has a group that would start if it had nodes.
    func isWanted(_ role: RoleProfile) -> Bool {
        (0..<role.groups).contains { self[role.role.group($0)]?.activity != .stopped }
    }

    /// The wanted roles of which a plan has no group that can start.
    public func missingRoles(in plan: Plan, of profile: Profile) -> [Role] {
        profile.roles.filter { role in
            isWanted(role) && !handingOver.contains(role.role)
                && !plan.groups.contains {
                    $0.role == role.role && self[$0.name]?.activity != .stopped
                }
        }.map(\.role)
    }
}
