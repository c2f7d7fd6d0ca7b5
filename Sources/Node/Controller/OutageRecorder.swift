// The leader records the level of the service when it changes. While the level is unknown, the record stays as it is.

import Base
import ClusterState
import Supervision
import WireProtocol

/// Compares the service with its record.
struct OutageRecorder: Sendable {
    /// A worse level or another cause is recorded once it has lasted this long. Its begin is recorded correctly all the
    /// same.
    private static let delay = Duration.seconds(2)

    private(set) var nextDeadline: Instant?
    /// What is not recorded yet, and when this leader first saw it.
    private var pending: (service: Service, since: Instant)?
    /// When this leader last saw the recorded level.
    private var confirmedAt: Instant?

    typealias Record = (service: Service, capacity: [RoleCapacity], since: WallTime)

    /// What must be recorded now.
    mutating func step(_ cluster: ClusterKnowledge, conditions: Conditions) -> Record? {
        nextDeadline = nil
        let (now, recorded) = (cluster.now, cluster.state.service.current)
        let isUnverified = cluster.state.running.contains {
            conditions[$0]?.tests?.result == .unverified
        }
        let judge = ServiceJudge(cluster.view) {
            cluster.state.serves($0) { instance in
                guard let summary = conditions[instance] else { return .unknown }
                // The first start ends only with an answer.
                let awaitsAnswer = recorded?.cause == .firstStart && summary.tests?.result == .pending && !isUnverified
                return awaitsAnswer && summary.answers == .yes ? .unknown : summary.answers
            }
        }
        guard let service = judge.service else { return nil }
        let level = recorded?.level ?? .notServing
        if service.level == level { confirmedAt = now }
        guard service != recorded else {
            pending = nil
            return nil
        }
        let continues = service.level == level ? pending?.service == service : pending?.service.level == service.level
        let seen = continues ? pending?.since ?? now : now
        pending = (service, seen)
        let due = recorded == nil || level.isWorse(than: service.level) ? seen : seen + Self.delay
        guard due <= now else {
            nextDeadline = due
            return nil
        }
        var since = cluster.wall + (seen - now)
        if service.level.isWorse(than: level), let failedAt = judge.failedAt {
            // An agent may have been absent for hours while its engine served.
            let earliest = confirmedAt.map { cluster.wall + ($0 - now - cluster.timing.stableView) }
            since = min(since, max(failedAt, earliest ?? failedAt))
        }
        if service.level.isWorse(than: level) {
            for summary in conditions.all where judge.missing.joined().contains(summary.group) {
                if case .failsTests(let finding, _) = summary.reason, !finding.isSlow {
                    since = min(since, finding.since)
                }
            }
        }
        return (service, judge.capacity, since)
    }
}
