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
        _ groups: [ClusterStatus.Group], _ routers: [ClusterStatus.Router],
        _ quorum: ClusterStatus.Quorum
    ) -> [String] {
        var reasons: [String] = []
        if let outside { return [outside.text] }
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
        let lacksWorkers = !ofGroups.isEmpty
        for router in routers where router.state != .ready {
            // If the router lacks workers, the reasons above already explain it.
            let follows = router.state == .degraded && lacksWorkers
            let urgency = follows ? 3 : urgency(router.state)
            let name = routers.count == 1 ? "the router" : router.name
            ofGroups.append((urgency, "\(name) is \(text(router.state, router.why))"))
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
            ok: consensus.hasQuorum, why: whyNoLeader?.text)
    }

    /// The answer to a request that needs a leader.
    var refusalWithoutLeader: Refusal { outside.map { .outside($0) } ?? .noLeader(whyNoLeader) }

    /// Nil if there is a leader.
    var whyNoLeader: NoLeader? {
        consensus.hasQuorum
            ? nil : NoLeader(obstacleToElection, here: view.votersHere, missing: view.missingVoters)
    }

    private var obstacleToElection: NoLeader.Cause {
        let quorum = consensus.quorum
        let here = view.votersHere
        guard here.count >= quorum.size else { return .noQuorum(need: quorum.size) }
        if consensus.memoryRank == .undecided, !unasked.isEmpty,
            let deadline = memories.deadline(for: consensus.memory), deadline > now
        {
            return .waits(for: unasked, until: wall.second(of: deadline, at: now))
        }
        if consensus.memoryRank == .behind {
            let others = memories.reported.filter { $0.value.cluster != nil }.map(\.key)
            return .behind(local, others: others.sorted())
        }
        guard here.count(where: { !consensus.onProbation.contains($0) }) >= quorum.rememberingSize
        else { return .onProbation(consensus.onProbation, need: quorum.rememberingSize) }
        let refusing = consensus.refusingVoters.filter(here.contains)
        return refusing.isEmpty ? .electing : .notElected(by: refusing)
    }
}
