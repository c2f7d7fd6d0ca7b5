// Every wait has a deadline and a next step. The switch lists all waits, so the author of a new one must decide how it
// ends.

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
    /// It ends with a load, a test or a request, which has a limit of its own.
    case inherited
    /// Only an operator can give the consent or the nodes.
    case needsOperator
}

extension GroupWait {
    /// How long the leader waits for an agent that may run ranks of a lost launch. Loading them again may take longer.
    public static let adoptionLimit = Duration.seconds(600)

    /// - Parameters:
    ///   - timing: the settings in force.
    ///   - load: how long a load of the group takes; nil if none was measured.
    /// - Returns: how this wait ends at the latest.
    public func deadline(_ timing: Timing, load: Duration?) -> Deadline {
        switch self {
        case .leftovers: .after(timing.exitLimit, then: .leaveNode)
        case .absentRank: .after(timing.patience(forLoad: load), then: .proceed)
        case .firstReport: .after(timing.planGrace, then: .proceed)
        case .decodeTimeout(let time): .after(time, then: .proceed)
        case .steadiness: .after(timing.returnHold, then: .proceed)
        case .router: .after(timing.obstacleLimit, then: .proceed)
        case .gateFinding: .after(timing.obstacleLimit, then: .replaceLaunch)
        case .interruption, .spare, .unplaced, .store(_, isStopped: true), .lostLaunch(_, _, .startOrder):
            .needsOperator
        case .lostLaunch: .after(Self.adoptionLimit, then: .proceed)
        case .staleReport, .examination, .admission, .store, .storeSharer, .role, .turn, .service, .lent:
            .inherited
        }
    }
}
