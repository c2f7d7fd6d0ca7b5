// The answer to `status`, from any node. It combines the agreed state as this node knows it, the leader's last view,
// and this node's own shards.

import Ascend
import Base
import ClusterState
import Consensus
import Diagnosis
import Doctor
import Membership
import Planning
import Profiles
import WireProtocol

/// All data of a node for one answer. It is read-only.
struct StatusReport: NodePart {
    let view: NodeView
    let consensus: Raft
    let membership: Swim
    /// The current report of this node. It is newer than the one that the leader has.
    var ownReport: NodeReport
    /// The log findings of this node and, on a leader, of all others.
    var findings: [NodeID: NodeLogFindings] = [:]
    /// Nil if this node belongs to the cluster.
    var outside: OutsideCluster?
    var agent = AgentFacts()
    var clocks = ClockComparison()
    /// The memories of the other nodes, and the nodes that have not sent theirs.
    var memories = MemorySurvey()
    var unasked: [NodeID] = []

    /// The newest known report of a node.
    func report(of node: NodeID) -> NodeReport? { node == local ? ownReport : view.reports[node] }

    /// The status of the cluster as this node knows it now.
    var status: ClusterStatus {
        let groups = state.plan?.wanted ?? []
        let engines = groups.filter { $0.role != .router }.map { status(of: $0.name, $0.role) }
        let routers = groups.filter { $0.role == .router }.map { routerStatus($0.name) }
        let quorum = quorumStatus
        let reasons = blockingConnectionProblems.map(\.text) + reasons(engines, routers, quorum)
        return ClusterStatus(
            node: local.name, cluster: configuration.cluster,
            version: configuration.version, page: agent.page, term: consensus.term.value,
            leader: consensus.leader?.name, quorum: quorum,
            ageSeconds: view.leaderViewAt.map { (now - $0).inSeconds }, epoch: state.epoch.value,
            profile: state.deployment?.profile.name,
            wanted: state.isWanted ? .running : .stopped,
            members: memberStatus, groups: engines, routers: routers,
            ready: reasons.isEmpty, serving: serving(engines + routers.map(\.group)),
            reasons: reasons,
            notes: [unagreedFile, rolloutNote, differingFiles].compactMap { $0 }
                + unaskedNotes + probationNotes + nodeNotes + gateNotes + clockNotes
                + connectionProblems.map(\.text),
            rollout: rolloutStatus, traffic: traffic)
    }

    /// Before a deployment is agreed, only the file of this node is known.
    private var unagreedFile: String? {
        guard state.deployment == nil else { return nil }
        return "nothing is agreed yet; the file of \(local) names "
            + "\(configuration.deployment.profile.name); the file of the first leader decides the deployment"
    }

    /// Why there is no plan, or why a new one cannot be made. Empty if there is nothing to report.
    var planNotes: [String] {
        planFailure.map { [$0] } ?? (state.plan == nil ? [whyUnplanned] : [])
    }

    /// Why the leader cannot make a plan. The leader may be another node.
    var planFailure: String? {
        for case .planWaits(let wait) in view.leader.map({ notes(of: $0.node) }) ?? [] {
            return wait.text
        }
        return nil
    }

    var whyUnplanned: String {
        if let why = whyNoLeader { return "only a leader can plan, and there is none: \(why.text)" }
        guard view.agreed.isCaughtUp else {
            return "\(local) has not heard yet from the leader what is agreed"
        }
        return state.deployment == nil
            ? "the leader has yet to agree on a deployment with the others"
            : "the leader is making the plan"
    }

    /// Why each rank of the plan is on its node. Nil before the first plan.
    var planExplanation: PlanExplanation? {
        state.plan.map { plan in
            PlanExplanation(
                plan: plan, previous: view.agreed.previousPlan,
                candidates: members.map {
                    $0.candidate(
                        state.cordon(of: $0.node)?.isDraining == true
                            ? .draining : state.eligibility(of: $0.node)
                    )
                })
        }
    }

    private var memberStatus: [ClusterStatus.Member] {
        view.contacts.everyone.map { node in
            let member = membership.member(node.node)
            let since = wall + ((member?.since ?? now) - now)
            return ClusterStatus.Member(
                node: node.node.name, address: node.address,
                state: member?.state ?? .dead, since: since,
                role: role(of: node.node), fileDifferences: fileDifferences(of: node.node),
                cordon: cordonState(of: node.node),
                inventory: member.flatMap { InventoryDigest($0.metadata) })
        }
    }

    private func role(of node: NodeID) -> ClusterStatus.Member.Role {
        if !view.contacts.isMember(node) { return .leaving }
        let participants = consensus.participants
        if participants.quorum.contains(node) { return .voter }
        return participants.contains(node) ? .learner : .joining
    }

    // MARK: - Notes

    private func notes(of node: NodeID) -> [NodeNote] { report(of: node)?.notes ?? [] }

    private func fileDifferences(of node: NodeID) -> String? {
        let reported = notes(of: node).compactMap { note in
            switch note {
            case .nodesDifference, .settingsDifference: note.text(on: node)
            default: nil
            }
        }
        return reported.isEmpty ? nil : reported.joined(separator: "; ")
    }

    /// The notes of all nodes. A note that several nodes share appears once.
    private var nodeNotes: [String] {
        let reported = view.contacts.names.map { node in
            let notes = notes(of: node).filter { note in
                switch note {
                // The reasons and `differingFiles` already contain these notes.
                case .planWaits, .deploymentDifference, .fixedWorkers: false
                default: true
                }
            }
            return (node: node, texts: notes.map { $0.text(on: node) })
        }
        return reported.flatMap(\.texts).uniqued.map { text in
            "\(reported.filter { $0.texts.contains(text) }.map(\.node).names): \(text)"
        }
    }

    /// Voters whose state directory is new or an older copy, and voters whose vote is being added or removed.
    private var probationNotes: [String] {
        let doubted = consensus.onProbation
        guard !doubted.isEmpty else { return [] }
        let isOne = doubted.count == 1
        return [
            "\(doubted.names) \(isOne ? "is" : "are") on probation: the state directory is new or a copy, or the "
                + "vote is changing. \(isOne ? "Its vote does" : "Their votes do") not count in full until "
                + "the node knows again what is agreed. Leave the other voters running until then"
        ]
    }

    /// A warning that orders may be lost, because some nodes could not send their memory.
    var unaskedNotes: [String] {
        let missing = state.unasked.filter { absentSince($0) != nil }
        guard !missing.isEmpty else { return [] }
        return [
            "\(missing.names) did not answer when the nodes compared what they remember of the cluster: an "
                + "order that only \(missing.count == 1 ? "it remembers" : "they remember") is lost"
        ]
    }

    /// The largest clock difference that is tolerated, in microseconds. With a larger one, the logs of two nodes are
    /// hard to compare.
    private static let clockTolerance: Int64 = 1_000_000

    /// The nodes whose clocks certainly differ from this node's clock by more than the tolerance.
    var clockNotes: [String] {
        view.contacts.names.compactMap { node in
            guard node != local, absentSince(node) == nil,
                let ahead = clocks.ahead(of: node, at: now), ahead.isSane,
                ahead.earliest > Self.clockTolerance || ahead.latest < -Self.clockTolerance
            else { return nil }
            let tenths = abs(ahead.middle) / 100_000
            return "the clock of \(node) is \(tenths / 10).\(tenths % 10) s "
                + "\(ahead.middle > 0 ? "ahead of" : "behind") that of \(local): "
                + "logs of the two cannot be compared by time; set up NTP on both"
        }
    }

    /// Findings that operators should know, although they do not prevent a launch. A finding that several nodes or
    /// checks share appears once.
    var gateNotes: [String] {
        leaderView.groups.flatMap { group in
            group.gate.notes(.accepted) { "accepted by launch_gate: \($0)" }
                + group.gate.notes(.unknown) { "the launch gate could not find out: \($0)" }
                + routerRemedies(group)
        }
        .uniqued
    }

    /// The entry of a router in the status has no list of findings.
    private func routerRemedies(_ group: GroupSummary) -> [String] {
        guard state.plan?.group(group.group)?.role == .router else { return [] }
        return group.gate.filter { $0.standing == .blocks }.map {
            "\(group.group) cannot start: \($0.text); \($0.remedy)"
        }
    }
}

extension [GateFinding] {
    fileprivate func notes(
        _ standing: GateFinding.Standing, _ text: (String) -> String
    ) -> [String] {
        let findings = filter { $0.standing == standing }
        return findings.map(\.text).uniqued.map { evidence in
            let nodes = findings.filter { $0.text == evidence }.compactMap(\.node?.name).uniqued
            let place = nodes.isEmpty ? "" : " (\(nodes.joined(separator: ", ")))"
            return text(evidence) + place
        }
    }
}
