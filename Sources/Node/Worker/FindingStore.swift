// The problems of this node's shards, according to their logs and processes. The node keeps the findings until the next
// launch of the group. A later leader therefore gets them too, and findings after the end can still amend the
// diagnosis.

import Ascend
import Base
import ClusterState
import Diagnosis
import Supervision
import WireProtocol

/// The known problems of one shard, and how it ended.
struct ShardProblems: Equatable, Sendable {
    var inLog: [LogFinding] = []
    var end: LogFinding?
    /// A scheduler process of the shard that has ended.
    var lost: LogFinding?
    /// Processes of the shard that are stopped or stuck in the kernel.
    var blocked: LogFinding?

    var all: [LogFinding] { inLog + [lost, blocked, end].compactMap { $0 } }
}

/// The findings of the shards on this node.
struct FindingStore: Sendable {
    /// A process is reported as stopped or stuck only after this time.
    private static let blockedMicroseconds: Int64 = 10_000_000

    private(set) var byShard: [ShardID: ShardProblems] = [:]

    func inLog(of shard: ShardID) -> [LogFinding] { byShard[shard]?.inLog ?? [] }

    /// Replaces the findings in the log of a shard.
    mutating func recordLog(_ found: [LogFinding], of shard: ShardID, in state: ReplicatedState) {
        guard !Self.isOutdated(shard, in: state), found != inLog(of: shard) else { return }
        byShard[shard, default: ShardProblems()].inLog = found
    }

    /// Records the end of a scheduler process, if `report` shows one. No log contains it.
    mutating func recordLostScheduler(of shard: ShardID, from report: ShardReport) {
        guard report.state == .unresponsive, let reason = report.reason, let endedAt = report.endedAt else { return }
        let ended = endedAt.microsecondsSinceEpoch
        byShard[shard, default: ShardProblems()].lost = LogFinding(
            kind: FailureKind.schedulerLost.id, line: reason.text, time: TimeSpan(earliest: ended, latest: ended))
    }

    /// Records the processes that are stopped or stuck. Nil removes that finding.
    mutating func recordBlocked(_ blocked: BlockedProcesses?, of shard: ShardID, at wall: WallTime) {
        let latest = EndTime(wall).microsecondsSinceEpoch
        byShard[shard, default: ShardProblems()].blocked = blocked.map {
            LogFinding(
                kind: $0.failureKind.id, line: $0.text,
                time: TimeSpan(earliest: latest - Self.blockedMicroseconds, latest: latest))
        }
    }

    /// Records the end of a shard, if `report` shows one. It may be the only finding of a rank.
    mutating func recordEnd(of shard: ShardID, from report: ShardReport) {
        guard report.state.isOver, let reason = report.reason else { return }
        let ended = (report.endedAt ?? EndTime(report.since)).microsecondsSinceEpoch
        byShard[shard, default: ShardProblems()].end = LogFinding(
            kind: reason.failureKind.id, line: reason.text, time: TimeSpan(earliest: ended, latest: ended))
    }

    mutating func removeOutdated(in state: ReplicatedState) {
        byShard = byShard.filter { !Self.isOutdated($0.key, in: state) }
    }

    private static func isOutdated(_ shard: ShardID, in state: ReplicatedState) -> Bool {
        shard.generation < state.record(of: shard.group).generation
    }

    /// The findings of all shards, for the leader.
    func message(from node: NodeID) -> NodeLogReport {
        let shards = byShard.sorted { $0.key < $1.key }.map { ShardLogReport(shard: $0.key, findings: $0.value.all) }
        return NodeLogReport(node: node, shards: shards)
    }
}
