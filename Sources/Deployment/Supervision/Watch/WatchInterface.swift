// The input and the output of `ServiceWatch`.

public import Base
import Profiles

/// The HTTP server of a router, or of rank 0 of an engine.
public struct WatchedServer: Hashable, Sendable {
    /// It begins with the role, if that is known.
    public let name: GroupName
    public let http: Endpoint
    /// Whether it accepted connections when it was found. If not, it must pass a readiness probe first.
    public var wasListening = true
    /// For a prefill group: the decode groups with which it may be tested.
    public var partners: [GroupName] = []
    public var shape = PassShape([])

    public init(_ name: GroupName, at http: Endpoint) {
        self.name = name
        self.http = http
    }
}

/// What is known about the answers of a group. A later case is worse.
public enum WatchResult: Comparable, Hashable, Sendable {
    case right
    /// No test is sent, and nothing else shows a fault.
    case untested
    /// A test or a probe has no clear result yet.
    case pending
    /// See ``TestReport/Result/unverified``.
    case unverified
    case failing
}

/// Why the result of a group is not `right`.
public enum WatchReason: Hashable, Sendable {
    case group(GroupReason)
    /// Its port has closed after it had served.
    case ended
    /// Its schedulers have not renewed their snapshots for this time.
    case frozen(for: Duration)
    /// Tests through it fail, and it does not have the blame.
    case routeFails(CanaryFinding)
    case tests(TestReport)
    case noPartner
    /// A probe, or a test through a router, is still open.
    case awaitsAnswer
}

/// A change of a group, or what the agent would have done to it.
public struct WatchEvent: Hashable, Sendable {
    public enum Kind: String, Codable, Hashable, Sendable {
        case failed, wouldEject, wouldRestart, recovered
        /// The group works again in the process that the agent would have ended.
        case recoveredWithoutRestart
    }

    public let time: WallTime
    public let group: GroupName
    public let kind: Kind
    public let reason: WatchReason?
}

/// When the agent would end a group whose tests go on failing.
public struct RestartForecast: Hashable, Sendable {
    /// The time of failures that the agent still waits for. It is the shortest one if no process of the group works.
    public let wait: ClosedRange<Duration>
    /// When that time begins. Nil if no test has ever been answered: the agent restarts nothing then.
    public let since: WallTime?
}
