// What a client gets from the simulated engines. A request needs a mixed group, or a prefill and a decode group between
// which MemFabric can transfer. The behaviour of the versions is written here again, so that a wrong entry in
// memfabric.yaml breaks an invariant.

import Base
import ClusterState
import Node
import Planning
import Profiles
import Supervision

/// The real behaviour of MemFabric in one simulation.
struct SimulatedFabric {
    static let versions = ["1.0.8", "1.1.4", "1.3.0"]

    /// Whether a pair can transfer only while the one store lives to which both have connected.
    let sharesStore: Bool
    /// How many decode ranks a prefill group can meet in its life.
    let decodeRankLimit: Int
    /// Whether a group cannot transfer with the successor of a group that it has met. No known version does this.
    let breaksLoneRestarts: Bool

    /// Every published decode group has one rank on each of the 16 dies of its nodes.
    static func ranks(of decode: Assignment) -> Int { decode.ranks.count * 16 }

    init(_ configuration: SimulationConfiguration) {
        sharesStore = configuration.memfabric == "1.0.8"
        decodeRankLimit = configuration.memfabric == "1.3.0" ? 64 : .max
        breaksLoneRestarts = configuration.breaksLoneRestarts
    }
}

extension ClusterSimulation {
    var fabric: SimulatedFabric { invariants.fabric }

    /// Rank 0 of a generation.
    struct Master {
        let host: Int
        let shard: ShardID
        let group: Assignment
        let engine: SimulatedHost.Engine
    }

    /// Rank 0 of every generation that has a process.
    private var masters: [Master] {
        hosts.indices.flatMap { index in
            hosts[index].engines.compactMap { shard, engine in
                guard shard.rank == .master, let group = engine.group else { return nil }
                return Master(host: index, shard: shard, group: group, engine: engine)
            }
        }.sorted { $0.shard < $1.shard }
    }

    /// Rank 0 of every generation that passes its health check.
    var answeringMasters: [Master] {
        masters.filter { !$0.engine.isStopping && answer(of: $0.shard) == .answers }
    }

    /// Whether a client gets an answer from some router, or from the mixed group if the deployment has no router.
    var serves: Bool {
        let answering = answeringMasters
        guard answering.contains(where: { $0.group.role == .router }) else {
            return answering.contains { $0.group.role == .mixed }
                && newestMachine?.state.deployment?.profile.router == nil
        }
        return workersOfRouters(among: answering).contains { workers in
            workers.contains { $0.group.role == .mixed } || pairs(among: workers).contains(where: transfers)
        }
    }

    /// Whether a router and a pair answer, whatever the list of that router has.
    var couldServe: Bool {
        let answering = answeringMasters
        return answering.contains { $0.group.role == .router } && pairs(among: answering).contains(where: transfers)
    }

    /// For each router, the groups to which it can send requests.
    private func workersOfRouters(among answering: [Master]) -> [[Master]] {
        answering.filter { $0.group.role == .router }.map { router in
            answering.filter {
                router.engine.workers.contains(PlannedWorker($0.group).url)
                    && router.engine.isDisaggregated == ($0.group.role != .mixed)
            }
        }
    }

    /// Whether every prefill group can transfer to every decode group.
    var doAllPairsTransfer: Bool { pairs(among: answeringMasters).allSatisfy(transfers) }

    private func pairs(among groups: [Master]) -> [(prefill: Master, decode: Master)] {
        groups.filter { $0.group.role == .prefill }.flatMap { prefill in
            groups.filter { $0.group.role == .decode }.map { (prefill, $0) }
        }
    }

    private func transfers(_ prefill: Master, _ decode: Master) -> Bool {
        let met = prefill.engine.partners
        if met.values.reduce(0, +) > fabric.decodeRankLimit { return false }
        if fabric.breaksLoneRestarts {
            for (one, other) in [(prefill, decode.shard), (decode, prefill.shard)] {
                let known = one.engine.partners.keys.filter { $0.group == other.group }
                if known.contains(where: { $0 < other }) { return false }
            }
        }
        guard fabric.sharesStore else { return true }
        guard let store = prefill.engine.store, store == decode.engine.store else { return false }
        // The cluster may have forgotten the stop with its disks.
        if diskLossWatch?.stoppedStore == store { return true }
        // Connected groups keep each other's addresses if an operator stops the owner.
        return hosts.contains { $0.engines[store] != nil } || newestMachine?.state.isWanted(store.group) == false
    }

    /// Called when an engine has loaded or a router has a new worker. The groups connect to their store, and the
    /// requests of users pass every pair of a router.
    mutating func connectEngines() {
        let all = masters
        for master in all where master.engine.store == nil && master.group.store != nil {
            hosts[master.host].engines[master.shard]?.store =
                all.last {
                    $0.group.storeOwner == $0.group.name && $0.group.store == master.group.store
                        && !invariants.hasEnded($0.shard)
                }?.shard
        }
        let inUse = answeringMasters.filter { !invariants.hasEnded($0.shard) }
        for (router, workers) in zip(inUse.filter { $0.group.role == .router }, workersOfRouters(among: inUse)) {
            for (prefill, decode) in pairs(among: workers) {
                checkPair(prefill, decode, ofRouterOn: router.host)
                meet(prefill, decode)
            }
        }
    }

    private mutating func meet(_ prefill: Master, _ decode: Master) {
        hosts[decode.host].engines[decode.shard]?.partners[prefill.shard] = 0
        hosts[prefill.host].engines[prefill.shard]?.partners[decode.shard] = SimulatedFabric.ranks(of: decode.group)
        let met = hosts[prefill.host].engines[prefill.shard]?.partners.values.reduce(0, +) ?? 0
        if [prefill, decode].contains(where: {
            newestMachine?.state.instance($0.shard.id)?.servesSince == nil
        }) {
            hosts[prefill.host].engines[prefill.shard]?.hasUncountedPartner = true
        }
        // The count may be lost with the log, or lack a partner. Then only a test request can find the broken pair.
        if met > fabric.decodeRankLimit, diskLossWatch?.hasFormedNewCluster == true {
            diskLossWatch?.serving[prefill.shard] = nil
            diskLossWatch?.hasLostRankCount = true
        }
        if met > fabric.decodeRankLimit, diskLossWatch == nil, !prefill.engine.hasUncountedPartner {
            invariants.broken("\(prefill.shard) meets \(met) decode ranks in its life")
        }
    }

    /// Answers the test requests of a leader. No user sends requests meanwhile, so every queue is empty. A cut
    /// separates only the agents, so it stops no request.
    mutating func callCanary(_ call: CanaryCall, from index: Int) {
        count("test requests")
        let route = call.route
        let sides = route.engines.compactMap { shard in masters.first { $0.shard == shard } }
        var answer = CanaryAnswer(to: call)
        let live = sides.filter { self.answer(of: $0.shard) == .answers }
        for side in sides {
            let isLive = live.contains { $0.shard == side.shard }
            func signs(before time: Duration) -> EngineSigns {
                var rank = EngineSigns.Rank()
                rank.timestamp = isLive ? Int((now.nanoseconds - time.nanoseconds) / 1_000_000) : 0
                (rank.prefill, rank.held) = (.init(steps: 1, units: 1), 1)
                return EngineSigns([rank])
            }
            answer[side.shard].signs = signs(before: .zero)
            if live.count < route.engines.count {
                answer[side.shard].earlier = signs(before: CanaryCall.readingGap)
            }
        }
        if call.readsOnly == true { return later(.canaryAnswered(answer), index) }
        // One side waits for the other, so a request to a pair with a silent side gets no reply at all.
        guard live.count == route.engines.count else {
            return later(.canaryAnswered(answer), index, after: call.wait)
        }
        var reply = CanaryAnswer.Reply.answered(TestQuestion.all[call.question].prompt())
        if live.count == 2, transfers(live[0], live[1]) {
            meet(live[0], live[1])
        } else if live.count == 2 {
            reply = .failed("the transfer failed")
            count("failed transfers")
            note("\(live[0].shard) cannot transfer to \(live[1].shard)")
            invariants.transferFailed(between: live.map(\.shard))
        }
        for side in live { answer[side.shard].reply = reply }
        later(.canaryAnswered(answer), index)
    }
}
