// The input of the status without the text that engines have written. The views then run as for any other reader, so
// none of them needs a filter.

import Base
import ClusterState
import Diagnosis
import Supervision
import WireProtocol

extension StatusReport {
    var withoutEngineText: StatusReport {
        var groups = leaderView
        groups.reports = groups.reports.map(\.withoutEngineText)
        for index in groups.groups.indices {
            groups.groups[index].reason = groups.groups[index].reason?.withoutEngineText
            let symptom = groups.groups[index].tests?.symptom
            groups.groups[index].tests?.symptom = symptom?.withoutEngineText
        }
        var report = self
        report.ownReport = ownReport.withoutEngineText
        report.view = NodeView(
            configuration: configuration, agreed: view.agreed.withoutEngineText,
            consensus: consensus, nodes: view.nodes, clocks: view.clocks,
            reportTimes: view.reportTimes, reports: view.reports.mapValues(\.withoutEngineText),
            leaderView: groups, leaderViewAt: view.leaderViewAt, at: now, wall: wall)
        return report
    }
}

extension NodeReport {
    fileprivate var withoutEngineText: NodeReport {
        var report = self
        report.shards = shards.map(\.withoutEngineText)
        report.notes = notes.map { note in
            guard case .loggedError(let shard, let kind, let line, let frame, let count) = note else {
                return note
            }
            let hidden: String = FailureKind.named(kind).hiding(line)
            return .loggedError(shard, kind: kind, line: hidden, frame: frame.map(Redaction.line), count: count)
        }
        return report
    }
}
