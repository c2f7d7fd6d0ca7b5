// The history of restarts. A record begins when a generation ends and is complete when the next one serves. It has the
// cause, who ordered the restart, and the duration of each part. The records are replicated, so they survive a change
// of leader, and their number is limited. Their only effect on decisions is the order of groups in a rollout. All times
// are by the leaders' clocks.

public import Base
import Diagnosis
public import Supervision

/// One restart of a group.
public struct RestartRecord: Codable, Hashable, Sendable {
    /// The parts of a restart, in order.
    public enum Part: String, Hashable, Sendable, CaseIterable {
        /// From the failure to the leader's decision.
        case detect
        /// Until all ranks of the old generation have ended.
        case stop
        /// Until the next launch, including waits such as the backoff.
        case start
        /// Until the group serves.
        case ready
    }

    /// The sequence number of the event with which it began.
    public let number: UInt64
    public let group: GroupName
    /// The generation that ended.
    public let ended: Generation
    /// The next generation; nil until it is launched.
    public internal(set) var launched: Generation?
    /// The epoch of the plan with which the group was launched again; before that, the epoch when the old generation
    /// ended.
    public internal(set) var epoch: Epoch
    public internal(set) var reason: EndReason
    /// The kind of failure and the die, according to the logs.
    public internal(set) var failure: String?
    public internal(set) var die: Int?
    /// Whether an operator ordered the restart or the change that caused it.
    public let isOrdered: Bool
    /// The leader that decided; nil if unknown.
    public let leader: NodeID?
    /// When the failure happened; nil if unknown or if there was none.
    public let failedAt: WallTime?
    public let detectedAt: WallTime
    public internal(set) var stoppedAt: WallTime?
    public internal(set) var launchedAt: WallTime?
    public internal(set) var readyAt: WallTime?

    public var kind: EndCause.Kind { reason.kind }

    /// How long a part took. Nil if its begin or end is unknown, or if the clocks of two leaders differ too much.
    public func duration(of part: Part) -> Duration? {
        switch part {
        case .detect: Self.time(from: failedAt, to: detectedAt)
        case .stop: Self.time(from: detectedAt, to: stoppedAt)
        case .start: Self.time(from: stoppedAt, to: launchedAt)
        case .ready: Self.time(from: launchedAt, to: readyAt)
        }
    }

    /// From the failure, or else from its detection, until the group served again.
    public var total: Duration? { Self.time(from: failedAt ?? detectedAt, to: readyAt) }

    static func time(from start: WallTime?, to end: WallTime?) -> Duration? {
        guard let start, let end, start <= end else { return nil }
        return .nanoseconds((end - start).nanoseconds)
    }
}

/// How often a group has ended, and how long its repairs took.
public struct RepairTally: Hashable, Sendable {
    public let group: GroupName
    /// Since when the group does not serve because of a failure or a lost node; nil while it serves.
    public internal(set) var outageSince: WallTime?
    /// The number of finished outages and their total duration.
    public internal(set) var repairs = 0
    public internal(set) var milliseconds: Int64 = 0
    /// The number of ended generations per cause, in the order of `EndCause.Kind.allCases`.
    public internal(set) var ends: [Int] = []

    /// The mean time to repair; nil before the first repair.
    public var meanTimeToRepair: Duration? {
        repairs > 0 ? .milliseconds(milliseconds / Int64(repairs)) : nil
    }

    public func ends(by kind: EndCause.Kind) -> Int {
        guard let index = EndCause.Kind.allCases.firstIndex(of: kind), index < ends.count else { return 0 }
        return ends[index]
    }

    mutating func count(_ kind: EndCause.Kind) {
        guard let index = EndCause.Kind.allCases.firstIndex(of: kind) else { return }
        if ends.count <= index { ends += Array(repeating: 0, count: index + 1 - ends.count) }
        ends[index] += 1
    }
}

/// The restarts of all groups.
public struct RestartHistory: Hashable, Sendable {
    /// The number of records that are kept.
    public static let limit = 200

    /// In the order in which the generations ended; at most ``limit``.
    public internal(set) var records: [RestartRecord] = []
    /// One tally per group. Tallies are kept when old records are dropped.
    public internal(set) var tallies: [RepairTally] = []
    /// The leader of the newest known term.
    public internal(set) var leader: NodeID?

    public func tally(of group: GroupName) -> RepairTally {
        tallies.first { $0.group == group } ?? RepairTally(group: group)
    }

    /// The group's latest restart, complete or not.
    public func last(of group: GroupName) -> RestartRecord? {
        records.last { $0.group == group }
    }

    /// The restarts of a group since it last served, newest first; empty if it serves.
    public func sinceServed(_ group: GroupName) -> [RestartRecord] {
        Array(records.filter { $0.group == group }.reversed().prefix { $0.readyAt == nil })
    }

    /// The restart that launched this generation.
    public func record(of group: GroupName, launched generation: Generation) -> RestartRecord? {
        records.last { $0.group == group && $0.launched == generation }
    }

    // MARK: - What happens

    /// Adds a record. `hasServed`: the ended generation had served, so its failure begins an outage.
    mutating func ended(_ record: RestartRecord, hasServed: Bool) {
        records.append(record)
        if records.count > Self.limit { records.removeFirst(records.count - Self.limit) }
        change(record.group) { tally in
            tally.count(record.kind)
            switch record.kind {
            case .failure where hasServed, .nodeLost where hasServed:
                if tally.outageSince == nil { tally.outageSince = record.failedAt ?? record.detectedAt }
            case .byOperator: tally.outageSince = nil
            case .failure, .nodeLost, .planChanged, .dependency: break
            }
        }
    }

    /// That generation continues, so the restarts that began with its retirement did not happen.
    mutating func withdraw(_ group: GroupName, since generation: Generation) {
        records.removeAll { $0.group == group && $0.ended >= generation }
    }

    /// An operator stops, starts or restarts the group, or all groups. The outage no longer counts as a repair.
    mutating func ordered(_ group: GroupName?) {
        for index in tallies.indices where group == nil || tallies[index].group == group {
            tallies[index].outageSince = nil
        }
    }

    mutating func launched(
        _ group: GroupName, _ generation: Generation, epoch: Epoch, stoppedAt: WallTime?, at time: WallTime
    ) {
        changeLast(of: group) { record in
            guard record.launched == nil, record.ended < generation else { return }
            record.launched = generation
            record.epoch = epoch
            record.stoppedAt = stoppedAt
            record.launchedAt = time
        }
    }

    mutating func serves(_ group: GroupName, _ generation: Generation, at time: WallTime) {
        changeLast(of: group) { record in
            if record.launched == generation { record.readyAt = time }
        }
        guard let since = tally(of: group).outageSince else { return }
        change(group) { tally in
            tally.outageSince = nil
            guard let took = RestartRecord.time(from: since, to: time) else { return }
            tally.repairs += 1
            tally.milliseconds += took.nanoseconds / 1_000_000
        }
    }

    mutating func diagnosed(_ group: GroupName, _ generation: Generation, _ diagnosis: FailureDiagnosis) {
        changeLast(of: group) { record in
            guard record.ended == generation else { return }
            record.failure = diagnosis.kind
            record.die = diagnosis.die
        }
    }

    private mutating func changeLast(of group: GroupName, _ body: (inout RestartRecord) -> Void) {
        guard let index = records.lastIndex(where: { $0.group == group }) else { return }
        body(&records[index])
    }

    private mutating func change(_ group: GroupName, _ body: (inout RepairTally) -> Void) {
        var tally = tally(of: group)
        body(&tally)
        tallies.put(tally, sortedBy: \.group)
    }
}
