// The published form of restarts and repairs, Protocols/control.md.

public import Base
public import Supervision

/// One restart, with its cause as a sentence and the durations of its parts. `RestartRecord` explains the fields.
public struct RestartSummary: Codable, Hashable, Sendable {
    public let group: GroupName
    public let endedGeneration: Generation
    public let generation: Generation?
    public let epoch: Epoch
    public let cause: EndCause.Kind
    public let why: String
    public let node: NodeID?
    public let rank: NodeRank?
    public let failure: String?
    public let die: Int?
    /// `operator`, `leader` or `leader NAME`.
    public let askedBy: String
    public let failedAt: WallTime?
    public let detectedAt: WallTime
    public let stoppedAt: WallTime?
    public let launchedAt: WallTime?
    public let readyAt: WallTime?
    public let seconds: NamedValues<Double?>
    public let totalSeconds: Double?

    public init(_ record: RestartRecord) {
        group = record.group
        endedGeneration = record.ended
        generation = record.launched
        epoch = record.epoch
        cause = record.kind
        why = record.reason.text
        node = record.reason.place?.node
        rank = record.reason.place?.rank
        failure = record.failure
        die = record.die
        if record.isOrdered {
            askedBy = "operator"
        } else if let leader = record.leader {
            askedBy = "leader \(leader)"
        } else {
            askedBy = "leader"
        }
        failedAt = record.failedAt
        detectedAt = record.detectedAt
        stoppedAt = record.stoppedAt
        launchedAt = record.launchedAt
        readyAt = record.readyAt
        seconds = NamedValues(
            RestartRecord.Part.allCases.map {
                ($0.rawValue, record.duration(of: $0)?.publishedSeconds)
            })
        totalSeconds = record.total?.publishedSeconds
    }

    public func seconds(of part: RestartRecord.Part) -> Double? {
        seconds.elements.first { $0.name == part.rawValue }?.value
    }
}

/// The member `repairs` of a group in the status.
public struct RepairSummary: Codable, Hashable, Sendable {
    /// Outages that are over.
    public let count: Int
    /// How long they took on average; nil before the first is over.
    public let mttrSeconds: Double?
    /// Ended generations by cause.
    public let ends: NamedValues<Int>

    public init(_ tally: RepairTally) {
        count = tally.repairs
        mttrSeconds = tally.meanTimeToRepair?.publishedSeconds
        ends = NamedValues(EndCause.Kind.allCases.map { ($0.rawValue, tally.ends(by: $0)) })
    }
}

extension Duration {
    /// In whole milliseconds.
    fileprivate var publishedSeconds: Double { Double(nanoseconds / 1_000_000) / 1000 }
}
