// A log finding: a log line that reports a problem, with everything that can be read from it.

import Base

/// One finding in the log of one rank.
public struct LogFinding: Codable, Hashable, Sendable {
    /// The ID of the ``FailureKind``.
    public let kind: String
    /// The text for people, at most ``lineLimit`` characters.
    public let line: String
    /// When the line was written, as a range, by the wall clock of its node.
    public let time: TimeSpan
    /// The rank in the world of dies, and its die on the node. Nil if the line does not contain them.
    public let worldRank: Int?
    public let die: Int?
    /// The rank that the line blames, if any.
    public let accused: Accused?
    public internal(set) var context: LogContext
    /// The number of the line in its log. It orders findings with the same time. 0 if no log contains the finding.
    public let position: Int
    /// How often the process has logged this error so far.
    public internal(set) var count: Int

    public static let lineLimit = 700

    public init(
        kind: String, line: String, time: TimeSpan, worldRank: Int? = nil, die: Int? = nil,
        accused: Accused? = nil, context: LogContext = LogContext(), position: Int = 0,
        count: Int = 1
    ) {
        self.kind = kind
        self.line = line.shortened(to: Self.lineLimit)
        self.time = time
        self.worldRank = worldRank
        self.die = die
        self.accused = accused
        self.context = context
        self.position = position
        self.count = count
    }

    /// A fact about the host or the log. `count` is 0 if the line says that it did not happen.
    public init(_ fact: FailureKind.Fact, line: String = "", phase: LoadingProgress.Phase? = nil, count: Int = 1) {
        self.init(
            kind: fact.rawValue, line: line, time: TimeSpan(earliest: 0, latest: 0),
            context: LogContext(phase: phase), count: count)
    }

    /// The fact of how far an engine has come. Its time is `survivedUntil`, or 0 if the log shows no work.
    public init(phase: LoadingProgress.Phase?, survivedUntil: Int64?) {
        let time = survivedUntil ?? 0
        self.init(
            kind: FailureKind.Fact.phase.rawValue, line: "",
            time: TimeSpan(earliest: time, latest: time),
            context: LogContext(phase: phase))
    }

    public var role: FailureKind.Role { FailureKind.named(kind).role }

    /// The kind, with the meaning that the line and its context select.
    public var known: FailureKind { .named(kind, saying: line, in: context) }

    /// Whether the same process has logged the same error before, in the same phase.
    func repeats(_ earlier: LogFinding) -> Bool {
        kind == earlier.kind && worldRank == earlier.worldRank
            && context.phase == earlier.context.phase
            && (!FailureKind.named(kind).isGeneral || line.wording == earlier.line.wording)
    }
}

/// The rank that a line blames. The line names it by its rank or by the address of its host and its die.
public struct Accused: Codable, Hashable, Sendable {
    /// Ranks in the world of dies.
    public let worldRanks: [Int]
    /// The node rank of the first of these ranks.
    public let nodeRank: Int?
    public let address: String?
    public let die: Int?

    /// The largest number of ranks to list.
    public static let rankLimit = 16

    public init(worldRanks: [Int], nodeRank: Int?, address: String? = nil, die: Int? = nil) {
        self.worldRanks = Array(worldRanks.prefix(Self.rankLimit))
        self.nodeRank = nodeRank
        self.address = address
        self.die = die
    }
}

/// A range of possible times of one event, in microseconds since 1970.
public struct TimeSpan: Codable, Hashable, Sendable {
    public let earliest: Int64
    public let latest: Int64

    /// If `latest` is before `earliest`, it is set to `earliest`.
    public init(earliest: Int64, latest: Int64) {
        self.earliest = earliest
        self.latest = max(earliest, latest)
    }

    public var width: Int64 { latest.subtractingClamped(earliest) }
    public var middle: Int64 { earliest / 2 + latest / 2 }

    /// Converts the range to another clock, which is ahead by a value within `ahead`.
    public func shifted(by ahead: TimeSpan) -> TimeSpan {
        TimeSpan(earliest: earliest.addingClamped(ahead.earliest), latest: latest.addingClamped(ahead.latest))
    }
}

extension Int64 {
    func subtractingClamped(_ other: Int64) -> Int64 {
        let (difference, overflows) = subtractingReportingOverflow(other)
        return overflows ? (other < 0 ? .max : .min) : difference
    }

    func addingClamped(_ other: Int64) -> Int64 {
        let (sum, overflows) = addingReportingOverflow(other)
        return overflows ? (other > 0 ? .max : .min) : sum
    }
}

/// The process that wrote a log whose lines do not name their process.
public struct LogSpeaker: Hashable, Sendable {
    let tensorRank: Int?
    let pipelineRank: Int?
    /// The die that the process uses.
    let die: Int?

    /// - Parameters:
    ///   - ranks: the ranks in SGLang's format: `PP1 TP3`.
    ///   - die: the die on its node. Nil if it is unknown.
    public init(ranks: String, die: Int?) {
        let words = ranks.split(separator: " ")
        tensorRank = LogPrefix.number(after: "TP", in: words)
        pipelineRank = LogPrefix.number(after: "PP", in: words)
        self.die = die
    }
}

/// The sizes of an engine's world, from the engine's command line.
public struct EngineShape: Hashable, Sendable {
    public let tensorParallel: Int
    /// The number of dies that each node of the group contributes.
    public let diesPerNode: Int
    /// The die numbers in the order of the ranks. Empty if the engine uses the first dies.
    private let dies: [Int]

    /// Returns nil if the sizes are impossible.
    public init?(tensorParallel: Int, pipelineParallel: Int, nodes: Int, dies: [Int] = []) {
        let sizes = [tensorParallel, pipelineParallel, nodes]
        guard sizes.allSatisfy({ (1...100_000).contains($0) }), tensorParallel * pipelineParallel >= nodes
        else { return nil }
        self.tensorParallel = tensorParallel
        diesPerNode = tensorParallel * pipelineParallel / nodes
        self.dies = dies
    }

    /// The die of a world rank on its node.
    func die(of worldRank: Int) -> Int {
        let index = worldRank % diesPerNode
        return dies.indices.contains(index) ? dies[index] : index
    }

    func worldRank(tensor: Int, pipeline: Int) -> Int? {
        guard (0..<tensorParallel).contains(tensor), (0...100_000).contains(pipeline) else {
            return nil
        }
        return pipeline * tensorParallel + tensor
    }
}
