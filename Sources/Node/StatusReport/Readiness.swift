// The reasons why the cluster is not ready. A missing quorum comes first, then the groups that do not serve. There may
// be no leader even if enough voters are present: some may be on probation, and an election takes time.

import Base
import ClusterState
import Consensus
import Supervision
import WireProtocol

/// One reason why the cluster is not ready.
enum NotReady: Hashable {
    case connection(ConnectionProblem)
    case outside(OutsideCluster)
    case noLeader(NoLeader)
    case stopped
    case noPlan(NoPlan)
    /// `isRoleDown`: no other group of its role serves either.
    case group(ClusterStatus.Group, isRoleDown: Bool)
    case router(ClusterStatus.Group, isOnlyRouter: Bool)
    case addressUnheld([AddressReport])
    case addressShared(by: [NodeID])
    case address(AddressVerdict)
    /// The text is ``ClusterStatus/Group/unverified``.
    case unverified(String)
    case usersFail(percent: Int)
}

/// Why there is no plan, or no new one.
enum NoPlan: Hashable {
    case leaderWaits(PlanWait)
    case noLeader(NoLeader)
    /// This node has not heard yet what is agreed.
    case behind(NodeID)
    case noDeployment
    case inFlight
}

extension StatusReport {
    // MARK: - Reasons

    /// The reasons, most important first. Empty if the cluster is ready.
    func reasons(_ groups: [ClusterStatus.Group], routers: [ClusterStatus.Group]) -> [NotReady] {
        var reasons = blockingConnectionProblems.map { NotReady.connection($0) }
        if let outside { return reasons + [.outside(outside)] }
        if let why = whyNoLeader { reasons.append(.noLeader(why)) }
        guard state.isWanted else { return reasons + [.stopped] }
        // Without a leader, the reason above already explains the missing plan.
        if state.plan == nil, consensus.hasQuorum, let why = whyNoPlan {
            reasons.append(.noPlan(why))
        }
        let ofGroups = groups.filter(isMissing).map { group in
            let serves = groups.contains {
                $0.role == group.role && $0.availability.serving != false
            }
            return (urgency: urgency(group.state), reason: NotReady.group(group, isRoleDown: !serves))
        }
        let ofRouters = routers.filter(isMissing).map { router in
            // If the router lacks workers, the reasons above already explain it.
            let follows = router.state == .degraded && !ofGroups.isEmpty
            let reason = NotReady.router(router, isOnlyRouter: routers.count == 1)
            return (urgency: follows ? 3 : urgency(router.state), reason: reason)
        }
        // Groups that need an operator come first. Groups of the same urgency stay in the plan's order.
        reasons += (ofGroups + ofRouters).sorted { $0.urgency < $1.urgency }.map(\.reason)
        if let addressReason { reasons.append(addressReason) }
        if let percent = state.failedPercent { reasons.append(.usersFail(percent: percent)) }
        // A group cannot answer a test while its partners are missing.
        let doubted = groups.filter { $0.tests == .unverified || reasons.isEmpty }
        return reasons + doubted.compactMap(\.unverified).uniqued.map { .unverified($0) }
    }

    /// Without a ready router, the reasons of the routers say enough.
    var addressReason: NotReady? {
        if isAddressUnheld { return .addressUnheld(addressReports) }
        let holders = addressReports.filter(\.state.isHeld).map(\.node).uniqued
        if holders.count > 1, leaderView.address != nil { return .addressShared(by: holders) }
        guard let verdict = leaderView.address, verdict.answers != .yes, !readyRouters.isEmpty else { return nil }
        return .address(verdict)
    }

    /// Why the answers of the cluster are not verified. Nil if each role has a group that serves without such a doubt.
    func unverified(_ groups: [ClusterStatus.Group]) -> String? {
        let roles = groups.filter { $0.availability.serving == true }.grouped(by: \.role).map(\.1)
        let doubted = roles.filter { $0.allSatisfy { $0.unverified != nil } }.joined()
        return (doubted.first { $0.tests == .unverified } ?? doubted.first)?.unverified
    }

    /// A group is not missing while its predecessor serves, unless its successor has a problem.
    private func isMissing(_ group: ClusterStatus.Group) -> Bool {
        group.state != .ready && !group.isHandingOver
    }

    private func urgency(_ state: GroupCondition) -> Int {
        switch state {
        case .failed: 0
        case .backoff, .degraded, .down: 1
        case .stopped: 3
        default: 2
        }
    }

    /// Nil if there is a plan, and nothing keeps the leader from making a new one.
    var whyNoPlan: NoPlan? {
        for case .planWaits(let wait) in view.leader.map({ notes(of: $0.node) }) ?? [] {
            return .leaderWaits(wait)
        }
        guard state.plan == nil else { return nil }
        if let why = whyNoLeader { return .noLeader(why) }
        guard view.agreed.isCaughtUp else { return .behind(local) }
        return state.deployment == nil ? .noDeployment : .inFlight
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
        consensus.hasQuorum ? nil : NoLeader(obstacleToElection, here: view.votersHere, missing: view.missingVoters)
    }

    private var obstacleToElection: NoLeader.Cause {
        let quorum = consensus.quorum
        let here = view.votersHere
        guard here.count >= quorum.size else { return .noQuorum(need: quorum.size) }
        if consensus.logRank == .undecided, !unasked.isEmpty,
            let deadline = logSurvey.deadline(for: consensus.logSummary), deadline > now
        {
            return .waits(for: unasked, until: wall.second(of: deadline, at: now))
        }
        if consensus.logRank == .behind {
            let others = logSurvey.reported.filter { $0.value.cluster != nil }.map(\.key)
            return .behind(local, others: others.sorted())
        }
        guard here.count(where: { !consensus.onProbation.contains($0) }) >= quorum.intactSize
        else { return .onProbation(consensus.onProbation, need: quorum.intactSize) }
        let refusing = consensus.refusingVoters.filter(here.contains)
        return refusing.isEmpty ? .electing : .notElected(by: refusing)
    }
}

extension ClusterStatus.Group {
    /// Whether a predecessor serves while the next generation starts normally.
    public var isHandingOver: Bool {
        guard availability.serving == true, !availability.needsOperator, !followsFailure else { return false }
        return [.stopping, .waiting, .starting].contains(state)
    }

    /// Whether the last generation that has ended has failed, and that failure still counts.
    private var followsFailure: Bool {
        guard let lastFailure, lastFailure.restartRule != nil else { return false }
        return lastFailure.generation &+ (state == .starting ? 1 : 0) == generation
    }
}
