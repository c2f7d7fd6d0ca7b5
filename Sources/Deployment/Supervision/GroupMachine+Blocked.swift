// Finds the rank that blocks a group. If rank 0 does not answer, it is mostly waiting for another rank in a collective
// operation. A hanging rank logs nothing, and neither do the ranks that wait for it. But the kernel shows which
// processes are stopped or blocked, and their node reports them.

import Base

extension GroupMachine {
    /// The cause of the end if this rank does not answer. If any rank has blocked processes, that rank is the cause.
    func cause(ofHang stuck: RankView, in view: GroupView, absent: [RankView], at now: Instant) -> EndCause {
        guard let blocked = view.ranks.blocked else {
            return cause(of: stuck, in: view, absent: absent, at: now)
        }
        return EndCause(.rankFailed(blocked.blockedProblem, silentRank: stuck.problem), logTail: blocked.logTail)
    }

    /// Why a group is degraded if rank 0 reports a problem. Another rank may be the cause.
    func reason(ofSilent master: RankView, in view: GroupView) -> GroupReason {
        guard let blockedProblem = view.ranks.blocked?.blockedProblem else { return .rank(master.problem) }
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
