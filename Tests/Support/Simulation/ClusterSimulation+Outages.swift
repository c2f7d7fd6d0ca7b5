// After the cluster has converged, nodes are lost one after the other, and nobody repairs them. The cluster must serve
// with the nodes that are left. Then one node flaps, and at last all return.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles
import Supervision
import WireProtocol

extension ClusterSimulation {
    mutating func loseNodes() {
        // The repair of the last fault must not start a lost node again.
        advance(to: faultsBegin + configuration.faultPeriod + FaultMix.longestFault)
        areRepairsDone = true
        (configuration.obstacleChance, configuration.slowExaminationChance) = (0, 0)
        // The waits and the failures that follow must not come from earlier faults. So an operator clears all taints.
        for node in (newestMachine?.state.taints ?? []).map(\.node).uniqued {
            askAnyMember(.propose(.uncordon(node)))
        }
        awaitConvergence()
        guard hasConverged, let state = newestMachine?.state, !state.isFallback,
            state.taints.isEmpty,
            let wanted = state.deployment
        else { return }
        invariants.excusesNothingMore()
        var chance = SeededGenerator(seed: configuration.seed ^ 0x0A7A6E)
        var lost: [Int] = []
        // Only a node whose loss has ended an engine must stay for the hold. A rollback forgets that failure.
        var held: [Int] = []
        while lost.count < configuration.lostNodeCount, let index = victim(using: &chance) {
            lost.append(index)
            let hasEngine = hosts[index].engines.values.contains { $0.group?.role.isEngine == true }
            if hasEngine, newestMachine?.state.hasTrial == false { held.append(index) }
            lose(index, of: wanted)
        }
        if let index = held.randomElement(using: &chance), chance.chance(0.4), serves {
            flap(index, using: &chance)
        }
        bringBack(lost, areHeld: held == lost)
    }

    /// The longest time from the loss of a node until the cluster serves: the sum of the limits on the way.
    private func outageLimit(of deployment: Deployment) -> Duration {
        let timing = deployment.policy.timing
        let load = configuration.loads.upperBound
        let patience = max(timing.stableView, min((load + Self.probeDelay) / 4, timing.patienceLimit))
        let noticing = Self.streamTimeout + patience + Self.probeLimit
        // Rank 0 stops before the other ranks.
        let stopping = (Self.longestStop + timing.stopGrace) * 2
        let waiting = max(timing.backoffLimit, deployment.profile.decodeHeartbeatTimeout)
        // A store in its own process, the engines and the router start in turn. Only the engines load a model.
        return noticing + stopping + waiting + load + Self.shortLoad * 2 + Self.probeLimit * 3
    }

    /// Only a test request can tell that a lone restart was in vain. Two of them come before the joint restart.
    private var repairLoads: Int { fabric.breaksLoneRestarts ? 3 : 1 }

    /// The next node to lose: the leader, the node of the store, of a router or of a decode group, or any. A quorum
    /// must remain.
    private func victim(using chance: inout SeededGenerator) -> Int? {
        guard invariants.violation == nil, let machine = newestMachine else { return nil }
        let raft = machine.consensus
        let possible = memberIndices.filter { index in
            hosts[index].isHostUp
                && [raft.participants.voters, raft.agreedParticipants.voters].allSatisfy { voters in
                    let left = voters.compactMap { indexOfNode[$0] }.filter {
                        $0 != index && hosts[$0].isHostUp
                    }
                    return left.count > voters.count / 2
                }
        }
        let groups = machine.state.plan?.groups ?? []
        let kinds = [
            groups.filter { $0.storeOwner == $0.name }, groups.filter { $0.role == .router },
            groups.filter { $0.role == .decode }, groups,
        ].map { $0.flatMap(\.ranks).map(\.node) }
        let preferred = chance.pick(kinds + [[raft.leader].compactMap { $0 }])
        return possible.filter { preferred.contains(nodes[$0].node) }.randomElement(using: &chance)
            ?? possible.randomElement(using: &chance)
    }

    private mutating func lose(_ index: Int, of wanted: Deployment) {
        let before = newestMachine?.state ?? ReplicatedState()
        // The store ends only some time after another rank of its owner.
        let holdsStore =
            fabric.sharesStore
            && hosts[index].engines.values.contains { $0.group?.storeOwner == $0.group?.name }
        count("nodes stay lost")
        crashHost(index)
        let (node, begin, limit) = (nodes[index].node, now, outageLimit(of: wanted) * repairLoads)

        let left = memberIndices.count { hosts[$0].isHostUp }
        // The way back has the consent of its change.
        let mayInterrupt = holdsStore || before.hasTrial && before.wantedRevision?.strategy.mayInterrupt == true
        let mustServe = serves && !mayInterrupt ? "after the loss of \(node), which it did not need" : nil
        advance(upTo: Self.stableView * 2, serving: mustServe) { _ in false }
        guard ([wanted.profile] + wanted.fallbacks).contains(where: { $0.leastNodeCount <= left }) else { return }
        // Without that consent, the way back may halt while the changed groups serve.
        let mayHalt: Bool = before.hasTrial && before.wantedRevision?.strategy.mayInterrupt == false
        let hasAdaptedInTime: Bool = advance(upTo: limit - (now - begin), serving: mustServe) { $0.hasAdapted }
        let hasGivenUp: Bool = newestMachine?.state.groups.contains(where: \.isGivenUp) ?? true
        if !hasAdaptedInTime, !(mayHalt && awaitsConsent && doAllPairsTransfer && !hasGivenUp) {
            invariants.broken(
                "\(left) nodes suffice, and the cluster does not serve \(limit) after the loss of "
                    + "\(node): \(missing)")
        }
        // With a spare, another node is tried before the joint restart.
        let triesSpare = fabric.breaksLoneRestarts && left > wanted.profile.nodeCount
        checkLoads(since: before, afterLossOf: node, limit: repairLoads + (triesSpare ? 1 : 0))
        guard let state = newestMachine?.state, let profile = state.deployment?.profile else {
            return
        }
        if state.isFallback { count("fallbacks") }
        let idle = left - (state.plan?.groups.filter(\.role.isEngine).flatMap(\.ranks).count ?? 0)
        for group in state.plan?.unplaced ?? []
        where profile.role(group.role)?.nodes ?? .max <= idle {
            invariants.broken("\(group.name) has no nodes, although \(idle) are idle")
        }
    }

    /// A group loads `limit` times at most. One that did not run on the lost node loads only if MemFabric requires it.
    private mutating func checkLoads(since before: ReplicatedState, afterLossOf node: NodeID, limit: Int) {
        guard let state = newestMachine?.state else { return }

        let engines = state.instances.filter {
            $0.role.isEngine && $0.id == state.record(of: $0.name).id
        }
        for new in engines {
            // A successor that was given up earlier has used a number.
            let loads =
                state.record(of: new.name).lastGeneration.value
                - before.record(of: new.name).lastGeneration.value
            if loads > limit {
                invariants.broken("\(new.name) loads \(loads) times after the loss of \(node)")
            }
            guard let old = before.current(of: new.name), !old.has(node), let reason = invariants.endReason(of: old)
            else { continue }
            if case .preempted = reason { count("preemptions") }
            // A shared store that moves changes the launch of every group.
            let isForStore = fabric.sharesStore && new.assignment.store != old.assignment.store
            // A group that MemFabric ends may leave its nodes to one that has lost its own.
            let isForPeer = before.current.contains {
                let end = invariants.endReason(of: $0)
                return $0.role == new.role
                    && (end?.kind == .dependency || end == .preempted(by: new.name))
                    && state.plan?.unplaced($0.name) != nil
            }
            // MemFabric ends all prefill groups, so one may lend its nodes to the successor of another.
            if case .preempted(let taker) = reason, taker.role == new.role,
                before.current(of: taker).flatMap({ invariants.endReason(of: $0) })?.kind == .dependency
            {
                continue
            }
            // Invariants+Ends.swift checks these ends: a transfer has really failed, or another role needs the nodes.
            if case .canaryFailed = reason { continue }
            // The loss takes a change on trial back, and the way back may borrow nodes.
            if reason.kind == .planChanged, before.hasTrial, case .undo = state.wantedRevision?.author { continue }
            let yields =
                reason == .planChanged
                && engines.contains { $0.role != new.role && $0.nodes.contains(where: old.has) }
            if loads > 0, reason.kind != .dependency, !isForStore, !isForPeer, !yields {
                invariants.broken("\(new.name) loads again, although it did not need \(node): \(reason.text)")
            }
        }
    }

    /// Whether the cluster serves, and all groups that have nodes run and work together.
    private var hasAdapted: Bool { arePlacedGroupsAsPlanned && doAllPairsTransfer && serves }

    /// A node that returns again and again for less than the hold must cause no load.
    private mutating func flap(_ index: Int, using chance: inout SeededGenerator) {
        let before = generations
        let cause = "while \(nodes[index].node) flaps"
        count("lost nodes flap")
        for _ in 1...2 {
            boot(index)
            let stay = chance.duration(in: .milliseconds(500)...Self.returnHold / 3)
            advance(upTo: stay, serving: cause) { _ in false }
            crashHost(index)
            advance(upTo: Self.streamTimeout + .seconds(1), serving: cause) { _ in false }
        }
        if generations != before { invariants.broken("a group loads \(cause)") }
    }

    /// The missing groups must start again after the hold, without an interruption. Only the return from a
    /// fallback may cause one.
    private mutating func bringBack(_ lost: [Int], areHeld: Bool) {
        let before = generations
        let mustServe = serves ? "when lost nodes return" : nil
        for index in lost { boot(index) }
        if mustServe != nil, areHeld {
            advance(upTo: Self.returnHold, serving: mustServe) { _ in false }
            if generations != before { invariants.broken("a group loads before the hold is over") }
        }
        advance(upTo: configuration.convergenceLimit, serving: mustServe) {
            $0.hasConverged || $0.newestMachine?.state.isPlannedReturn == true
        }
        awaitConvergence()
    }

    private var engineRecords: [GroupRecord] {
        newestMachine?.state.groups.filter { $0.name.role?.isEngine ?? false } ?? []
    }

    private var generations: [Generation] { engineRecords.map(\.generation) }

    /// Continues like ``advance(upTo:until:)``. If `occasion` is given, the cluster must serve all the time.
    @discardableResult
    private mutating func advance(
        upTo limit: Duration, serving occasion: String?, until isSo: (ClusterSimulation) -> Bool
    ) -> Bool {
        guard let occasion, !fabric.breaksLoneRestarts else {
            return advance(upTo: limit, until: isSo)
        }
        let end = now + limit
        let isReached = advance(upTo: limit) { !$0.serves || isSo($0) }
        if serves { return isReached }
        if advance(upTo: Self.switchLimit, until: { $0.serves || !$0.couldServe }), serves {
            return advance(upTo: max(end - now, .zero), serving: occasion, until: isSo)
        }
        invariants.broken("the service is interrupted \(occasion): \(missing)")
        return isReached
    }

    /// A router loses its old workers before it gets those that must not meet them. The leader's next view, which names
    /// the new ones as ready, can take 200 ms more. Requests do not fail meanwhile: they wait 6 s for a worker.
    private static let switchLimit = Duration.milliseconds(500)
}

extension Profile {
    /// The number of nodes that one group of each role needs.
    var leastNodeCount: Int { roles.map(\.nodes).reduce(0, +) }
}
