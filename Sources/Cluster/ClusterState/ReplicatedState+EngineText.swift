// The state and its events without the text that engines have written, for readers who may not see the logs.

import Base
import Diagnosis
import Supervision

extension ReplicatedState {
    /// Only for views. No decision may be based on it.
    public var withoutEngineText: ReplicatedState {
        var state = self
        state.groups = groups.map(\.withoutEngineText)
        state.instances = instances.map(\.withoutEngineText)
        for (index, record) in badTimes.enumerated() {
            state.badTimes[index].value.finding = record.value.finding?.withoutEngineText
        }
        state.events = events.map(\.withoutEngineText)
        state.restartHistory.records = restartHistory.records.map(\.withoutEngineText)
        state.revisions = revisions.map { revision in
            guard case .undo(let failed, let id, let reason) = revision.author else {
                return revision
            }
            return Revision(
                number: revision.number, time: revision.time,
                author: .undo(of: failed, id, reason.withoutEngineText),
                deployment: revision.deployment, strategy: revision.strategy,
                isProven: revision.isProven, rightAnswers: revision.rightAnswers,
                isGood: revision.isGood)
        }
        return state
    }
}

extension GroupRecord {
    /// `ends` stays, because the restart rule compares its lines. No view shows them.
    fileprivate var withoutEngineText: GroupRecord {
        var record = self
        record.lastEnd = lastEnd?.withoutEngineText
        if let cause = lastFailure?.cause { record.lastFailure?.cause = cause.withoutEngineText }
        return record
    }
}

extension Instance {
    /// The reasons of a retirement and of a drain have no such text.
    fileprivate var withoutEngineText: Instance {
        var instance = self
        if case .ended(let reason) = stage { instance.stage = .ended(reason.withoutEngineText) }
        if case .ejected(let finding) = stage {
            instance.stage = .ejected(finding.withoutEngineText)
        }
        return instance
    }
}

extension RestartRecord {
    fileprivate var withoutEngineText: RestartRecord {
        var record = self
        record.reason = reason.withoutEngineText
        return record
    }
}

extension ClusterEvent {
    public var withoutEngineText: ClusterEvent {
        let shown: Content =
            switch content {
            case .undone(let revision, let restored, let id, let reason):
                .undone(revision: revision, returnsTo: restored, id, reason.withoutEngineText)
            case .retired(let id, let reason): .retired(id, reason.withoutEngineText)
            case .ejected(let id, let finding): .ejected(id, finding.withoutEngineText)
            case .launched(let group, let generation, let end):
                .launched(group, generation, after: end?.withoutEngineText)
            case .ended(let group, let generation, let cause):
                .ended(group, generation, cause.withoutEngineText)
            case .gaveUp(let id, let cause, let rule): .gaveUp(id, cause.withoutEngineText, rule)
            case .diagnosed(let group, let generation, let diagnosis):
                .diagnosed(group, generation, diagnosis.withoutEngineText)
            case .ready(let group, let generation, let load, let restart):
                .ready(group, generation, load: load, restart: restart?.withoutEngineText)
            case .deployed, .rolloutAtOnce, .fellBack, .retried, .admitted, .withdrawn, .reinstated,
                .planned, .adopted, .impaired,
                .settled, .wanted, .restarted, .elected, .joined, .lost, .cordoned, .added,
                .removed, .voterSet, .recovered, .invited, .uninvited, .identified, .revoked,
                .ordered, .notServing, .reduced, .serving, .restored:
                content
            }
        return ClusterEvent(sequence: sequence, time: time, content: shown, askedBy: askedBy)
    }
}
