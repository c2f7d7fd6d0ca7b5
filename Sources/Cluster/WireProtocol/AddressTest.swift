// What other nodes find at the floating address, and what the leader concludes. Protocols/health.md has the rules.

public import Base
import CBOR
public import ClusterState
public import Supervision

/// The recent results of one node that asks the address and the routers, as a client does.
public struct AddressTest: WireDocument, Hashable, Sendable {
    /// The holder that these results are about. Nil if the node has never heard of one.
    public var holder: NodeID?
    /// `passes` is false without a `failure` while there are too few results.
    public var passes = false
    public var failure: String?
    /// Whether the last test has passed. `failure` stays a few tests longer.
    public var hasJustPassed = false
    /// The other nodes whose routers answer at their own addresses, and those whose routers do not.
    public var reached: [NodeID] = []
    public var unreached: [NodeID] = []

    public init(holder: NodeID?) { self.holder = holder }

    public var validated: Self? { shortened }
}

/// The leader's judgement of the floating address.
public struct AddressVerdict: WireDocument, Hashable, Sendable {
    /// A router that holds the address, as its agent has last reported it.
    public struct Holder: Codable, Hashable, Sendable {
        public let node: NodeID
        public let router: InstanceID
        /// The URLs of its workers. Nil if it has missed a change of them.
        public var workers: [String]?

        public init(_ router: InstanceID, on node: NodeID, workers: [String]) {
            self.node = node
            self.router = router
            self.workers = workers
        }
    }

    /// It stays while no agent reports a holder, and passes to the next leader.
    public var lastHolder: Holder?
    /// Whether an agent reports that holder now.
    public var isHolderKnown = false
    /// Whether no agent has reported one for longer than a restart takes.
    public var isHolderOverdue = false
    public var passes = false
    /// Set if the address fails for all of `witnesses`.
    public var failure: String?
    public var witnesses: [NodeID] = []
    /// The node whose router shall take the address.
    public var successor: NodeID?
    /// The nodes at which the address has failed recently.
    public var failed: [NodeID] = []
    /// The nodes of standby routers that are among `failed`, or that other nodes do not reach.
    public var avoided: [NodeID] = []

    public init() {}

    public var holder: NodeID? { isHolderKnown ? lastHolder?.node : nil }

    /// Whether `answers` is unknown only because a report or a first test is on its way.
    public var isPending: Bool { answers == .unknown && !isHolderOverdue && witnesses.isEmpty }

    /// Whether a client reaches a router that an agent keeps current.
    public var answers: Answer {
        if failure != nil { return .no }
        return passes && isHolderKnown ? .yes : .unknown
    }
}
