// One kind of failure: what a log line means, and what to do about it. All kinds are in faults.yaml. Most errors are
// reported by a healthy rank that waits for another one, so each kind has a role.

import Base

public struct FailureKind: Hashable, Sendable {
    /// What a finding says about the rank that reported it. The most informative role comes first.
    public enum Role: String, Codable, Hashable, Sendable, CaseIterable {
        /// The rank itself has a problem.
        case cause
        /// The process of the rank ended or raised an unknown exception. Its log must show why.
        case unknown
        /// Another rank does not answer. It is missing, has ended or hangs.
        case witness
        /// The line says only that something failed. The reason is in the lines around it or on another rank.
        case wrapper
        /// The error only follows from the end of another rank or process. It explains nothing.
        case consequence
        /// Engines usually continue after this error. It explains a failure only if nothing else does.
        case hint
        /// The line looks like an error, and healthy engines log it too. It is never a finding.
        case noise
    }

    /// Whether another start can succeed. A wrong "cannot heal" stops a service, so a guess is always ``mayHeal``.
    public enum Outlook: String, Codable, Hashable, Sendable, CaseIterable {
        case mayHeal
        /// The same start fails again on this node. The fault is in the node: a file, a package or a device.
        case needsOtherNode
        /// The same command fails on every node.
        case needsChange
    }

    /// A stable ID for scripts: `EI0006`, `npu-memory`.
    public let id: String
    /// A short title for people.
    public internal(set) var title: String
    public let role: Role
    public internal(set) var meaning: String
    public internal(set) var remedy: String
    public internal(set) var outlook = Outlook.mayHeal
    /// Whether the text has other meanings too, and nothing in the log decides.
    public internal(set) var isGuess = false
    /// The error codes of this kind: `EI0006`, `507015`.
    public internal(set) var codes: [String] = []
    /// Who documents this kind or has seen it.
    public internal(set) var source = ""
    /// Log lines of this kind.
    public internal(set) var samples: [String] = []
    /// Whether engines also log this text and continue, for example for a missing optional module or for a port that is
    /// in use when another one is free. Such a line explains the end of a process only if it was written shortly
    /// before.
    var isSurvivable = false
    /// Whether the line explains why a running engine does not answer requests.
    public internal(set) var isSeenAlive = false
    /// Whether a request or a setting causes it in an engine that serves.
    public internal(set) var isOfSoftware = false
    /// Whether a client that cancels its request causes the line too.
    var followsCancel = false
    /// The log texts that identify this kind.
    var patterns: [String] = []
    /// The texts in frames that identify this feature.
    var frameMarks: [String] = []
    var trends: [Trend] = []
    var variants: [Variant] = []
    /// Whether the text counts only in an exception or an abort. Engines also log it as a warning.
    var needsException = false
    /// Whether the rank has waited in vain for another one, which may still be loading.
    var isWait = false
    /// Whether the line stands above a traceback that the engine survives.
    var announces = false
    /// Whether the line says only that a call of a native library has failed.
    var isOfLibrary = false
    /// The kinds of facts about the host that bear on this failure.
    var hostFacts: [String] = []

    /// Whether different errors have this kind, so that only their lines tell them apart.
    var isGeneral: Bool { [.unknown, .wrapper, .hint].contains(role) }

    /// How much a line of this kind tells about its reason. A status tells less than an unknown error, and that tells
    /// less than a known one.
    public var detail: Int { ["server-error", Self.errorLine.id].firstIndex(of: id) ?? 2 }

    /// Whether a client that cancels may have caused this line. A cancelled request does not wait for its cache until
    /// the time is over, and it makes no native library fail.
    public func mayFollowCancel(saying line: String) -> Bool {
        let hasWaitedForCache = line.contains("timed out") && line.contains("WaitingForInput")
        return followsCancel && !hasWaitedForCache && NativeError(Array(line.utf8)) == nil && line != hiddenEngineText
    }

    /// What a reader without the logs gets for a line. It is not empty if the line rules out a cancel.
    public func hiding(_ line: String) -> String {
        followsCancel && !mayFollowCancel(saying: line) ? hiddenEngineText : ""
    }

    /// Whether the numbers of many lines show this kind, and no text does.
    public var isTrend: Bool { !trends.isEmpty }

    /// The place in the table.
    public var place: Int { FaultTable.standard.place(of: id) }

    /// The numbers that select a variant.
    var numbers: [LogNumber] {
        variants.flatMap(\.conditions).compactMap {
            if case .number(let number, _) = $0 { number } else { nil }
        }.uniqued
    }

    /// Another meaning of the same kind. It applies if all its conditions hold.
    struct Variant: Hashable, Sendable {
        let conditions: [Condition]
        let title: String?
        let meaning: String
        let remedy: String
        let outlook: Outlook
        let isGuess: Bool
    }

    /// Each case holds if one of its values fits.
    enum Condition: Hashable, Sendable {
        case number(LogNumber, [ClosedRange<Double>])
        case phase([LoadingProgress.Phase])
        case text([String])

        func holds(for text: String, phase: LoadingProgress.Phase?) -> Bool {
            switch self {
            case .number(let number, let ranges):
                number.value(in: text).map { value in ranges.contains { $0.contains(value) } } ?? false
            case .phase(let phases): phases.contains { $0 == phase }
            case .text(let parts):
                PatternSet(parts.map { ($0, true) }).first(in: Array(text.utf8)) != nil
            }
        }
    }

    /// The kind with that ID. A newer agent may send an ID that this agent does not know. The result then only contains
    /// the ID.
    public static func named(_ id: String) -> FailureKind {
        FaultTable.standard.kind(named: id)
            ?? FailureKind(
                id: id, title: id, role: .unknown,
                meaning: "a kind of failure that this agent does not know",
                remedy: "ask an agent of the newest version")
    }

    /// The kind with that ID, with the meaning that the line and its context select.
    public static func named(_ id: String, saying line: String, in context: LogContext = LogContext()) -> FailureKind {
        var kind = named(id)
        let text = ([line] + context.texts).joined(separator: "\n")
        let variant = kind.variants.first { variant in
            variant.conditions.allSatisfy { $0.holds(for: text, phase: context.phase) }
        }
        if let variant {
            kind.title = variant.title ?? kind.title
            (kind.meaning, kind.remedy) = (variant.meaning, variant.remedy)
            (kind.outlook, kind.isGuess) = (variant.outlook, variant.isGuess)
        }
        // A rank that waits for another one stands in code that has no fault.
        guard [.unknown, .wrapper].contains(kind.role) || id == "request-failed",
            let feature = context.frames.compactMap(FaultTable.standard.feature).min(by: { $0.place < $1.place })
        else { return kind }
        kind.meaning += ". The frames show \(feature.title): \(feature.meaning)"
        kind.remedy += ". To avoid that code, \(feature.remedy)"
        return kind
    }

    /// All kinds in the order of the table. If a line matches several kinds, the first one counts.
    public static var all: [FailureKind] { FaultTable.standard.kinds }

    /// The kind of a log line. Nil if the line reports no known problem.
    public static func of(line: String) -> FailureKind? {
        FaultTable.standard.kind(of: Array(line.utf8))
    }

    /// The kind with that ID or error code. Nil if there is none.
    public static func explaining(_ code: String) -> FailureKind? {
        FaultTable.standard.kind(named: code) ?? FaultTable.standard.kind(withCode: code.uppercased())
    }

    /// A process ended, and its exit status is unknown.
    public static let ended = FailureKind.named("ended")
    /// A process ended with an exit code.
    public static let exited = FailureKind.named("process-exited")
    /// The process of the engine could not be started.
    public static let notStarted = FailureKind.named("not-started")
    /// Problems of a process or node that the agent observed itself. No log contains them.
    public static let schedulerLost = FailureKind.named("scheduler-lost")
    public static let stopped = FailureKind.named("process-stopped")
    public static let inKernel = FailureKind.named("process-stuck")
    public static let nodeLost = FailureKind.named("node-lost")
    /// The node is reachable, but its agent does not run.
    public static let agentAway = FailureKind.named("agent-away")
    /// The engine passes its health checks, and test requests fail.
    public static let notServing = FailureKind.named("not-serving")
    /// The last line of a traceback that matches no other kind.
    public static let exception = FailureKind.named("exception")
    /// A line that looks like an error and matches no other kind.
    public static let errorLine = FailureKind.named("error-line")
    static let stackDump = FailureKind.named("stack-dump")
    static let cutOff = FailureKind.named("traceback-cut-off")

    /// What an agent knows about its host and its shard. A finding of such a kind is no error.
    public enum Fact: String, CaseIterable, Sendable {
        case phase
        case kills = "host-kills"
        case boot = "host-boot"
        case space = "host-space"
        case mount = "host-mount"
    }

    /// The kind for a process that this signal has ended.
    public static func ended(bySignal signal: Int32) -> FailureKind {
        switch signal {
        case 7: named("process-bus-error")
        case 4...8, 11: named("process-crashed")
        default: named("process-killed")
        }
    }

    /// The kinds that only say how a process ended.
    public static let ends: Set<String> = [
        "ended", "process-exited", "process-bus-error", "process-crashed", "process-killed",
    ]

    /// The kinds that an agent observes itself. The `EndCause` already contains their line.
    public static let seenByAgents = ends.union([
        "scheduler-lost", "process-stopped", "process-stuck", "node-lost", "agent-away",
        "not-serving",
    ])
}
