// Simulated engines. They influence each other like real ones: rank 0 serves when all ranks of its generation have
// loaded. If one rank ends, the others end too or hang.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles
import Supervision

extension ClusterSimulation {
    mutating func launch(_ shard: ShardID, _ spec: LaunchSpec?, on index: Int) {
        let range = shard.group.role?.isEngine == true ? configuration.loads : Self.shortLoads
        let loads = configuration.neverLoads?(shard) == true ? .seconds(86_400) : generator.duration(in: range)
        let delay = generator.duration(in: .milliseconds(1)...(.milliseconds(50)))
        count("launches")
        note("\(nodes[index].node) launches \(shard)")
        let node = nodes[index].node
        invariants.launched(shard, spec, on: node, beside: hosts[index].oldestShard(of: shard.group))
        let launch = Invariants.Launch(shard)
        invariants[launch].starts.append(now)
        invariants[launch].loadedAt = max(invariants[launch].loadedAt, now + loads)
        invariants.acts(node, on: shard, isLaunch: true, disk: hosts[index].disk)
        let group = machines[index]?.state.instance(shard.id)?.assignment
        nextProcessID += 1
        hosts[index].engines[shard] = SimulatedHost.Engine(
            processID: nextProcessID, group: group,
            cluster: machines[index]?.consensus.participants.cluster, startedAt: now, loadedAt: now + loads,
            workers: machines[index]?.state.instance(shard.id)?.workers.map(\.url) ?? [])
        hosts[index].engines[shard]?.isDisaggregated = spec?.argv.contains("--pd-disaggregation") == true
        after(delay) { $0.engineStarted(index, shard) }
        after(loads) { $0.connectEngines() }
    }

    mutating func engineStarted(_ index: Int, _ shard: ShardID) {
        guard let engine = hosts[index].engines[shard] else { return }
        hosts[index].engines[shard]?.isStarted = true
        give(.shard(shard, .started(processID: engine.processID)), to: index)
        if configuration.failsAtStart?(shard) == true {
            after(.milliseconds(50)) { $0.engineEnds(index, shard, .code(1)) }
        }
    }

    /// An engine ends by itself.
    mutating func engineEnds(_ index: Int, _ shard: ShardID, _ status: ExitStatus) {
        guard let engine = hosts[index].engines[shard], !engine.isWedged || status == .signal(9) else { return }
        hosts[index].engines[shard] = nil
        note("\(nodes[index].node): \(shard) ends, \(status)")
        hosts[index].exitStatuses[shard] = status
        reportEnd(index, shard, .exited(status, at: EndTime(wall(of: index)), logTail: ["last words of \(shard)"]))
        engineFailed(shard)
    }

    /// The agent stops an engine.
    mutating func stop(_ shard: ShardID, grace: Duration, on index: Int) {
        checkSurvivor(shard, index)
        invariants.stopping(shard, by: machines[index])
        checkStopOrder(shard, on: index)
        checkDrain(of: shard, grace: grace, on: index)
        // A removed node acts on reports of other nodes, not on its disk. It can get them again after a restart.
        if machines[index]?.isFenced(shard) != true {
            invariants.acts(nodes[index].node, on: shard, isLaunch: false, disk: hosts[index].disk)
        }
        hosts[index].engines[shard]?.isStopping = true
        let delay = generator.duration(in: .milliseconds(10)...Self.longestStop)
        let isSlow = hosts[index].engines[shard].map { $0.isWedged || $0.hasLongRequest } == true
        after(delay + (isSlow ? grace : .zero)) { $0.engineStopped(index, shard) }
    }

    /// If a healthy generation ends, rank 0 must be stopped before the other ranks, as long as its node is reachable.
    /// If the engine has not been seen running yet, the order does not matter.
    private mutating func checkStopOrder(_ shard: ShardID, on index: Int) {
        guard shard.rank != .master, hosts[index].engines[shard]?.isStarted == true,
            let instance = machines[index]?.state.instance(shard.id),
            instance.endReason?.leavesEngineHealthy ?? false,
            let master = indexOfNode[instance.nodes[0]],
            machines[index]?.credentials[nodes[master].node]?.isRevoked != true
        else { return }
        let rankZero = ShardID(group: shard.group, generation: shard.generation, rank: .master)
        let isSteady = [index, master].allSatisfy {
            invariants.disturbances.isSteady($0, for: .seconds(15), at: now)
        }
        guard isSteady, let engine = hosts[master].engines[rankZero], !engine.isStopping else {
            return
        }
        invariants.broken("\(shard) is stopped before its rank 0 is")
    }

    mutating func engineStopped(_ index: Int, _ shard: ShardID) {
        guard let engine = hosts[index].engines[shard] else { return }
        invariants.stopped(shard, on: nodes[index].node)
        hosts[index].engines[shard] = nil
        hosts[index].exitStatuses[shard] = .signal(15)
        reportEnd(index, shard, .stopped(.signal(15), at: EndTime(wall(of: index))))
        if configuration.plantedBug == .stopIsNoStop { hosts[index].engines[shard] = engine }
        engineFailed(shard)
    }

    private mutating func reportEnd(_ index: Int, _ shard: ShardID, _ input: ShardInput) {
        hosts[index].ended.append(shard)
        give(.shard(shard, input), to: index)
    }

    /// The other ranks of the generation react after different times. Some end, and some hang forever.
    mutating func engineFailed(_ failed: ShardID) {
        invariants.engineFailed(failed)
        for index in hosts.indices {
            for shard in hosts[index].engines.keys.sorted()
            where shard.group == failed.group && shard.generation == failed.generation {
                if generator.chance(configuration.hangChance) {
                    hosts[index].engines[shard]?.isWedged = true
                } else {
                    let delay = generator.duration(in: .milliseconds(20)...(.seconds(2)))
                    after(delay) { $0.engineEnds(index, shard, .code(1)) }
                }
            }
        }
    }

    mutating func wedge(_ index: Int, _ shard: ShardID) {
        note("\(nodes[index].node): \(shard) answers nothing from now on")
        hosts[index].engines[shard]?.isWedged = true
        invariants.engineFailed(shard)
    }

    // MARK: - Probes and requests

    /// The answer of rank 0 to a probe.
    func answer(of shard: ShardID) -> ProbeResult {
        var engines: [SimulatedHost.Engine] = []
        for index in hosts.indices {
            for (other, engine) in hosts[index].engines
            where other.generation == shard.generation && other.group == shard.group {
                engines.append(engine)
            }
        }
        if engines.contains(where: \.isWedged), configuration.plantedBug != .wedgedEnginePasses {
            return .failing("no answer in time")
        }
        guard let last = engines.last else { return .refused }
        let isLoaded = engines.count == last.group?.ranks.count ?? 1 && engines.allSatisfy { $0.loadedAt <= now }
        return isLoaded ? .answers : .starting("loading")
    }

    /// Probes the engine of a group from another node.
    mutating func probeMaster(_ group: InstanceID, from index: Int) {
        let masters = hosts.indices.filter { isReachable(index, $0) }
            .flatMap { hosts[$0].engines.keys.sorted() }
            .filter { $0.id == group && $0.rank == .master }
        let result = masters.first.map { answer(of: $0) } ?? .unreachable("no answer")
        afterAnswer(.masterProbed(group, result), index)
    }

    /// The router keeps its worker list only in memory.
    mutating func callRouter(_ router: ShardID, _ call: RouterCall, on index: Int) {
        guard let engine = hosts[index].engines[router], !engine.isWedged else {
            return later(.routerAnswered(router, .failed("nobody listens")), index)
        }
        note("\(nodes[index].node): \(router) is told: \(call)")
        let answer: RouterAnswer
        switch call {
        case .list: answer = .listed(engine.workers.map { .init(identity: $0, url: $0) })
        case .add(let worker):
            hosts[index].engines[router]?.workers.append(worker.url)
            connectEngines()
            answer = .done
        case .remove(let identity, _):
            hosts[index].engines[router]?.workers.removeAll { $0 == identity }
            answer = .done
        }
        later(.routerAnswered(router, answer), index)
    }

    /// A busy engine answers late, at most after the time limit of a probe.
    mutating func afterAnswer(_ input: NodeInput, _ index: Int) {
        guard generator.chance(0.1) else { return later(input, index) }
        let delay = generator.duration(in: .milliseconds(20)...Self.probeLimit)
        later(input, index, after: delay)
    }

    func isReachable(_ one: Int, _ other: Int) -> Bool {
        one == other || !network[.init(one, other)].isCut
    }
}
