// Finds the rank that has caused a failure. If rank 0 does not answer, it is mostly waiting for another rank in a
// collective operation. A hanging rank logs nothing, and neither do the ranks that wait for it. But the kernel shows
// which processes are stopped or blocked, and their node reports them.

import Base
import Diagnosis

extension EndCause {
    /// The cause if this rank ended. An unreachable node counts as the cause only if that is possible: its host does
    /// not report that only the agent is gone, and it became unreachable recently. If the engine ran without it for
    /// longer, the node is not the cause.
    static func failure(of failed: RankView, in round: GroupRound) -> EndCause {
        let now = round.now
        let limit = round.silenceLimit + round.policy.probeLimit
        let suspect = round.absent.first { rank in
            guard let since = rank.absentSince, now - since <= limit else { return false }
            return !rank.hostAnswers(at: now)
        }
        if let suspect { return EndCause(.failedAfterLoss(of: suspect.place, failed.problem)) }
        let others = round.absent.map {
            AbsentRank($0.place, for: (now - ($0.absentSince ?? now)).flooredToSeconds)
        }
        return EndCause(.rankFailed(failed.problem, absent: others), logTail: failed.logTail)
    }

    /// The cause if this rank does not answer. If any rank has blocked processes, that rank is the cause.
    static func hang(of stuck: RankView, in round: GroupRound) -> EndCause {
        guard let blocked = round.view.ranks.blocked else { return .failure(of: stuck, in: round) }
        return EndCause(.rankFailed(blocked.blockedProblem, silentRank: stuck.problem), logTail: blocked.logTail)
    }
}

extension GroupView {
    /// Why a group is degraded if rank 0 reports a problem. Another rank may be the cause.
    func reason(ofSilent master: RankView) -> GroupReason {
        guard let blockedProblem = ranks.blocked?.blockedProblem else { return .rank(master.problem) }
        return .rank(blockedProblem, silentRank: master.problem == blockedProblem ? nil : master.problem)
    }
}

extension [RankView] {
    /// The reachable rank whose processes are blocked. A stopped process is preferred to one that hangs in the kernel,
    /// because the hanging one may wait for the stopped one.
    var blocked: RankView? {
        let heard = filter { $0.absentSince == nil && $0.report?.blocked != nil }
        return heard.first { $0.report?.blocked?.areStopped == true } ?? heard.first
    }
}

extension RankView {
    /// The blocked processes as the problem of this rank, whatever else it reports.
    fileprivate var blockedProblem: RankProblem {
        RankProblem(place, problem.state, report?.blocked.map(ShardReason.blocked))
    }
}
