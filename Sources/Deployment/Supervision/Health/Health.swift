// What the test requests say about an engine or a router. `GroupMachine` joins it with the reports of the nodes.

public import Base

/// What the test requests and the progress of its ranks say about an instance.
public enum Health: Hashable, Sendable {
    /// The tests say nothing, so its health probe decides.
    case unknown
    /// Its last test has passed.
    case healthy
    /// Its test waits behind users, and its passes advance.
    case saturated
    /// Nothing speaks against it or for it: its test has no result yet, or its partner fails.
    case busy
    /// The period is nil if no present result counts toward an end.
    case failing(CanaryFinding, BadPeriod?)
    /// Its tests fail, and no user gets an answer. No revision has answered a test, so a restart would not help.
    case neverAnswered(CanaryFinding)

    public var finding: CanaryFinding? {
        if case .failing(let finding, _) = self { finding } else { nil }
    }

    /// The finding, also if the tests may be what is wrong.
    var toldFinding: CanaryFinding? { if case .neverAnswered(let finding) = self { finding } else { finding } }

    /// Whether the health probe does not count, and so need not generate. It may still confirm a frozen scheduler.
    public var overrulesProbe: Bool {
        switch self {
        case .unknown: false
        case .neverAnswered(let finding): !finding.evidence.isDirect
        case .healthy, .saturated, .busy, .failing: true
        }
    }
}

/// What the leader tells all nodes about the tests of an engine.
public struct TestReport: Codable, Hashable, Sendable {
    public enum Result: String, Codable, Hashable, Sendable {
        /// This generation has not answered a test yet.
        case pending
        case passed
        /// See ``Health/neverAnswered(_:)``.
        case failing
        /// The engine answers or refuses the tests, and nothing shows that its text is right.
        case unverified
    }

    /// Why a test waits although nothing has failed.
    public enum Delay: String, Codable, Hashable, Sendable {
        case saturated
    }

    public var result: Result
    /// What the tests of an unverified engine get, if that is known.
    public var symptom: CanaryFinding.Symptom?
    /// Whether only the long tests get that.
    public var isLong: Bool?
    public var delay: Delay?
    /// See ``Health/overrulesProbe``.
    public var overrulesProbe = false
    /// How many stalls have recently ended by themselves. Nil if they are few.
    public var stalls: Int?
    /// True while a question is dropped, and others pass.
    public var dropsQuestion: Bool?

    public init(_ result: Result) { self.result = result }
}

/// Test requests that fail, and why one group is to blame.
public struct CanaryFinding: Codable, Hashable, Sendable {
    public enum Symptom: Codable, Hashable, Sendable {
        case timeout
        /// The text is the response of that group, or the error of the connection.
        case error(GroupName, String)
        case wrongText(String, expected: TestQuestion.Gist)
        /// Its passes take so many times as long as those of its peers. With the two times, that is so for its best
        /// test beside the best one of an old group.
        case slow(factor: Int, best: Duration? = nil, old: Duration? = nil)

        public var isWrongText: Bool { if case .wrongText = self { true } else { false } }
    }

    public enum Evidence: Codable, Hashable, Sendable {
        /// Processes of that rank are stopped, or hang in the kernel.
        case blocked(RankPlace, BlockedProcesses)
        case frozen, otherServes, failsWithAll, otherAnswered, neverScheduled, unreachable
        case neverPassed, reportsError, computesWrongToken
        /// The route has no other group, or only this one gives no output.
        case alone
        /// Nothing shows which side is to blame.
        case unexplained

        /// Whether the engine shows its own fault, whatever the other routes do.
        var isDirect: Bool { if case .blocked = self { true } else { self == .frozen } }
        var isStop: Bool { if case .blocked(_, let processes) = self { processes.areStopped } else { false } }
    }

    /// What may explain that no token comes.
    public enum Work: String, Codable, Hashable, Sendable {
        case processesWork, unclear
    }

    /// The groups that the requests pass.
    public let route: [GroupName]
    /// The DP rank of the last group that got the requests.
    public var rank: Int?
    public var symptom: Symptom
    public let evidence: Evidence
    /// When the route was last seen to work.
    public let since: WallTime

    /// Whether other requests through the group get right answers.
    public var isPartial: Bool?
    /// Whether the test has a long prompt.
    public var isLong: Bool?
    /// Whether `rank` has a queue, although it runs nothing and awaits no transfer.
    public var isRankStalled: Bool?
    public var work: Work?
    /// The node of the group that was silent. The group has not answered since.
    public var silentNode: NodeID?
    /// Whether the group also fails its probe, or loses its output. The evidence may be only a comparison even then.
    var hasOwnSigns: Bool?
    /// Whether a leader keeps it although the tests pass. The next one does not, so elections cannot prolong it.
    var isDamped: Bool?

    public init(route: [GroupName], rank: Int? = nil, _ symptom: Symptom, _ evidence: Evidence, since: WallTime) {
        self.route = route
        self.rank = rank
        self.symptom = symptom
        self.evidence = evidence
        self.since = since
    }

    /// Whether the group shows a fault without a partner.
    var isOwnFault: Bool { evidence.isDirect || hasOwnSigns == true }

    /// Whether the partner may be at fault too, because nothing but the failing pair speaks against the group.
    public var mayLieInPair: Bool {
        let indirect: [Evidence] = [.unexplained, .reportsError, .neverPassed, .failsWithAll, .computesWrongToken]
        return route.count > 1 && indirect.contains(evidence) && !isOwnFault
    }

    /// Whether only some tests fail, and the partner passes them with another group. That is how a bad path shows.
    var isErrorOfPath: Bool { evidence == .otherServes && isPartial == true && !isGuess && isDamped != true }

    /// Whether the group still gives right answers, at least to some requests.
    public var answers: Answer {
        if isSlow || isPartial == true { return .yes }
        return work == .unclear ? .unknown : .no
    }

    public var isSlow: Bool { if case .slow = symptom { true } else { false } }
    /// Whether the tests are only late.
    public var isStall: Bool { symptom == .timeout && !evidence.isStop }
    /// A healthy engine may cause it. Every other finding is a fact.
    public var isGuess: Bool { isStall || isSlow }
}

/// What an operator should know about the tests. No decision follows from it.
public enum CanaryWarning: Codable, Hashable, Sendable {
    /// The tokens that a step gives a request, in hundredths.
    public struct Acceptance: Codable, Hashable, Sendable {
        let now, usual: Int

        init(now: Double, usual: Double) {
            func hundredths(_ tokens: Double) -> Int { Int(min(max(tokens, 0), 100) * 100) }
            self.now = hundredths(now)
            self.usual = hundredths(usual)
        }
    }

    /// Tests fail that the model has never passed.
    case neverPassed(CanaryFinding)
    /// The model does not give the known answers. `areStable`: it always gives the same ones.
    case unknownAnswers(areStable: Bool)
    case noProgressCounters(GroupName)
    case noMetrics([GroupName])
    case draftsRejected(GroupName, rank: Int, Acceptance)
}
