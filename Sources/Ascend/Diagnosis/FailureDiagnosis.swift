// The conclusion about which rank failed first. All ranks of a group end within seconds, most of them because one rank
// failed. Three things identify this rank: what each log says (most errors only say that another rank is missing), the
// time of each line (with the error of the clocks), and which rank the others blame.

public import Base

/// What a reader who may not see the logs gets in place of a text of an engine.
public let hiddenEngineText = "(only the role read sees the text of an engine)"

/// A log finding of one rank, with its time converted to the leader's clock.
public struct RankFinding: Hashable, Sendable {
    public let rank: NodeRank
    public let node: NodeID
    public let finding: LogFinding
    public let time: TimeSpan

    public init(rank: NodeRank, node: NodeID, finding: LogFinding, time: TimeSpan) {
        self.rank = rank
        self.node = node
        self.finding = finding
        self.time = time
    }

    var role: FailureKind.Role { finding.role }

    /// Whether the finding only says that a process ended, without a reason.
    var isEnd: Bool { FailureKind.ends.contains(finding.kind) || isEndOfChild }

    /// Whether the process that ended may be one of the engine's children.
    var isEndOfChild: Bool { ["scheduler-lost", "child-killed", "crashed"].contains(finding.kind) }
}

/// Why a generation ended, according to its logs.
public struct FailureDiagnosis: Codable, Hashable, Sendable {
    /// The ID of the ``FailureKind``.
    public let kind: String
    /// The rank that failed first.
    public let rank: NodeRank
    public let node: NodeID
    /// The rank in the world of dies. Nil if it is unknown.
    public let worldRank: Int?
    public let die: Int?
    /// The log line that shows the failure. If ``accuser`` is set, this line comes from the accuser's log.
    public let line: String
    /// The range of possible times of the failure, by the leader's clock.
    public let time: TimeSpan
    /// The rank that reported the failure, if the failed rank reported nothing itself.
    public let accuser: NodeRank?
    /// Other ranks that may have failed first, because their times overlap.
    public let tiedRanks: [NodeRank]
    /// The findings of the other ranks, sorted by time.
    public let otherFindings: [OtherRank]
    public let context: LogContext
    /// Set if the text that selects the meaning was removed.
    private var selected: FailureKind?

    private enum CodingKeys: CodingKey {
        case kind, rank, node, worldRank, die, line, time, accuser, tiedRanks, otherFindings
        case context
    }

    /// A finding of another rank.
    public struct OtherRank: Codable, Hashable, Sendable {
        public let rank: NodeRank
        public let node: NodeID
        public let kind: String
        public let line: String
        /// The time after the first failure. It is negative if this line was written earlier or the clocks differ.
        public let milliseconds: Int64

        public init(rank: NodeRank, node: NodeID, kind: String, line: String, milliseconds: Int64) {
            self.rank = rank
            self.node = node
            self.kind = kind
            self.line = line.shortened(to: FailureDiagnosis.otherLineLimit)
            self.milliseconds = milliseconds
        }
    }

    /// Limits for the size of a diagnosis, because Raft replicates it to every node.
    public static let otherFindingLimit = 12
    public static let otherLineLimit = 240

    public init(
        kind: String, rank: NodeRank, node: NodeID, worldRank: Int?, die: Int?, line: String,
        time: TimeSpan, accuser: NodeRank?, tiedRanks: [NodeRank], otherFindings: [OtherRank],
        context: LogContext = LogContext()
    ) {
        self.kind = kind
        self.rank = rank
        self.node = node
        self.worldRank = worldRank
        self.die = die
        self.line = line
        self.time = time
        self.accuser = accuser
        self.tiedRanks = tiedRanks
        self.otherFindings = otherFindings
        self.context = context
    }

    /// The kind, with the meaning that the line and its context select.
    public var known: FailureKind {
        context.nativeError.map { inTable.explained(by: $0) } ?? inTable
    }

    /// What the table says. It quotes no text of the engine.
    private var inTable: FailureKind { selected ?? .named(kind, saying: line, in: context) }

    /// The same conclusion without the lines of the logs. The frames stay as far as they name known code.
    public var withoutEngineText: FailureDiagnosis {
        replacingLines(
            with: { _ in hiddenEngineText },
            in: LogContext(phase: context.phase, frames: context.frames.map(Redaction.line), host: context.host))
    }

    /// The same conclusion with only the known phrases of its lines.
    public var redacted: FailureDiagnosis {
        replacingLines(
            with: Redaction.line,
            in: LogContext(
                phase: context.phase, message: context.message.map(Redaction.line),
                frames: context.frames.map(Redaction.line), origin: context.origin.map(Redaction.line),
                nearby: context.nearby.map(Redaction.line), host: context.host))
    }

    private func replacingLines(with replacement: (String) -> String, in context: LogContext) -> FailureDiagnosis {
        func hidden(_ line: String, _ kind: String) -> String {
            line.isEmpty || FailureKind.seenByAgents.contains(kind) ? "" : replacement(line)
        }
        var shown = FailureDiagnosis(
            kind: kind, rank: rank, node: node, worldRank: worldRank, die: die,
            line: hidden(line, kind), time: time, accuser: accuser, tiedRanks: tiedRanks,
            otherFindings: otherFindings.map {
                OtherRank(
                    rank: $0.rank, node: $0.node, kind: $0.kind, line: hidden($0.line, $0.kind),
                    milliseconds: $0.milliseconds)
            },
            context: context)
        shown.selected = inTable
        return shown
    }

    /// The uncertainty of the time in milliseconds, in each direction.
    public var marginMilliseconds: Int64 {
        time.width / 2000 + 1
    }

    /// Whether this diagnosis should replace an earlier one, because its conclusion differs or it has more evidence.
    public func says(moreThan other: FailureDiagnosis?) -> Bool {
        guard let other else { return true }
        return kind != other.kind || rank != other.rank || die != other.die || line != other.line
            || tiedRanks != other.tiedRanks || otherFindings.count > other.otherFindings.count
            || context.host.count > other.context.host.count || known.title != other.known.title
    }

    /// Whether another start can succeed. An engine that has served has shown that it can.
    public var outlook: FailureKind.Outlook {
        let known = known
        return known.isGuess || context.phase == .ready ? .mayHeal : known.outlook
    }

    /// Whether the failure came from outside of the engine, so that it says nothing about the next start. A kill for
    /// lack of memory is no accident.
    public var isAccident: Bool {
        let outside: [FailureKind] = [
            .ended, .ended(bySignal: 9), .named("child-killed"), .stopped, .schedulerLost,
            .nodeLost, .agentAway, .notServing,
        ]
        return outside.contains { $0.id == kind } && !context.hasOutOfMemoryKill
    }

    /// Equal for two generations that show the same failure. Times, pids, addresses, ranks and nodes do not count.
    public var signature: String {
        guard FailureKind.named(kind).isGeneral else { return kind }
        let words = context.frames.first.map { [$0[...]] + line.wording.prefix(1) } ?? line.wording
        return "\(kind) \(words.joined(separator: " ").utf8.fnv1a)"
    }

    /// For example `rank 3 on node-2, die 5`.
    public var place: String { "rank \(rank) on \(node)" + (die.map { ", die \($0)" } ?? "") }

    /// One line for the list of events. It is empty if the failure is only known from an agent's observation, because
    /// the event's cause already contains that.
    public var summary: String {
        let known = known
        guard !FailureKind.seenByAgents.contains(kind) else { return "" }
        let source = accuser.map { "rank \($0) says: " } ?? ""
        let code = known.id == known.id.uppercased() ? " (\(known.id))" : ""
        return "\(place): \(known.title)\(code): \(source)\(line.shortened(to: 300))\(caveat)"
    }

    /// A note about the other ranks that may have failed first. It is empty if there are none.
    public var caveat: String {
        guard !tiedRanks.isEmpty else { return "" }
        let others = tiedRanks.map { "rank \($0)" }.joined(separator: " or ")
        guard marginMilliseconds < 3_600_000 else {
            return " (or \(others): the lines have no times)"
        }
        return " (or \(others): the times are known only within " + "±\(marginMilliseconds) ms)"
    }
}
