// Injects faults that are drawn from the seed. Afterwards everything is repaired, and the cluster must converge.
// Operators continue to give orders during the faults.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles
import Supervision
import WireProtocol

extension ClusterSimulation {
    mutating func inject(_ fault: Fault) {
        let index = fault.nodes.first ?? 0
        guard faultsOn, fault.nodes.allSatisfy({ $0 < nodes.count }),
            !(fault.kind.endsAgent && configuration.survivors.contains(index))
        else { return }
        count(fault.kind.rawValue)
        note("\(fault)")
        if configuration.seed % 4 == 0 { readThrough(fault) }
        cause(fault, index)
        disturbanceChanged()
    }

    private mutating func restartLeader() {
        if let leader = newestMachine?.consensus.leader.flatMap({ indexOfNode[$0] }) { restartAgent(leader) }
    }

    /// Makes the fault happen, and schedules its repair if it needs one.
    private mutating func cause(_ fault: Fault, _ index: Int) {
        var generator = fault.generator
        switch fault.kind {
        case .agentCrash:
            crashAgent(index)
            startAgent(index, after: fault.lasts)
        case .agentFlap:
            crashAgent(index)
            startAgent(index, after: fault.lasts / 40)
        case .hostCrash:
            crashHost(index)
            repair(after: fault.lasts) { $0.boot(index) }
        case .powerCut:
            for index in nodes.indices where !configuration.survivors.contains(index) {
                crashHost(index)
                repair(after: fault.lasts / (index % 3 + 1)) { $0.boot(index) }
            }
        case .writeCrash: hosts[index].crashesAtWrite = true
        case .leaderStorm: leaderStormEnd = now + fault.lasts
        case .voteStorm: voteStormEnd = now + fault.lasts
        case .election: restartLeader()
        case .pause: pause(index, for: fault.lasts)
        case .otherVersion:
            upgrade(index, isOther: true)
            repair(after: fault.lasts) { $0.upgrade(index, isOther: false) }
        case .clockJump:
            let jump = generator.duration(in: .seconds(-86_400)...(.seconds(86_400)))
            hosts[index].clockOffset = generator.chance(0.5) ? jump : jump / 10_000
            if hosts[index].engines.values.contains(where: { $0.loadedAt > now }) { count("clock jumps during loads") }

        case .partition:
            partition(fault.nodes)
            repair(after: fault.lasts) { $0.network.heal() }
        case .oneWayCut:
            for receiver in fault.nodes.dropFirst() { cut(from: index, to: receiver) }
            repair(after: fault.lasts) { $0.network.heal() }
        case .slowSender:
            network.slowSenders.insert(index)
            repair(after: fault.lasts) { _ = $0.network.slowSenders.remove(index) }
        case .disorder:
            network.isDisorderly = true
            repair(after: fault.lasts) { $0.network.calm() }
        case .lossySpell:
            network.loss = Double.random(in: 0.05...0.4, using: &generator)
            network.delay = SimulatedNetwork.slowDelay
            repair(after: fault.lasts) { $0.network.calm() }

        case .slowDisk, .diskLoss, .bitFlip, .fullDisk: injectIntoDisk(fault, index)
        case .engineKill:
            guard let (index, shard) = engine(chosenBy: fault) else { break }
            after(.zero) { $0.engineEnds(index, shard, .signal(9)) }
        case .engineWedge:
            if let (index, shard) = engine(chosenBy: fault) { wedge(index, shard) }

        case .operatorStop, .operatorRestart, .logRequest: operate(fault, index)
        case .operatorPause:
            askAnyMember(.propose(.pause(for: nil)))
            order(.resume, after: fault.lasts)
        case .timedPause: askAnyMember(.propose(.pause(for: fault.lasts)))
        case .abandonedRequest: askBeforeCrash(fault, index)
        case .newFile: rollOut(fault)
        case .rapidChange:
            changesAtLaunch = true
            operate(fault, index)
        case .nodeLeaves, .nodeJoins, .nodeReplaced, .voterMoves: injectIntoMembers(fault, index)
        case .cordon: cordon(nodes[index].node, .cordon, fault)
        case .drain: cordon(nodes[index].node, .drain, fault)
        case .forcedDrain: cordon(nodes[index].node, .force, fault)
        }
    }

    mutating func pause(_ index: Int, for lasts: Duration) {
        note("\(nodes[index].node) sleeps for \(lasts)")
        hosts[index].pausedUntil = max(hosts[index].pausedUntil, now + lasts)
        invariants.paused(nodes[index].node, until: hosts[index].pausedUntil)
        repair(after: hosts[index].pausedUntil - now) { $0.wakeUp(index) }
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

    /// Requests confirmed reads from one node after the other while the fault begins. A deposed leader that still
    /// answers them would return stale data.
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
            order(.start(which), after: fault.lasts)
        case .operatorRestart, .rapidChange:
            guard let group else { return }
            invariants.operatorTouched(group)
            ask(index, .propose(.restart(group, fault.strategy)))
        default:
            guard let group else { return }
            ask(index, .log(shard: "\(group)/0", lastLines: 10, from: nil))
            ask(index, .confirm)
        }
    }

    /// An operator cordons a node through any agent and removes the cordon later.
    private mutating func cordon(_ node: NodeID, _ kind: Cordon, _ fault: Fault) {
        if kind != .cordon { invariants.drains(node) }
        let asked = Int(fault.choice % UInt64(nodes.count))
        ask(asked, .propose(.cordon(node, kind, fault.strategy)))
        order(.uncordon(node), after: fault.lasts)
    }

    /// An operator sends a request while all disks are slow. The agent crashes before it answers, and after its restart
    /// it gets other requests at once. The late answer must not be taken for an answer to one of those.
    private mutating func askBeforeCrash(_ fault: Fault, _ index: Int) {
        for other in nodes.indices { slowDisk(other, for: .seconds(3)) }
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

    /// Most nodes get a new configuration file, and their agents restart to read it. Mostly an operator applies it too.
    private mutating func rollOut(_ fault: Fault) {
        var new = configuration.deployment
        var generator = fault.generator
        if generator.chance(0.5) {
            new.modelPath = "/models/glm-5.1-\(now.nanoseconds)"
        } else if let role = new.profile.roles.indices.randomElement(using: &generator), generator.chance(0.7) {
            new.profile.roles[role].environment.append(NamedValue(Self.changedVariable, "\(now.nanoseconds)"))
        }
        new.policy.timing.settleAfter += .seconds(Int.random(in: 0...2, using: &generator))
        var counts = SeededGenerator(seed: configuration.seed ^ UInt64(now.nanoseconds))
        if counts.chance(0.5) {
            let prefill = Int.random(in: 1...max(1, new.profile.groups(of: .prefill)), using: &counts)
            new.scale(to: [.prefill: prefill, .router: counts.pick([1, 2])])
        }
        let longest = generator.chance(0.5) ? fault.lasts : fault.lasts / 20
        if generator.chance(0.8) {
            repair(after: generator.duration(in: .zero...longest)) { [new] in
                if $0.faultsOn { $0.askAnyMember(.propose(.apply(new, fault.strategy))) }
            }
        }
        for index in nodes.indices where generator.chance(0.8) {
            let delay = generator.duration(in: .zero...longest)
            repair(after: delay) { [new] in if $0.faultsOn { $0.replaceFile(of: index, by: new) } }
        }
    }

    // MARK: - Repairs

    /// Makes a repair, and tells the invariants which nodes are still disturbed.
    mutating func repair(_ work: EventQueue.Event) {
        work(&self)
        disturbanceChanged()
    }

    mutating func repair(after delay: Duration, _ work: @escaping EventQueue.Event) {
        after(delay) { $0.repair(work) }
    }

    /// After the delay, an operator gives the order to any running agent.
    private mutating func order(_ action: Order, after delay: Duration) {
        repair(after: delay) { if !$0.areRepairsDone { $0.askAnyMember(.propose(action)) } }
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
        restartAgent(index)
    }

    mutating func endFaults() {
        note("faults end")
        repair { $0.network.heal() }
        repair { $0.network.calm() }
        (leaderStormEnd, voteStormEnd) = (now, now)
        changesAtLaunch = false
        for index in nodes.indices {
            hosts[index].crashesAtWrite = false
            repair { _ = $0.network.slowSenders.remove(index) }
            hosts[index].pausedUntil = now
            repair { $0.wakeUp(index) }
            hosts[index].flushTime = SimulatedHost.quickFlush
            repair { $0.upgrade(index, isOther: false) }
            repair { $0.freeDisk(index) }
            repair { $0.replaceDisk(index) }
            repair { $0.boot(index) }
        }
        faultsOn = false
        let cordoned = Set(configuration.faults.filter(\.kind.isMaintenance).flatMap(\.nodes))
        // A pause with a time must end by itself.
        let mustResume = configuration.faults.contains { $0.kind == .operatorPause }
        // Operators undo their stops and cordons. They try several times, because there may be no leader at first.
        for delay in [3, 9, 27] {
            order(.start(nil), after: .seconds(delay))
            if mustResume { order(.resume, after: .seconds(delay)) }
            for index in nodes.indices where cordoned.contains(index) {
                order(.uncordon(nodes[index].node), after: .seconds(delay))
            }
        }
        for delay in [2, 4, 8, 16, 32, 48] {
            repair(after: .seconds(delay)) { if !$0.areRepairsDone { $0.restoreMembers() } }
        }
    }
}

extension Fault {
    /// How an operator lets the order of this fault change what runs.
    fileprivate var strategy: Strategy {
        var generator = SeededGenerator(seed: choice ^ 0x57A7)
        return Strategy(
            isAtOnce: generator.chance(0.1), mayBorrow: generator.chance(0.8), mayInterrupt: generator.chance(0.6))
    }
}
