// Injects faults that are drawn from the seed. Afterwards everything is repaired, and the cluster must converge.
// Operators continue to give orders during the faults.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Supervision
import WireProtocol

extension ClusterSimulation {
    /// The repair of a fault.
    enum Repair {
        case startAgent(Int)
        case boot(Int)
        case wakeUp(Int)
        case heal
        case calm
        case quickDisk(Int)
        case replaceDisk(Int)
        case sameVersion(Int)
        case newestVersion(Int)
        case freeDisk(Int)
        case quickSender(Int)
        /// An operator gives this order to any running agent.
        case order(Command.Action)
        case newFile(Int, Deployment)
        case replaceNode(Int)
        case restoreMembers
    }

    mutating func inject(_ fault: Fault) {
        let index = fault.nodes.first ?? 0
        guard faultsOn, fault.nodes.allSatisfy({ $0 < nodes.count }),
            !(fault.kind.endsAgent && configuration.survivors.contains(index))
        else { return }
        count(fault.kind.rawValue)
        note("\(fault)")
        if configuration.seed % 4 == 0 { readThrough(fault) }
        if let undo = cause(fault, index) { repair(undo, after: fault.lasts) }
        disturbanceChanged()
    }

    /// Makes the fault happen.
    /// - Returns: the repair that is due at the end of the fault, if there is one.
    private mutating func cause(_ fault: Fault, _ index: Int) -> Repair? {
        var generator = fault.generator
        switch fault.kind {
        case .agentCrash:
            crashAgent(index)
            return .startAgent(index)
        case .agentFlap:
            crashAgent(index)
            repair(.startAgent(index), after: fault.lasts / 40)
        case .hostCrash:
            crashHost(index)
            return .boot(index)
        case .powerCut:
            for index in nodes.indices where !configuration.survivors.contains(index) {
                crashHost(index)
                repair(.boot(index), after: fault.lasts / (index % 3 + 1))
            }
        case .writeCrash: hosts[index].crashesAtWrite = true
        case .leaderStorm: leaderStormEnd = now + fault.lasts
        case .voteStorm: voteStormEnd = now + fault.lasts
        case .pause: pause(index, for: fault.lasts)
        case .otherVersion:
            upgrade(index, isOther: true)
            return .sameVersion(index)
        case .olderAgent:
            age(index, fault)
            return .newestVersion(index)
        case .clockJump:
            let jump = generator.duration(in: .seconds(-86_400)...(.seconds(86_400)))
            hosts[index].clockOffset = generator.chance(0.5) ? jump : jump / 10_000

        case .partition:
            partition(fault.nodes)
            return .heal
        case .oneWayCut:
            for receiver in fault.nodes.dropFirst() { cut(from: index, to: receiver) }
            return .heal
        case .slowSender:
            network.slowSenders.insert(index)
            return .quickSender(index)
        case .disorder:
            network.isDisorderly = true
            return .calm
        case .lossySpell:
            network.loss = Double.random(in: 0.05...0.4, using: &generator)
            network.delay = SimulatedNetwork.slowDelay
            return .calm

        case .slowDisk, .diskLoss, .bitFlip, .fullDisk: return injectIntoDisk(fault, index)
        case .engineKill:
            guard let (index, shard) = engine(chosenBy: fault) else { break }
            after(.zero) { $0.engineEnds(index, shard, .signal(9)) }
        case .engineWedge:
            if let (index, shard) = engine(chosenBy: fault) { wedge(index, shard) }

        case .operatorStop, .operatorRestart, .logRequest: operate(fault, index)
        case .hastyQuestion: askBeforeCrash(fault, index)
        case .newFile: rollOut(fault)
        case .nodeLeaves, .nodeJoins, .nodeReplaced, .voterMoves: injectIntoMembers(fault, index)
        case .cordon: return cordon(nodes[index].node, .cordon, fault)
        case .drain: return cordon(nodes[index].node, .drain, fault)
        case .forcedDrain: return cordon(nodes[index].node, .force, fault)
        }
        return nil
    }

    mutating func pause(_ index: Int, for lasts: Duration) {
        note("\(nodes[index].node) sleeps for \(lasts)")
        hosts[index].pausedUntil = max(hosts[index].pausedUntil, now + lasts)
        invariants.paused(nodes[index].node, until: hosts[index].pausedUntil)
        repair(.wakeUp(index), after: hosts[index].pausedUntil - now)
    }

    private mutating func wakeUp(_ index: Int) {
        guard hosts[index].pausedUntil <= now else { return }
        let unread = hosts[index].unread
        hosts[index].unread = []
        for input in unread { give(input, to: index) }
    }

    private func engine(chosenBy fault: Fault) -> (Int, ShardID)? {
        let running = hosts.indices.flatMap { index in
            hosts[index].engines.keys.sorted().map { (index, $0) }
        }
        return running.isEmpty ? nil : running[Int(fault.choice % UInt64(running.count))]
    }

    // MARK: - Operators

    /// An operator sends a request to the agent of a node.
    /// - Returns: the ID of the request.
    @discardableResult
    mutating func ask(_ index: Int, _ request: OperatorRequest) -> RequestID {
        nextRequest += 1
        let id = RequestID(nextRequest)
        guard hosts[index].isAgentUp else { return id }
        if keepsTranscript { note("\(nodes[index].node) is asked \(nextRequest): \(request)") }
        invariants.asked(id, request, of: nodes[index].node, at: max(now, hosts[index].pausedUntil))
        give(.operate(id, request), to: index)
        return id
    }

    /// An operator sends a request to the first node of the cluster whose agent runs.
    mutating func askAnyMember(_ request: OperatorRequest) {
        if let index = memberIndices.first(where: { hosts[$0].isAgentUp }) { ask(index, request) }
    }

    /// Requests confirmed reads from one node after the other while the fault begins. They must not return old data
    /// because a leader's lease is valid for too long.
    private mutating func readThrough(_ fault: Fault) {
        for number in 0..<10 {
            let index = (Int(fault.choice % 1000) + number) % nodes.count
            after(.milliseconds(40 * number)) {
                $0.ask(index, .confirm)
                $0.ask(index, .refresh)
            }
        }
    }

    private mutating func operate(_ fault: Fault, _ index: Int) {
        let groups = machines[index]?.state.plan?.groups.map(\.name) ?? []
        var generator = fault.generator
        let group = groups.randomElement(using: &generator)
        // The effect of a late order may come after the last fault. It would then look like a fault itself.
        guard now < faultsBegin + configuration.faultPeriod / 2 else { return }
        switch fault.kind {
        case .operatorStop:
            let which = generator.chance(0.3) ? nil : group
            invariants.operatorTouched(which)
            ask(index, .propose(.stop(which)))
            repair(.order(.start(which)), after: fault.lasts)
        case .operatorRestart:
            guard let group else { return }
            invariants.operatorTouched(group)
            ask(index, .propose(.restart(group)))
        default:
            guard let group else { return }
            ask(index, .log(shard: "\(group)/0", lastLines: 10, from: nil))
            ask(index, .confirm)
        }
    }

    /// An operator cordons a node through any agent and removes the cordon later.
    private mutating func cordon(_ node: NodeID, _ kind: Cordon.Kind, _ fault: Fault) -> Repair {
        if kind != .cordon { invariants.drains(node) }
        let asked = Int(fault.choice % UInt64(nodes.count))
        ask(asked, .propose(.cordon(node, kind)))
        return .order(.uncordon(node))
    }

    /// An operator sends a request while all disks are slow. The agent crashes before it answers, and after its restart
    /// it gets other requests at once. The late answer must not be taken for an answer to one of those.
    private mutating func askBeforeCrash(_ fault: Fault, _ index: Int) {
        for other in nodes.indices {
            hosts[other].flushTime = SimulatedHost.slowFlush
            repair(.quickDisk(other), after: .seconds(3))
        }
        ask(index, .propose(.start(nil)))
        var generator = fault.generator
        let delay = generator.duration(in: .milliseconds(6)...(.milliseconds(60)))
        crash(index, after: delay, for: .milliseconds(10))
        for number in 1...20 {
            after(delay + .milliseconds(40 * number)) {
                $0.ask(index, .propose(.restart(GroupName("nobody"))))
            }
        }
    }

    /// Every node gets a new configuration file, and every agent restarts to read it.
    private mutating func rollOut(_ fault: Fault) {
        var new = configuration.deployment
        new.modelPath = "/models/glm-5.1-\(now.nanoseconds)"
        var generator = fault.generator
        let longest = generator.chance(0.5) ? fault.lasts : fault.lasts / 20
        for index in nodes.indices {
            let delay = generator.duration(in: .zero...longest)
            repair(.newFile(index, new), after: delay)
        }
    }

    // MARK: - Repairs

    mutating func repair(_ repair: Repair, after delay: Duration) {
        after(delay) { $0.repair(repair) }
    }

    mutating func repair(_ repair: Repair) {
        switch repair {
        case .startAgent(let index): startAgent(index)
        case .boot(let index):
            hosts[index].isHostUp = true
            startAgent(index)
        case .wakeUp(let index): wakeUp(index)
        case .heal: for pair in network.pairs { network[pair].cut = [false, false] }
        case .calm:
            network.loss = 0
            network.isDisorderly = false
            network.delay = SimulatedNetwork.quickDelay
        case .quickDisk(let index): hosts[index].flushTime = SimulatedHost.quickFlush
        case .replaceDisk(let index): replaceDisk(index)
        case .sameVersion(let index): upgrade(index, isOther: false)
        // An agent that is still old after the last fault stays old.
        case .newestVersion(let index): if faultsOn { renew(index) }
        case .freeDisk(let index): freeDisk(index)
        case .quickSender(let index): network.slowSenders.remove(index)
        case .order(let action): if !areRepairsDone { askAnyMember(.propose(action)) }
        case .newFile(let index, let file):
            if faultsOn { replaceFile(of: index, by: file) }
        case .replaceNode(let index): if faultsOn { replaceNode(index) }
        case .restoreMembers: if !areRepairsDone { restoreMembers() }
        }
        disturbanceChanged()
    }

    /// Restarts the agent with another protocol version, or again with the same version as the others.
    private mutating func upgrade(_ index: Int, isOther: Bool) {
        guard hosts[index].speaksOtherVersion != isOther else { return }
        note("\(nodes[index].node) speaks \(isOther ? "another version" : "as the others do")")
        hosts[index].speaksOtherVersion = isOther
        restartAgent(index)
    }

    /// Replaces the file and restarts the agent, because it reads its file only at its start.
    mutating func replaceFile(of index: Int, by file: Deployment) {
        guard hosts[index].file != file else { return }
        note("\(nodes[index].node) has a new file")
        hosts[index].file = file
        hosts[index].pastFiles.append(file)
        invariants.filesHaveChanged = true
        restartAgent(index)
    }

    mutating func endFaults() {
        note("faults end")
        repair(.heal)
        repair(.calm)
        (leaderStormEnd, voteStormEnd) = (now, now)
        for index in nodes.indices {
            hosts[index].crashesAtWrite = false
            repair(.quickSender(index))
            hosts[index].pausedUntil = now
            wakeUp(index)
            repair(.quickDisk(index))
            repair(.sameVersion(index))
            repair(.freeDisk(index))
            repair(.replaceDisk(index))
            repair(.boot(index))
            replaceFile(of: index, by: hosts[0].file)
        }
        faultsOn = false
        // Starts again what operators stopped. There are several attempts, because the first ones may find no leader.
        for delay in [3, 9, 27] {
            repair(.order(.start(nil)), after: .seconds(delay))
            let touched = Set(
                configuration.faults.filter(\.kind.isMaintenance).flatMap(\.nodes)
                    .filter { $0 < nodes.count })
            for index in touched.sorted() {
                let node = nodes[index].node
                repair(.order(.uncordon(node)), after: .seconds(delay))
            }
        }
        for delay in [2, 4, 8, 16, 32, 48] {
            repair(.restoreMembers, after: .seconds(delay))
        }
    }
}
