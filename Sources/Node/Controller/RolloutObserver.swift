// What a rollout must know from the reports of the nodes and from the launch gate. ClusterState/Rollout decides.

import Consensus
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import Supervision
import WireProtocol

/// Collects the facts for a rollout.
struct RolloutObserver: ClusterReader {
    let cluster: ClusterKnowledge
    let gates: GateReconciler
    let conditions: Conditions

    private var rules: GateRules { GateRules(cluster: cluster) }

    var rollout: Rollout {
        Rollout(state, facts, schedule: gates.schedulerInput(cluster).plan(in:))
    }

    var facts: RolloutFacts {
        var facts = RolloutFacts()
        facts.answers = { conditions[$0]?.serves }
        facts.hasJustRecovered = { trustedAt($0) != nil }
        facts.obstacle = obstacle(toReplacing:)
        facts.blocksAnother = blocksAnother
        facts.hasFixedWorkers = hasFixedWorkers
        facts.lists = lists
        facts.addressHolder = addressHolder
        facts.isGone = isGone
        return facts
    }

    /// When a generation that follows a failure will have served for `returnHold`. Nil if it has, or if none failed.
    func trustedAt(_ record: GroupRecord) -> Instant? {
        guard let since = record.servesSince, since <= wall, wall - since < timing.returnHold,
            state.restartLedger.record(of: record.name, launched: record.generation)?.kind
                == .failure
        else { return nil }
        return now + (timing.returnHold - (wall - since))
    }

    // MARK: - Routers

    /// A router that is being stopped counts until its successor has taken over.
    private var addressHolder: (node: NodeID, canRedirect: Bool)? {
        for record in state.groups + state.predecessors where record.name.role == .router {
            guard let node = record.launched?.nodes.first, absentSince(node) == nil,
                let address = reports[node]?[record.shard(.master)]?.address, address.isHeld
            else { continue }
            return (node, address == .held)
        }
        return nil
    }

    private func hasFixedWorkers(_ router: GroupRecord) -> Bool {
        router.launched?.nodes.first.flatMap { reports[$0] }?.notes.contains(
            .fixedWorkers(router.shard(.master))) == true
    }

    /// A router whose agent is away cannot be told. It is awaited as long as it may get requests.
    private func lists(_ router: GroupRecord, _ worker: PlannedWorker) -> Bool? {
        guard let node = router.launched?.nodes.first else { return nil }
        if let since = absentSince(node), now - since >= timing.stableView,
            conditions[router]?.serves == false || addressHolder != nil
        {
            return nil
        }
        guard absentSince(node) == nil, let listed = reports[node]?[router.shard(.master)]?.workers
        else {
            // Until the router tells, it is assumed to have the opposite of what is wanted.
            return !state.runningGenerations.contains {
                $0.takesTraffic && $0.launched.map(PlannedWorker.init) == worker
            }
        }
        return listed.contains(worker.url)
    }

    // MARK: - Processes

    private func isGone(_ record: GroupRecord) -> Bool {
        (record.launched?.nodes ?? []).allSatisfy { node in
            // An agent that restarts must find the record again.
            if let since = absentSince(node) { return now - since >= timing.stableView }
            guard let report = reports[node],
                report.applied >= view.agreed.endings[record.name] ?? .zero
            else { return false }
            return !report.shards.contains { $0.shard.id == record.id && !$0.state.isOver }
        }
    }

    /// Whether a rank of another group cannot start, because this group listens on its port or holds its devices.
    private func blocksAnother(_ record: GroupRecord) -> Bool {
        guard let group = record.launched else { return false }
        let holdsPort = (reports[group.ranks[0].node]?.shards ?? []).contains {
            guard case .portInUse(let endpoint, _) = $0.reason else { return false }
            return $0.shard.group != record.name && endpoint.port == group.http.port
        }
        return holdsPort
            || (state.plan?.groups ?? []).contains { other in
                other.name != record.name && other.role.isEngine && state.isWanted(other.name)
                    && state.record(of: other.name).phase != .running
                    && other.nodes.contains(where: group.nodes.contains)
                    && gates[other.name]?.obstacles?.isEmpty == false
            }
    }

    // MARK: - Successors that cannot start

    /// A change may wait for its weights or its software while the old groups serve. If one of them ends meanwhile, it
    /// could not start again. So the change is undone then.
    func undo(blocking record: GroupRecord) -> Command.Action? {
        let hasFailed = record.lastFailure?.generation == record.generation
        guard record.phase != .running, state.isWanted(record.name),
            let group = state.plan?.group(record.name),
            case .gateFinding(_, let node, let evidence, _) = gates.obstacle(
                to: group, cluster, counting: { [.weights, .versions].contains($0.check) }),
            state.dependsOnUnprovenChange(group), hasFailed || !rollout.isServing
        else { return nil }
        let rank = node.flatMap(group.rank) ?? .master
        let problem = RankProblem(
            RankPlace(rank, on: group.nodes[rank.value]), .exited, .launchFailed(evidence))
        return .undo(
            revision: state.revision, GenerationID(record.name, record.nextGeneration),
            .rankFailed(problem))
    }

    /// Why a generation that has served is not replaced yet. After a change of the deployment every successor must be able
    /// to start, because the end of one group can end others. A rank moves only to a node that can run it.
    func obstacle(toReplacing record: GroupRecord) -> GroupWait? {
        guard record.hasServed, state.isWanted, !record.isStoppedByOperator else { return nil }
        if rules.isOutdated(record) {
            for group in state.plan?.groups ?? [] where rules.isSuccessor(group) {
                let found = gates.obstacle(to: group, cluster, expires: false) {
                    !rules.isOfRunningEngine($0)
                }
                if let found { return found }
            }
        }
        guard let group = state.plan?.group(record.name), group.role.isEngine else { return nil }
        let newcomers = rules.newcomers(to: group)
        // Ignore findings on nodes that already run the group. They did not prevent it from running.
        return newcomers.isEmpty
            ? nil : gates.obstacle(to: group, cluster) { $0.node.map(newcomers.contains) ?? true }
    }
}
