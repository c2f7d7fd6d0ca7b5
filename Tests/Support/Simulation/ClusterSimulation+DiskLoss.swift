// After the cluster has converged, several nodes lose their disks at once: some of them, the majority or all. Meanwhile
// engines serve, and operators have given orders. Everything that a reachable node has in its log must stay valid, and
// no serving engine may end because of the lost disks.

import Base
import ClusterState
import Consensus
import Node
import Planning
import WireProtocol

/// What must survive the loss of disks.
struct DiskLossWatch {
    /// The nodes of the cluster when the disks were lost, by index.
    let members: [Int]
    /// The engines that served when the disks were lost, and their hosts.
    var serving: [ShardID: Int]
    let orders: Orders
    /// The cluster whose data is lost.
    let cluster: ClusterNumber?
    /// The shared store that an operator had stopped, if another prefill group served. A new cluster cannot tell that
    /// from a store in that other group. It keeps the service, and needs an operator for the stopped group.
    let stoppedStore: ShardID?
    /// Whether a new cluster was formed, because no reachable node had the log of the former one.
    var hasFormedNewCluster = false
    /// Whether a node with data then returned and replaced the new cluster.
    var newClusterYielded = false
    /// Whether a prefill group has met too many decode ranks, because the new cluster could not know its count.
    var hasLostRankCount: Bool = false

    /// The orders of operators.
    struct Orders: Equatable {
        let isWanted: Bool
        let stopped: [GroupName]
        let cordoned: [NodeID]
        let deployment: Deployment?

        init(_ state: ReplicatedState) {
            isWanted = state.isWanted
            stopped = state.groups.filter(\.isStoppedByOperator).map(\.name)
            cordoned = state.taints.filter { $0.effect != .preferNoSchedule }.map(\.node)
            deployment = state.wantedRevision?.deployment
        }
    }
}

extension ClusterSimulation {
    /// Once two connected agents have run this long, each has asked the other for its Raft state.
    private static let exchangeTime = Duration.seconds(1)

    /// Some nodes lose their disks, then all agents start again. Checks until the cluster has converged again.
    mutating func loseManyDisks() {
        guard invariants.violation == nil, areFilesComplete, hasConverged else { return }
        areRepairsDone = true
        var chance = SeededGenerator(seed: configuration.seed ^ 0xF0_26E7)
        giveOrder(using: &chance)
        guard let state = newestMachine?.state else { return }
        let members = memberIndices
        diskLossWatch = DiskLossWatch(
            members: members, serving: servingEngines(state), orders: DiskLossWatch.Orders(state),
            cluster: newestMachine?.consensus.participants.cluster, stoppedStore: stoppedStore(state))
        let lossRate: Double = chance.pick([0.3, 0.6, 1])
        let lateRate: Double = chance.pick([0, 0, 0.3])
        for index in members where chance.chance(0.8) {
            let losesDisk = chance.chance(lossRate)
            let isLate = chance.chance(lateRate)
            crashAgent(index)
            if losesDisk { loseDisk(index) }
            let pause = chance.duration(in: .milliseconds(10)...(isLate ? .seconds(20) : .seconds(2)))
            startAgent(index, after: pause)
        }
        let isWhole = advance(upTo: configuration.convergenceLimit) { $0.hasRecovered }
        if !isWhole {
            invariants.broken(
                "\(configuration.convergenceLimit) after disks were lost, the cluster has not converged: \(missing)"
            )
        }
        if let store: ShardID = diskLossWatch?.stoppedStore, diskLossWatch?.hasFormedNewCluster == true {
            repairForgottenStore(of: store.group)
        }
        if diskLossWatch?.hasLostRankCount == true,
            !advance(upTo: configuration.convergenceLimit, until: { $0.doAllPairsTransfer && $0.serves })
        {
            invariants.broken("a prefill group stays beyond its limit of decode ranks: \(missing)")
        }
        advance(to: now + configuration.calmEnd)
        checkOrders()
    }

    /// The others must serve while the owner fails. An alert must call the operator, and the guide's step must work.
    private mutating func repairForgottenStore(of owner: GroupName) {
        advance(to: now + configuration.convergenceLimit)
        if !serves { return invariants.broken("the former owner of the store has ended the service") }
        // A node with the former log may have returned meanwhile.
        guard diskLossWatch?.hasFormedNewCluster == true, let state: ReplicatedState = newestMachine?.state
        else { return }
        if state.record(of: owner).failures < 2 {
            return invariants.broken("\(owner) cannot rejoin its store, and GlmGroupKeepsFailing is silent")
        }
        diskLossWatch?.serving = [:]
        invariants.everythingTouched = true
        askAnyMember(.propose(.stop(nil)))
        advance(upTo: configuration.convergenceLimit) { $0.hosts.allSatisfy(\.engines.isEmpty) }
        askAnyMember(.propose(.start(nil)))
        if !advance(upTo: configuration.convergenceLimit, until: \.hasConverged) {
            invariants.broken("stop and start have not repaired the store: \(missing)")
        }
    }

    /// Whether all files list all nodes of the cluster. Without data, an agent knows the other nodes only from its
    /// file.
    private var areFilesComplete: Bool {
        let members = memberIndices
        return members.allSatisfy { index in
            let listed = hosts[index].listed.compactMap { indexOfNode[$0.node] }.sorted()
            return listed == members && !hosts[index].joins
        }
    }

    /// Sometimes an operator stops the cluster or a group before the disks are lost.
    private mutating func giveOrder(using chance: inout SeededGenerator) {
        guard let leader = newestMachine?.consensus.leader, let index = indexOfNode[leader],
            let groups = newestMachine?.state.plan?.groups.map(\.name)
        else { return }
        switch Int.random(in: 0...3, using: &chance) {
        case 0: ask(index, .propose(.stop(nil)))
        case 1: ask(index, .propose(.stop(groups.randomElement(using: &chance))))
        default: return
        }
        invariants.everythingTouched = true
        advance(to: now + .seconds(12))
    }

    /// The running engines that must survive. Engines whose transfer store ended with its owner are excluded. So is a
    /// router that may follow a group to another node. A group moves if its node is unfit, or if the group is stopped
    /// and its node is absent. A group that a file lacks is excluded too, because that file may seed a new cluster.
    private func servingEngines(_ state: ReplicatedState) -> [ShardID: Int] {
        let owner = state.plan?.storeOwner
        let isStoreThere = owner.map { state.record(of: $0).hasCurrent } ?? true
        // The version of MemFabric is lost with the log, so a new cluster must assume that the store is shared.
        let idle = isStoreThere ? [] : state.plan?.groups.filter { !$0.needs.isEmpty }.map(\.name) ?? []
        let mayRouterMove = configuration.obstacleChance > 0 || state.groups.contains { !$0.hasCurrent }
        var engines: [ShardID: Int] = [:]
        for index in hosts.indices {
            for shard in hosts[index].engines.keys where !idle.contains(shard.group) {
                guard let group = state.latest(of: shard.group)?.assignment,
                    hosts.allSatisfy({ $0.file.profile.hasCommand(for: group) })
                else { continue }
                if group.role != .router || !mayRouterMove { engines[shard] = index }
            }
        }
        return engines
    }

    /// Called when a node becomes the leader. A node that forms a new cluster must first have asked all reachable
    /// nodes.
    mutating func checkBeginning(_ index: Int, _ machine: NodeMachine) {
        if resumesFormerCluster(machine) {
            diskLossWatch?.hasFormedNewCluster = false
            diskLossWatch?.newClusterYielded = true
            invariants.startOver()
        }
        guard diskLossWatch?.hasFormedNewCluster == false, machine.consensus.participants.cluster == nil else { return }
        let knowing = diskLossWatch?.members.first { other in
            other != index && hosts[other].disk.participants?.cluster != nil && haveExchangedSummaries(index, other)
        }
        if let knowing {
            invariants.broken(
                "\(nodes[index].node) forms a cluster, although the reachable \(nodes[knowing].node) remembers one"
            )
        }
        diskLossWatch?.hasFormedNewCluster = true
        invariants.startOver()
    }

    /// Whether the leader is a returning node with data of the former cluster. The new cluster is then given up.
    private func resumesFormerCluster(_ machine: NodeMachine) -> Bool {
        guard let watch = diskLossWatch, watch.hasFormedNewCluster, let former = watch.cluster,
            let cluster = machine.consensus.participants.cluster
        else { return false }
        return cluster != former && cluster.sharesHistory(with: former)
    }

    /// Whether the machine still belongs to a cluster that no longer exists.
    func hasLogOfFormerCluster(_ machine: NodeMachine) -> Bool {
        guard let watch = diskLossWatch else { return false }
        let cluster = machine.consensus.participants.cluster
        return watch.hasFormedNewCluster && cluster == watch.cluster || watch.newClusterYielded && cluster == nil
    }

    private func haveExchangedSummaries(_ one: Int, _ other: Int) -> Bool {
        guard hosts[other].isAgentUp, network[.init(one, other)].isOpen else { return false }
        return [one, other].allSatisfy {
            invariants.asleep.isSteady($0, for: Self.exchangeTime, at: now)
        }
    }

    /// An engine that served may end only because of an order in a surviving log.
    mutating func checkSurvivor(_ shard: ShardID, _ index: Int) {
        guard let watch = diskLossWatch, watch.serving[shard] == index else { return }
        invariants.broken("\(shard) served, and is ended though only disks were lost")
    }

    private func stoppedStore(_ state: ReplicatedState) -> ShardID? {
        guard fabric.sharesStore, let owner = state.plan?.storeOwner, !state.isWanted(owner) else { return nil }
        return answeringMasters.first { $0.group.role == .prefill && $0.group.name != owner }?.engine.store
    }

    /// Whether all nodes follow one leader in one cluster, and everything that served still serves.
    private var hasRecovered: Bool {
        guard let watch = diskLossWatch, let newest = newestMachine, let leader = newest.consensus.leader
        else { return false }
        return memberIndices.allSatisfy { index in
            guard let machine = machines[index] else { return false }
            return machine.consensus.leader == leader
                && machine.consensus.participants.cluster == newest.consensus.participants.cluster
                && machine.appliedIndex == newest.appliedIndex
        }
            && watch.serving.keys.allSatisfy { shard in
                newest.state.current(of: shard.group).map { $0.id == shard.id && $0.hasLoaded } ?? false
            }
            && (!watch.hasFormedNewCluster || newest.status(at: now, wall: wall(of: 0)).ready
                || watch.stoppedStore != nil && serves)
    }

    private mutating func checkOrders() {
        // If no reachable node had the log of the former cluster, its orders are lost.
        guard let watch = diskLossWatch, let newest = newestMachine, let former = watch.cluster,
            newest.consensus.participants.cluster?.sharesHistory(with: former) == true
        else { return }
        if DiskLossWatch.Orders(newest.state) != watch.orders {
            invariants.broken("an order was lost that a reachable node had in its log")
        }
    }
}
