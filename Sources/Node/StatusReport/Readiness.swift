// The reasons why the cluster is not ready. A missing quorum comes first, then the groups that do not serve. There may
// be no leader even if enough voters are present: some may be on probation, and an election takes time.

import Base
import ClusterState
import Consensus
import Supervision
import WireProtocol

extension StatusReport {
    // MARK: - Reasons

    func reasons(
        _ groups: [ClusterStatus.Group], _ router: ClusterStatus.Router?,
        _ quorum: ClusterStatus.Quorum
    ) -> [String] {
        var reasons: [String] = []
        if let outsideText { return [outsideText] }
        if !quorum.ok {
            let isEnough = quorum.have >= quorum.need
            reasons.append(
                "\(isEnough ? "no leader" : "no quorum"): \(quorum.why ?? ""); "
                    + "engines continue to run, and nothing is restarted")
        }
        guard state.isWanted else {
            return reasons + ["the deployment is stopped by the operator"]
        }
        // Without a leader, the reason above already explains the missing plan.
        if state.plan == nil, quorum.ok {
            reasons.append("no plan: \(planFailure ?? whyUnplanned)")
        }
        var ofGroups: [(urgency: Int, text: String)] = []
        for group in groups where group.state != .ready {
            let serves = groups.contains { $0.role == group.role && $0.standing.serving != false }
            ofGroups.append(
                (
                    urgency(group.state),
                    "\(group.name) \(group.standing.serving == true ? "serves, but is" : "is") "
                        + text(group.state, group.why)
                        + (serves ? "" : "; no \(group.role) group serves")
                ))
        }
        if let router, router.state != .ready {
            // If the router lacks workers, the reasons above already explain it.
            let follows = router.state == .degraded && !ofGroups.isEmpty
            let urgency = follows ? 3 : urgency(router.state)
            ofGroups.append((urgency, "the router is \(text(router.state, router.why))"))
        }
        // Groups that need an operator come first. Groups of the same urgency stay in the plan's order.
        return reasons + ofGroups.sorted { $0.urgency < $1.urgency }.map(\.text)
    }

    private func urgency(_ state: GroupCondition) -> Int {
        switch state {
        case .failed: 0
        case .backoff, .degraded: 1
        case .stopped: 3
        default: 2
        }
    }

    private func text(_ state: GroupCondition, _ why: String) -> String {
        switch state {
        case .stopped: "stopped by the operator"
        case .backoff: "down until its next launch" + detail(why)
        default: state.rawValue + detail(why)
        }
    }

    private func detail(_ why: String) -> String {
        why.isEmpty ? "" : ": \(why)"
    }

    // MARK: - The quorum

    var quorumStatus: ClusterStatus.Quorum {
        // A follower communicates only with its leader. The leader's view contains the number of voters that answer.
        let follows = consensus.role == .follower && consensus.leader != nil
        let here = view.votersHere
        return ClusterStatus.Quorum(
            have: follows ? leaderView.voters : here.count, need: consensus.quorum.size,
            voters: consensus.quorum.voters.count, missing: view.missingVoters.map(\.name),
            ok: consensus.hasQuorum, why: whyNoLeader)
    }

    /// The answer to a request that needs a leader.
    var refusalWithoutLeader: PeerAnswer {
        if let outsideText { return .refused(.unavailable, outsideText) }
        let text = "no leader is known: \(whyNoLeader ?? "it has just gone")"
        return .refused(.unavailable, text, advice: Advice.missing)
    }

    /// Why there is no leader, as far as this node can tell. Nil if there is one.
    var whyNoLeader: String? {
        guard !consensus.hasQuorum else { return nil }
        let quorum = consensus.quorum
        let here = view.votersHere
        let missing = view.missingVoters
        let count = "\(here.count) of \(quorum.voters.count) voters are here"
        guard here.count >= quorum.size else {
            return "\(count), \(quorum.size) are needed" + missing.names(after: ", missing: ")
        }
        if let wait = waitForMemories { return "\(count), and \(wait)" }
        if consensus.memoryRank == .behind {
            let remembering = memories.reported.filter { $0.value.cluster != nil }.map(\.key)
                .sorted()
            return
                "\(count). \(local) remembers less of the cluster than others, and waits until one of them "
                + "leads" + remembering.names(after: ": ")
        }
        let doubted = here.filter(consensus.onProbation.contains)
        let remembering = here.count - doubted.count
        guard remembering >= quorum.rememberingSize else {
            let absent = missing.filter { !consensus.onProbation.contains($0) }
            let isOne = doubted.count == 1
            return
                "\(count), but \(doubted.names) \(isOne ? "is" : "are") on probation: the state directory is new "
                + "or a copy, so \(isOne ? "this vote does" : "these votes do") not count in full. "
                + "\(quorum.rememberingSize) voters that know what was agreed are needed, and \(remembering) "
                + "\(remembering == 1 ? "is" : "are") here" + absent.names(after: "; missing: ")
        }
        let refusing = consensus.refusingVoters.filter(here.contains)
        guard refusing.isEmpty else {
            return
                "\(count), but \(refusing.names) \(refusing.count == 1 ? "does" : "do") not elect this "
                + "node: a leader is known there, or the Raft log there is newer"
        }
        return "\(count); they are electing a leader, which takes a few seconds"
    }

    /// The nodes whose memories this node waits for before the cluster starts or continues. Nil if it waits for none.
    private var waitForMemories: String? {
        guard consensus.memoryRank == .undecided, !unasked.isEmpty,
            let deadline = memories.deadline(for: consensus.memory), deadline > now
        else { return nil }
        return
            "they wait for \(unasked.names) until \(wall.text(of: deadline, at: now)), as "
            + "\(unasked.count == 1 ? "it" : "they") may know newer orders"
    }
}

extension [NodeID] {
    /// The introduction and the names. Empty if there are no names.
    func names(after introduction: String) -> String { isEmpty ? "" : introduction + names }
}
