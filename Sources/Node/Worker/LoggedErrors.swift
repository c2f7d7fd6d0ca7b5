// The errors in the logs of shards that serve. They are only shown, because failed requests must not take a group out
// of service.

import Base
import ClusterState
import Diagnosis
import Supervision
import WireProtocol

/// Selects the most telling recent error of each serving shard.
struct LoggedErrors: NodePart {
    /// How long an error is shown.
    private static let shownMicroseconds: Int64 = 120_000_000
    /// How often an error must be logged, unless its kind is known to make requests fail.
    private static let minimumCount = 3
    private static let lineLimit = 400

    let view: NodeView

    func notes(about shards: LocalShards) -> [NodeNote] {
        let running = shards.findings.byShard.keys.filter { shards.isRunning($0) }
        return running.sorted().compactMap { note(about: $0, among: shards.findings.inLog(of: $0)) }
    }

    private func note(about shard: ShardID, among findings: [LogFinding]) -> NodeNote? {
        guard let instance = state.latest(of: shard.group), instance.id == shard.id,
            let servesSince = instance.servesSince
        else { return nil }
        let oldestShown = EndTime(wall).microsecondsSinceEpoch - Self.shownMicroseconds
        let cutoff = max(oldestShown, lastStart(besides: shard.group))
        let recent = findings.filter { $0.time.latest > cutoff }
        let relevant = recent.filter { affectsService($0, of: instance.role, since: servesSince) }
        guard let best = relevant.max(by: { weight(of: $0) < weight(of: $1) }) else { return nil }
        let line = best.context.nativeOrigin ?? best.line
        return .loggedError(
            shard, kind: best.kind, line: line.shortened(to: Self.lineLimit), frame: best.context.frames.first,
            count: best.count)
    }

    private func affectsService(_ finding: LogFinding, of role: Role, since servesSince: WallTime) -> Bool {
        let kind = FailureKind.named(finding.kind)
        if kind.isSeenAlive { return true }
        // Load alone can cause a trend, and every batch repeats it.
        guard finding.count >= Self.minimumCount, !kind.isTrend else { return false }
        let since = EndTime(servesSince).microsecondsSinceEpoch
        // A router calls itself ready before it has workers, and until then it logs each probe as an error.
        if role == .router { return finding.time.earliest > since }
        return finding.context.phase == .ready || finding.time.latest > since
    }

    /// The finding with the greatest weight is shown. A lower `place` wins, because the table of `FailureKind` has
    /// special entries before general ones.
    private func weight(of finding: LogFinding) -> (Int, Int, Int, Int) {
        let kind = FailureKind.named(finding.kind)
        let roleWeight = kind.role == .hint ? 0 : 1
        return (kind.detail, roleWeight, -kind.place, finding.count)
    }

    /// When another group of engines last began to serve, in microseconds. Requests fail while a group is away, so the
    /// errors before that time are over.
    private func lastStart(besides group: GroupName) -> Int64 {
        let others = state.instances.filter { $0.name != group && $0.role.isEngine }
        let starts = others.compactMap(\.servesSince).map { EndTime($0).microsecondsSinceEpoch }
        return starts.max() ?? .min
    }
}
