// How the state of earlier releases opens. A row only grows at its end, so an old row is a short one. Each function
// reads the fields that came after 2.0, and gives a missing one the value that it had then.
// Tests/Support/Releases has the recorded state of each release.
//
// The right answers of a revision stay as they were stored. Those of 2.1 lack the long probe, which
// `CanaryEngine.predatesLongTests` tells. Those before 3.0 may all be empty; see `needsKnownAnswer(inRevision:)`.

import Base
import CBOR
import Planning
import Supervision

extension Deployment {
    /// Both came in 3.0. The leader records a missing setup from its file: ``ReplicatedState/recordingSetups(by:)``.
    mutating func readLaterFields(_ fields: inout CBORReader) throws(CBORError) {
        setup = try fields.isAtEnd ? nil : fields.next()
        routing = try fields.isAtEnd ? nil : fields.next()
    }
}

extension Policy {
    /// Two came in 2.1, and the last in 3.0.
    mutating func readLaterFields(_ fields: inout CBORReader) throws(CBORError) {
        if !fields.isAtEnd { returnsFromFallback = try fields.next() }
        if !fields.isAtEnd { hasRandomWeights = try fields.next() }
        if !fields.isAtEnd { maxSlowdownPercent = try fields.next() }
    }
}

extension Timing {
    /// So many of `durations` stand in the first list of a row. The others came in 2.2.
    static let firstDurations: Int = 12

    static func laterDurations(_ fields: inout CBORReader) throws(CBORError) -> [Duration]? {
        try fields.isAtEnd ? nil : fields.next()
    }
}

extension Revision {
    mutating func readLaterFields(_ fields: inout CBORReader) throws(CBORError) {
        // 2.0 returns to every revision that has served.
        isGood = try fields.isAtEnd ? isProven : fields.next()
        speeds = try fields.isAtEnd ? nil : fields.next()
    }
}

extension Instance {
    mutating func readLaterFields(_ fields: inout CBORReader) throws(CBORError) {
        // 2.1 counts the ejections here.
        _ = try fields.next() as Int
        // 2.0 records no first answer. It counts an engine as ready while that gets requests.
        let isServingEngine: Bool = role.isEngine && takesTraffic
        hasPassed = try fields.isAtEnd ? isServingEngine : fields.next()
        stageSince = try fields.isAtEnd ? (servesSince ?? launchedAt).map(LogTime.init(stored:)) : fields.next()
        weights = try fields.isAtEnd ? nil : fields.next()
    }
}

extension GroupFailure {
    /// It came in 2.2.
    mutating func readLaterFields(_ fields: inout CBORReader) throws(CBORError) {
        if !fields.isAtEnd { isAtFirstTest = try fields.next() }
    }
}

extension GroupRecord {
    mutating func readLaterFields(_ fields: inout CBORReader, _ series: FormerSeries) throws(CBORError) {
        wasDown = try fields.isAtEnd ? false : fields.next()
        // 2.1 and 2.2 count the failures of a trial here.
        if !fields.isAtEnd { _ = try fields.next() as Int }
        if fields.isAtEnd {
            ends = series.history
            // 2.1 may have measured a step of the wall clock.
            lastLoad = lastLoad.map { min($0, Timing().loadWaitLimit) }
        } else {
            ends = try fields.next()
        }
        gaveWrongText = try fields.isAtEnd ? false : fields.next()
    }
}

/// The counters that 2.1 has in place of `EndHistory`.
struct FormerSeries: WireDocument {
    let count, failedStarts: Int
    var failures: [NodeEvidence] = []

    init(_ ends: EndHistory) {
        count = ends.failures
        failedStarts = ends.failedStarts
    }

    var history: EndHistory {
        let never = LogTime(stored: WallTime(millisecondsSinceEpoch: 0))
        var ends = EndHistory()
        for age in (0..<min(max(count, failures.count), EndHistory.limit)).reversed() {
            let evidence = failures.dropLast(age).last
            var end = End(.failure, revision: 0, at: evidence?.time ?? never)
            end.evidence = evidence
            end.isFailedStart = age < failedStarts
            end.recovery = age < count ? .pending : .steady
            ends.add(end)
        }
        return ends
    }
}

extension ReplicatedState {
    /// Nil if the last leader was of 2.1, which has written wall times in place of those of the log.
    public var runningClock: LogClock? { clock?.term == electedTerm ? clock : nil }

    /// A leader of 2.1 has recorded no waits, no bad times and no starts of stages. So they begin now.
    public mutating func restartWaits(_ stamp: Stamp) {
        waits = []
        badTimes = []
        userFailures = nil
        for index in instances.indices where instances[index].hasLoaded { instances[index].stageSince = stamp.time }
    }

    /// The author. A rollback of 2.0 may have restored a fallback, and then counts as that one.
    func origin(of revision: Revision) -> Revision.Author {
        guard case .undo(let failed, _, _) = revision.author else { return revision.author }
        let restored = revisions.last { $0.number < failed && $0.deployment == revision.deployment }
        // `restored` must be older than `revision`, so that the recursion ends.
        guard let restored, restored.number < revision.number, restored.isProven else { return revision.author }
        guard case .fallback(let wanted) = origin(of: restored) else { return revision.author }
        return .fallback(of: wanted)
    }
}
