// What failed test requests say about a group.

public import Base

/// A failed test request, and what follows from it.
public struct CanaryFinding: Codable, Hashable, Sendable {
    public enum Symptom: Codable, Hashable, Sendable {
        /// The text is the response of that group.
        case error(GroupName, String)
        case timeout(Duration)
    }

    public enum Verdict: Codable, Hashable, Sendable {
        /// The number of failures in a row. It is below the limit.
        case counted(Int)
        /// The failure does not count, because of this group.
        case excused(GroupName, Excuse)
        case blamed(GroupName, Evidence)
        /// The limit is reached, and nothing shows which group of the route is to blame.
        case unexplained
    }

    /// Why a failed request proves nothing.
    public enum Excuse: String, Codable, Hashable, Sendable, CaseIterable {
        case refused, loadUnknown, busy
    }

    /// Why one group of a route is to blame.
    public enum Evidence: String, Codable, Hashable, Sendable, CaseIterable {
        case noOtherWork, otherServes, otherAnswered, namedInLogs, neverScheduled
    }

    /// The groups that the request passes.
    public let route: [GroupName]
    public let symptom: Symptom
    public let verdict: Verdict

    public init(route: [GroupName], _ symptom: Symptom, _ verdict: Verdict) {
        self.route = route
        self.symptom = symptom
        self.verdict = verdict
    }

    public var endsGeneration: Bool {
        switch verdict {
        case .counted, .excused: false
        case .blamed, .unexplained: true
        }
    }
}

/// The result of the test requests after an engine has restarted alone.
public struct PairCheck: Hashable, Sendable {
    public let engine: CanaryEngine
    /// Nil if the engine works with all its partners.
    public let failure: CanaryFinding?
}
