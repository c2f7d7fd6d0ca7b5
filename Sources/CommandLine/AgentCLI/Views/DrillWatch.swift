// Follows the effects of a drill. It uses only the status, the events and the restarts, which a person can read too.

import Base
import ClusterState
import ControlAPI
import Membership
import Node
import Shell
import Supervision

/// The result of a drill.
struct DrillReport: Codable {
    let drill: DrillKind
    let target: String
    let node: String
    let passed: Bool
    let why: String?
    let injectedAt: WallTime
    /// Set if the target was a shard.
    var shard: ShardPart?
    /// Set if the target was an agent.
    var agent: AgentPart?
    let restarted: [String]

    struct ShardPart: JSONInlined {
        /// The two times come from the clocks of two nodes.
        let injectionToDetectSeconds: Double?
        /// Whether the restart names the target of the drill as the rank that failed first.
        let namedRight: Bool
        let restart: RestartSummary?
    }

    struct AgentPart: JSONInlined {
        let seconds: Seconds
    }

    /// A value is nil if the other nodes did not notice the absence, or if the agent has not returned.
    struct Seconds: Codable {
        let detect: Double?
        let back: Double?
    }
}

/// Follows the drill until the cluster has recovered.
struct DrillWatch {
    let order: DrillOrder
    private let injection: DrillAnswer
    /// The generation of every group before the fault.
    private let generations: [String: UInt64]
    /// The newest event before the fault.
    private let lastEvent: UInt64
    private let began = currentInstant()
    private var status: ClusterStatus
    private var record: RestartSummary?
    private var lostAt: WallTime?
    private var backAt: WallTime?
    /// Why the last poll has failed. Nil if the agent answered.
    var problem: String?
    /// Whether the status has shown a problem of the target rank.
    private var wasStopped = false
    /// Since when the status shows no problem of that rank any more.
    private var resumedSince: Instant?
    private var isThawedUnnoticed = false

    /// If an agent returns within this time, the other nodes may not notice its absence.
    private static let unnoticed = Duration.seconds(15)
    /// A restarted agent needs some seconds to detect a stopped process again.
    private static let thawedFor = Duration.seconds(10)

    init(order: DrillOrder, before: ClusterStatus, lastEvent: UInt64, injection: DrillAnswer) {
        self.order = order
        self.lastEvent = lastEvent
        self.injection = injection
        status = before
        generations = before.generations
    }

    private var group: String { order.group }
    private var rank: Int { Int(order.target.drop { $0 != "/" }.dropFirst()) ?? 0 }

    var opening: String {
        let processes =
            injection.processes.count > 3
            ? "\(injection.processes.count) processes"
            : "process \(injection.processes.map(String.init).joined(separator: ", "))"
        return "\(order.title) on \(injection.node): \(processes) at " + "\(injection.injectedAt)\n"
    }

    // MARK: - Reading the status

    mutating func sees(
        _ status: ClusterStatus, _ restarts: [RestartSummary], events: [EventDocument],
        at now: Instant = currentInstant()
    ) {
        self.status = status
        problem = nil
        let before = generations[group] ?? 0
        record = restarts.last { $0.group.name == group && $0.endedGeneration.value >= before }
        guard !order.isOfShard else { return awaitThaw(at: now) }
        // An event that concerns several nodes names none of them.
        for event in events
        where event.sequence > lastEvent && event.node.map({ $0.name == injection.node }) ?? true {
            if event.kind == .lost { lostAt = lostAt ?? event.time }
            if event.kind == .joined, lostAt != nil { backAt = event.time }
        }
    }

    /// Detects that the frozen processes continue. The status shows a problem of the rank while they are stopped.
    /// Another person may continue them early.
    private mutating func awaitThaw(at now: Instant) {
        let row = status.groups.first { $0.name == group }?.ranks.first { $0.rank == rank }
        let isWell = row?.why.isEmpty ?? false
        if !isWell, row?.pid != nil { wasStopped = true }
        let resumes = wasStopped && isWell && row?.pid != nil
        resumedSince = resumes ? resumedSince ?? now : nil
        isThawedUnnoticed = resumedSince.map { now - $0 >= Self.thawedFor } ?? false
    }

    /// All groups with a new generation, including the target of the drill.
    private var restarted: [String] {
        let now = status.generations
        return generations.keys.sorted().filter { now[$0] != generations[$0] }
    }

    private var isBack: Bool {
        status.members.first { $0.node == injection.node }?.state == .alive
    }

    // MARK: - Results

    /// The state of the drill in the form that all waiting commands use.
    var goalState: GoalState {
        GoalState(pending: result == nil ? [Pending(subject: order.what.rawValue, state: progress)] : [])
    }

    private var progress: String {
        if problem != nil { return "the agent asked does not answer" }
        guard order.isOfShard else {
            return lostAt == nil ? "not noticed yet" : isBack ? "the agent is back" : "noticed"
        }
        guard record != nil else { return "not noticed yet" }
        return parts.map { "\($0.name) \(time($0.seconds, or: "…"))" }.joined(separator: ", ")
    }

    private var parts: [(name: String, seconds: Double?)] {
        RestartRecord.Part.allCases.map { ($0.rawValue, record?.seconds(of: $0)) }
    }

    private func time(_ seconds: Double?, or missing: String = "not known") -> String {
        seconds.map { "\(decimal($0, digits: 1)) s" } ?? missing
    }

    /// The result. Nil while the drill continues.
    var result: DrillReport? {
        guard problem == nil else { return nil }
        if order.isOfShard {
            guard let record else {
                return isThawedUnnoticed ? report(passed: false, why: "thawed before it was noticed") : nil
            }
            let isFailed = status.allGroups.first { $0.name == group }?.state == .failed
            guard isFailed || (record.readyAt != nil && status.ready) else { return nil }
            return report(passed: !isFailed)
        }
        let isOver = lostAt != nil || elapsed > Self.unnoticed
        guard order.what == .freezeAgent ? isThawed : isOver else { return nil }
        guard isBack, status.ready, lostAt == nil || backAt != nil else { return nil }
        return report(passed: restarted.isEmpty)
    }

    /// Whether the time of the freeze has passed. The drill does not end earlier.
    private var isThawed: Bool { elapsed > .seconds(Int64(order.seconds) + 2) }

    private var elapsed: Duration { currentInstant() - began }

    func givenUp(after limit: Duration) -> DrillReport {
        let why = problem ?? "not recovered after \(limit.wholeSeconds); `glm-agent status` shows why"
        return report(passed: false, why: why)
    }

    private func report(passed: Bool, why: String? = nil) -> DrillReport {
        var report = DrillReport(
            drill: order.what, target: order.target, node: injection.node, passed: passed, why: why,
            injectedAt: injection.injectedAt, restarted: restarted)
        if order.isOfShard {
            report.shard = DrillReport.ShardPart(
                injectionToDetectSeconds: record.map {
                    ($0.detectedAt - injection.injectedAt).inSeconds
                },
                namedRight: record?.rank?.value == rank && record?.node?.name == injection.node,
                restart: record)
        } else {
            report.agent = DrillReport.AgentPart(
                seconds: .init(detect: seconds(until: lostAt), back: seconds(until: backAt)))
        }
        return report
    }

    private func seconds(until end: WallTime?) -> Double? {
        end.flatMap { $0 >= injection.injectedAt ? ($0 - injection.injectedAt).inSeconds : nil }
    }

    /// The text output of the result.
    func text(of report: DrillReport) -> String {
        var lines: [String] = []
        if let shard = report.shard {
            lines = parts.map { "  \($0.name.padded(to: 8)) \(time($0.seconds))" }
            lines += [
                "  total    \(time(record?.totalSeconds))",
                "from the fault to its detection: \(time(shard.injectionToDetectSeconds)), "
                    + "by the clocks of two nodes",
                "cause: \(record?.cause.rawValue ?? "none"): \(record?.why ?? "")",
                "the target rank was \(shard.namedRight ? "" : "not ")named as the first",
            ]
        } else if let seconds = report.agent?.seconds {
            let missing = seconds.detect == nil ? "was never missed by the others" : "not yet"
            lines = [
                "  detect   \(time(seconds.detect, or: "not noticed"))",
                "  back     \(time(seconds.back, or: missing))",
            ]
        }
        lines += [
            "restarted: \(report.restarted.joined(separator: ", ").or("nothing"))",
            report.passed ? "passed" : "not passed\(report.why.map { ": \($0)" } ?? "")",
        ]
        return lines.text
    }
}
