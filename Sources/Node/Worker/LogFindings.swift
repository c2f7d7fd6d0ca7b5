// The problems of this node's shards, according to their logs and processes. The node keeps the findings until the next
// launch of the group. A later leader therefore gets them too, and findings after the end can still amend the
// diagnosis.
//
// If an engine does not answer or its loading makes no progress, its own log rarely gives the reason. The reason is
// usually in the CANN log of another node. Therefore all nodes of the group read these logs as soon as the leader
// considers the group degraded, long before it decides to end the generation.

import Base
import ClusterState
import Diagnosis
import Supervision
import WireProtocol

/// The known problems of one shard, and how it ended.
struct ShardFindings: Equatable, Sendable {
    var inLog: [LogFinding] = []
    var end: LogFinding?
    /// A scheduler process of the shard that has ended.
    var lost: LogFinding?
    /// Processes of the shard that are stopped or stuck in the kernel.
    var blocked: LogFinding?

    var all: [LogFinding] { inLog + [lost, blocked, end].compactMap { $0 } }
}

extension Worker {
    /// The log of a shard has a new finding. `found` contains all its findings.
    mutating func logFound(_ found: [LogFinding], in shard: ShardID) {
        guard shard.generation >= state.record(of: shard.group).generation, logFindings[shard]?.inLog ?? [] != found
        else { return }
        logFindings[shard, default: ShardFindings()].inLog = found
    }

    /// Records what this node saw of a shard's processes and no log contains: a lost scheduler, or processes that are
    /// stopped or stuck.
    mutating func foundProcesses(of shard: ShardID, blockedBefore: BlockedProcesses?) {
        guard let report = shards[shard]?.report else { return }
        if report.state == .unresponsive, let reason = report.reason, let ended = report.endedAt?.microsecondsSinceEpoch
        {
            logFindings[shard, default: ShardFindings()].lost = LogFinding(
                kind: FailureKind.schedulerLost.id, line: reason.text, time: TimeSpan(earliest: ended, latest: ended))
        }
        guard report.blocked != blockedBefore else { return }
        let latest = EndTime(wall).microsecondsSinceEpoch
        logFindings[shard, default: ShardFindings()].blocked = report.blocked.map {
            LogFinding(
                kind: $0.failureKind.id, line: $0.text,
                time: TimeSpan(earliest: latest - Self.blockedFor, latest: latest))
        }
    }

    /// A process is reported as stopped or stuck only after this time, in microseconds.
    private static let blockedFor: Int64 = 10_000_000

    /// Records the end of a process as a finding. It may be the only finding of a rank.
    mutating func foundEnd(of shard: ShardID) {
        guard let report = shards[shard]?.report, report.state.isOver, let reason = report.reason else { return }
        let ended = (report.endedAt ?? EndTime(report.since)).microsecondsSinceEpoch
        logFindings[shard, default: ShardFindings()].end = LogFinding(
            kind: reason.failureKind.id, line: reason.text, time: TimeSpan(earliest: ended, latest: ended))
    }

    // MARK: - Errors of shards that serve

    /// An error is a note for this time, in microseconds, if it makes requests fail or was logged so often.
    private static let errorNote: (time: Int64, count: Int) = (120_000_000, 3)

    /// The most telling recent error of each serving shard. It is only shown, because failed requests must not take a
    /// group out of service.
    var loggedErrorNotes: [NodeNote] {
        logFindings.keys.sorted().compactMap { shard in
            guard shards[shard]?.isRunning == true, let latest = state.latest(of: shard.group),
                latest.id == shard.id,
                let since = latest.servesSince.map({ EndTime($0).microsecondsSinceEpoch })
            else { return nil }
            let limit = max(EndTime(wall).microsecondsSinceEpoch - Self.errorNote.time, lastStart(besides: shard.group))
            let recent = (logFindings[shard]?.inLog ?? []).filter {
                // A router calls itself ready before it has workers, and until then it logs each probe as an error.
                let isInService =
                    latest.role == .router
                    ? $0.time.earliest > since
                    : $0.context.phase == .ready || $0.time.latest > since
                let kind = FailureKind.named($0.kind)
                // Load alone can cause a trend, and every batch repeats it.
                let repeats = $0.count >= Self.errorNote.count && isInService && !kind.isTrend
                return $0.time.latest > limit && (repeats || kind.isSeenAlive)
            }
            // The table has special entries before general ones.
            func weight(_ found: LogFinding) -> (Int, Int, Int, Int) {
                let kind = FailureKind.named(found.kind)
                return (kind.detail, kind.role == .hint ? 0 : 1, -kind.place, found.count)
            }
            return recent.max { weight($0) < weight($1) }.map {
                .loggedError(
                    shard, kind: $0.kind,
                    line: ($0.context.nativeOrigin ?? $0.line).shortened(to: 400),
                    frame: $0.context.frames.first, count: $0.count)
            }
        }
    }

    /// When another group of engines last began to serve, in microseconds. Requests fail while a group is away, so the
    /// errors before that time are over.
    private func lastStart(besides group: GroupName) -> Int64 {
        state.instances.filter { $0.name != group && $0.role.isEngine }
            .compactMap { $0.servesSince.map { EndTime($0).microsecondsSinceEpoch } }.max() ?? .min
    }

    // MARK: - The logs of CANN

    /// Reads the CANN logs once each time a group becomes degraded.
    mutating func readLogsNow() {
        guard !alreadyRead.isEmpty || shards.keys.contains(where: { isSuspect($0) }) else { return }
        for shard in shards.keys.sorted() where shards[shard]?.isRunning == true {
            guard isSuspect(shard) else {
                alreadyRead.remove(shard)
                continue
            }
            guard alreadyRead.insert(shard).inserted else { continue }
            actions.append(.readLogsNow(shard))
        }
        alreadyRead.formIntersection(shards.keys)
    }

    /// Whether this node sees a problem with the shard, or the leader considers its group degraded.
    private func isSuspect(_ shard: ShardID) -> Bool {
        guard let report = shards[shard]?.report else { return false }
        if report.state == .unresponsive || (report.state == .ready && !report.isHealthy) {
            return true
        }
        return [.degraded, .down].contains(leaderView[shard.group]?.condition)
    }
}
