// How long the leader waits, and what it does then. The rules and the status read these same values.

/// The limits of the waits for one group.
public struct Limits: Hashable, Sendable {
    private let timing: Timing
    private let load: Duration

    /// `load` is how long a load of the group takes. It is nil if none was measured.
    public init(_ timing: Timing, load: Duration? = nil) {
        self.timing = timing
        self.load = load ?? .zero
    }

    // MARK: - Limits that grow with the load. A setting bounds each of them.

    private var quarterLoad: Duration { min(load / 4, timing.patienceLimit) }
    private var oneLoad: Duration { min(load, timing.loadWaitLimit) }

    /// A node is silent. Then its group ends, and its rank moves.
    public var patience: Duration { max(timing.stableView, quarterLoad) }
    /// An engine hangs, and nothing in it works. Then it ends.
    public var hang: Duration { max(timing.unresponsiveAfter, quarterLoad) }
    /// An engine gives no token, and may still work. Then it ends.
    public var hangWithoutProof: Duration { max(timing.unresponsiveAfter * 5, oneLoad) }
    /// A group serves without a break. Then its failures no longer count.
    public var steadiness: Duration { max(timing.settleAfter, oneLoad) }
    /// Its tests keep a loaded group from the routers. Then its next test decides whether it gets requests or ends.
    public var ejection: Duration { hangWithoutProof + timing.settleAfter }
    /// Nodes have booted, and others are still absent. Then the fallback may begin.
    public var lateBoot: Duration { max(timing.planGrace, patience) }
    /// A group cannot leave an unfit node. Then the fallback begins, before the taint is renewed.
    public var unfitNode: Duration { min(patience, Self.taintRenewal - .seconds(60)) }
    /// A fallback has requests, and the wanted deployment fits. Then the return begins.
    public var fallback: Duration { max(timing.returnHold, min(load * 10, timing.returnLimit)) }

    // MARK: - Limits that follow from the settings

    /// An ejected group is slow. Then it ends.
    public var slowness: Duration { max(timing.unresponsiveAfter, timing.settleAfter) }
    /// A change is not good, and nothing loads or drains for it. Then it is taken back.
    public var trial: Duration { timing.settleAfter * 2 + timing.obstacleLimit }
    /// The processes of an ended generation stay. Then their node is left. Rank 0 and the other ranks get `stopGrace`
    /// one after the other.
    public var exit: Duration { max(timing.unresponsiveAfter, timing.stopGrace * 2 + .seconds(20)) }
    /// A fallback finishes its streams, while new requests get no answer. Then it is killed.
    public var fallbackDrain: Duration { min(timing.drainTimeout, .seconds(60)) }

    /// The launch gate blocks a group on the same nodes. Then a change is rolled back, and an operator is called.
    public var gate: Duration { timing.obstacleLimit }
    /// The launch gate blocks a group. Then the fallback begins, because each node has had its turn to be replaced.
    public func blockedLaunch(nodes: Int) -> Duration { timing.obstacleLimit * (nodes + 2) }

    /// A lost node is back. Then it gets ranks again. From the third loss in a series, each makes the time four times
    /// as long, up to 64 times.
    public func returnedNode(losses: Int) -> Duration {
        timing.returnHold * (1 << (2 * (min(max(losses, 2), 5) - 2)))
    }

    // MARK: - Fixed limits

    /// An absent agent may run ranks of a lost launch. Then they are loaded again, which may take longer.
    public static let adoption = Duration.seconds(600)
    /// A failure counts against a node. A node that crashes its engine less often is not worth a move.
    public static let failureMemory = Duration.seconds(6 * 3600)
    /// A node stays tainted after the gate has last blamed it. Nobody examines a node that the group has left.
    public static let taint = Duration.seconds(600)
    public static let taintRenewal = taint / 2
    /// A fault of a die may heal. Then it counts as serious. The vendor waits a minute, and the node needs up to two
    /// more to tell.
    public static let healing = Duration.seconds(180)
    /// After so many failures on the same nodes, another load there is not spared.
    public static let failuresOnSameNodes = 3
    /// New connections begin an examination again so many times. Then it runs to its end.
    public static let examinationRestarts = 3
    /// After so many failed returns, a fallback stays.
    public static let failedReturns = 3
}

/// How a wait ends if what it waits for does not happen.
public enum Deadline: Hashable, Sendable {
    public enum NextStep: Hashable, Sendable {
        /// The node is tainted, and the group loads on others.
        case leaveNode
        /// The group tries other nodes. Then a change is rolled back, or the fallback runs.
        case replaceLaunch
        /// The leader goes on without what it has waited for.
        case proceed
    }

    case after(Duration, then: NextStep)
    /// It ends with a load, a test, a request or another wait, which has a limit of its own.
    case inherited
    /// Only an operator can give the consent or the nodes.
    case needsOperator

    /// The time until the next step, for a wait that has lasted `elapsed`. Nil if the wait has no time of its own.
    public func remaining(after elapsed: Duration) -> Duration? {
        if case .after(let limit, _) = self { max(limit - elapsed, .zero) } else { nil }
    }

    /// The one rule that expires a ``GroupWait``.
    public func hasCome(after elapsed: Duration) -> Bool { remaining(after: elapsed) == .zero }
}

extension Limits {
    /// The switch lists all waits, so the author of a new one must decide how it ends.
    public func deadline(of wait: GroupWait) -> Deadline {
        switch wait {
        case .leftovers: .after(exit, then: .leaveNode)
        case .absentRank: .after(patience, then: .proceed)
        case .firstReport, .staleReport: .after(exit, then: .proceed)
        case .decodeTimeout(let time): .after(time, then: .proceed)
        case .router: .after(timing.obstacleLimit, then: .proceed)
        case .gateFinding: .after(gate, then: .replaceLaunch)
        case .interruption, .spare, .unplaced, .store(_, isStopped: true, _), .lostLaunch(_, _, .startOrder):
            .needsOperator
        case .lostLaunch(_, _, .holders): .after(Self.adoption, then: .proceed)
        case .examination, .admission, .store, .storeSharer, .role, .turn, .service, .steadiness, .lent, .lostLaunch:
            .inherited
        }
    }
}
