// The verdict on an engine or a router. The status, the outage record, the workers of the routers and the restarts all
// follow from it.

public import Base

/// What the test requests and the progress of its ranks say about an instance.
public enum Health: Hashable, Sendable {
    /// The tests say nothing, so its health probe decides.
    case unknown
    /// It has given right answers for this time.
    case sound(for: Duration)
    /// Nothing speaks against it, but its test still waits: behind users, or for a partner that fails.
    case busy
    /// Its tests have failed for this time.
    case failing(CanaryFinding, for: Duration)

    public var finding: CanaryFinding? {
        if case .failing(let finding, _) = self { finding } else { nil }
    }
}

/// Test requests that fail, and why one group is to blame.
public struct CanaryFinding: Codable, Hashable, Sendable {
    public enum Symptom: Codable, Hashable, Sendable {
        case timeout
        /// The text is the response of that group, or the error of the connection.
        case error(GroupName, String)
        case wrongText(String, expected: TestQuestion.Gist)
        /// Its passes take so many times as long as those of its peers.
        case slow(factor: Int)
    }

    public enum Evidence: Codable, Hashable, Sendable {
        /// Processes of that rank are stopped, or hang in the kernel.
        case blocked(RankPlace, BlockedProcesses)
        case frozen, otherServes, failsWithAll, otherAnswered, neverScheduled, unreachable
        case neverPassed, reportsError, computesWrongToken
        /// The route has no other group.
        case alone
        /// Nothing shows which side is to blame.
        case unexplained
    }

    /// The groups that the requests pass.
    public let route: [GroupName]
    /// The DP rank of the last group that got the requests.
    public var rank: Int?
    public var symptom: Symptom
    public let evidence: Evidence
    /// When the route was last seen to work.
    public let since: WallTime

    public init(
        route: [GroupName], rank: Int? = nil, _ symptom: Symptom, _ evidence: Evidence,
        since: WallTime
    ) {
        (self.route, self.rank, self.symptom) = (route, rank, symptom)
        (self.evidence, self.since) = (evidence, since)
    }

    /// Whether the partner may be at fault too, because nothing but the failing pair speaks against the group.
    public var mayLieInPair: Bool {
        route.count > 1
            && [.unexplained, .reportsError, .neverPassed, .failsWithAll, .computesWrongToken]
                .contains(evidence)
    }

    /// A slow group still gives right answers.
    public var isSlow: Bool { if case .slow = symptom { true } else { false } }
}

/// What an operator should know about the tests. No decision follows from it.
public enum CanaryWarning: Codable, Hashable, Sendable {
    /// The tokens that a step gives a request, in hundredths.
    public struct Acceptance: Codable, Hashable, Sendable {
        let now, usual: Int

        init(now: Double, usual: Double) {
            let hundredths = [now, usual].map { Int(min(max($0, 0), 100) * 100) }
            (self.now, self.usual) = (hundredths[0], hundredths[1])
        }
    }

    case neverPassed(CanaryFinding)
    /// The model does not give the known answers. `areStable`: it always gives the same ones.
    case unknownAnswers(areStable: Bool)
    case noProgressCounters(GroupName)
    case noMetrics([GroupName])
    case draftsRejected(GroupName, rank: Int, Acceptance)
}
