// Why a group does not fit.

public import Base

/// Why the scheduler has found no nodes for a group.
public enum PlanFailure: Error, Codable, Hashable, Sendable {
    /// All groups together need more nodes than are usable.
    case notEnoughNodes(needed: Int, usable: Int)
    /// There are enough nodes, but no super pod has enough for this group.
    case noSuperPodFits(group: GroupName, nodes: Int)
    /// Two programs on one node need the same port.
    case portCollision(first: String, second: String, port: Int)

    /// The first collision between two lists of ports. Nil if there is none.
    public init?(_ claims: [PortClaim], _ others: [PortClaim]) {
        guard let (own, other, port) = claims.collision(with: others) else { return nil }
        self = .portCollision(first: own.purpose, second: other.purpose, port: port)
    }
}

extension PlanFailure: CustomStringConvertible {
    public var description: String { "\(fact); \(remedy)" }

    public var fact: String {
        switch self {
        case .notEnoughNodes(let needed, let usable):
            """
            the deployment needs \(needed) node\(needed == 1 ? "" : "s"), \
            but \(usable) \(usable == 1 ? "is" : "are") usable
            """
        case .noSuperPodFits(let group, let nodes):
            "\(group) needs \(nodes) free nodes in one super pod, but no super pod has so many"
        case .portCollision(let first, let second, let port):
            "\(first) and \(second) would both use port \(port) of one node"

        }
    }

    public var remedy: String {
        switch self {
        case .notEnoughNodes: "add nodes, or choose fewer groups or a smaller profile"
        case .noSuperPodFits: "add nodes of one super pod, or choose a smaller profile"
        case .portCollision: "change the ports or the step of the role in the profile"
        }
    }
}
