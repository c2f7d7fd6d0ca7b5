// Agents that start and crash, and the streams between them.

import Profiles
import Base
import ClusterState
import Consensus
import Membership
import Node
import Planning
import Supervision

extension ClusterSimulation {
    mutating func startAgent(_ index: Int) {
        guard !hosts[index].isAgentUp, hosts[index].isHostUp, hosts[index].isInService, canOpenDisk(index)
        else { return }
        hosts[index].isAgentUp = true
        hosts[index].runID += 1
        armed[index] = nil
        machines[index] = NodeMachine(
            configuration: nodeConfiguration(of: index),
            incarnation: Incarnation(UInt64(wall(of: index).millisecondsSinceEpoch)),
            restored: hosts[index].disk, disk: hosts[index].diskID, seed: generator.next(),
            at: now, wall: wall(of: index))
        note("\(nodes[index].node) starts")
        if let raft = machines[index]?.consensus {
            invariants.broken(invariants.promises.began(raft, on: hosts[index]))
        }
        for shard in hosts[index].engines.keys.sorted() {
            let processID = hosts[index].engines[shard]?.processID ?? 0
            let cluster = hosts[index].engines[shard]?.cluster
            let age = hosts[index].engines[shard].map { now - $0.startedAt }
            give(.inherited(shard, by: cluster), to: index)
            give(.shard(shard, .adopted(processID: processID, age: age)), to: index)
        }
        for shard in hosts[index].ended {
            let time = hosts[index].crashTimes.removeValue(forKey: shard)
            let status = hosts[index].exitStatuses[shard] ?? .unknown
            give(.shard(shard, .exited(status, at: time, logTail: [])), to: index)
        }
        give(.tick, to: index)
        for pair in network.pairs(of: index) { scheduleDial(pair) }
        disturbanceChanged()
    }

    mutating func startAgent(_ index: Int, after delay: Duration) {
        repair(after: delay) { $0.startAgent(index) }
    }

    /// Uses short time limits, so that a simulation of half a minute contains many launches.
    private func nodeConfiguration(of index: Int) -> NodeConfiguration {
        var node = NodeConfiguration(
            cluster: "simulated", version: "0", local: nodes[index].node, interface: "eth0",
            nodes: hosts[index].listed, deployment: hosts[index].file)
        node.allowance = Allowance(own: hosts[index].file, lists: [.settings: [Self.changedVariable]])
        node.joins = hosts[index].joins
        node.settings = hosts[index].settings
        node.voterGrace = .seconds(6)
        node.voterTrial = .seconds(1)
        node.examinationTimeout = .seconds(10)
        node.supervision.livenessInterval = .seconds(2)
        node.supervision.probeLimit = Self.probeLimit
        node.consensus.appendBytesLimit = configuration.appendBytesLimit
        node.consensus.tailEntriesLimit = configuration.tailEntriesLimit
        node.logLimit = configuration.logLimit
        return node
    }

    /// A simulated change of a role sets this variable. The files of all nodes allow it.
    static let changedVariable = "CHANGED_AT"
    static let stableView = Duration.seconds(5)
    /// Longer than `stableView`, as in the default settings.
    static let probeLimit = Duration.seconds(8)
    /// How late an agent may see the end of a load: a probe that began before it, the pause, and the next probe.
    static let probeDelay = probeLimit * 2 + .seconds(1)
    /// No router or store takes longer to start. By default, no engine does.
    static let shortLoad = Duration.seconds(3)
    static let shortLoads = Duration.milliseconds(200)...shortLoad
    /// No engine that does not hang takes longer to stop.
    static let longestStop = Duration.milliseconds(1500)
    static let returnHold = Duration.seconds(6)

    /// The agent ends without a message. Its engines continue to run.
    mutating func crashAgent(_ index: Int) {
        guard hosts[index].isAgentUp else { return }
        note("\(nodes[index].node) agent crashes")
        hosts[index].isAgentUp = false
        hosts[index].runID += 1
        hosts[index].pausedUntil = .zero
        hosts[index].unread = []
        hosts[index].loseUnflushed(using: &generator)
        machines[index] = nil
        invariants.runEnded(nodes[index].node)
        plantAtCrash(index)
        hosts[index].rereadDisk()
        for pair in network.pairs(of: index) { network[pair].drainingStream = [nil, nil] }
        for pair in network.pairs(of: index) where network[pair].isOpen {
            let peer = pair.peer(of: index)
            network[pair].isOpen = false
            if hosts[index].isHostUp, !network[pair].isCut {
                // After a crash, the kernel still sends data that the process had written, unless it resets the stream.
                let direction = pair.direction(from: index)
                let delivers = generator.chance(0.5)
                if delivers { network[pair].drainingStream[direction] = network[pair].stream }
                let read = delivers ? max(network[pair].lastArrival[direction], now) : now
                let delay = generator.duration(in: .microseconds(100)...(.milliseconds(20)))
                later(.agentGone(nodes[index].node), peer, after: read + delay - now)
            } else {
                later(.streamLost(nodes[index].node), peer, after: Self.streamTimeout)
            }
            scheduleDial(pair)
        }
        disturbanceChanged()
    }

    /// Restarts the agent if it runs, as an operator does after changing its program or its file.
    mutating func restartAgent(_ index: Int) {
        guard hosts[index].isAgentUp else { return }
        crashAgent(index)
        startAgent(index, after: .milliseconds(100))
    }

    private mutating func plantAtCrash(_ index: Int) {
        switch configuration.plantedBug {
        case .losesDisk:
            hosts[index].disk = .empty
        case .losesVote: hosts[index].disk.hardState.votedFor = nil
        case .losesLastEntry:
            if !hosts[index].disk.entries.isEmpty { hosts[index].disk.entries.removeLast() }
        case .corruptsEntry:
            if let last = hosts[index].disk.entries.popLast() {
                hosts[index].disk.entries.append(LogEntry(index: last.index, term: last.term, payload: .leadership))
            }
        case .copiesDisk: hosts[index].disk = hosts[(index + 1) % nodes.count].disk
        case .forgetsEndedShards: hosts[index].ended = []
        case .enginesDieWithAgent:
            for shard in hosts[index].engines.keys.sorted() { engineStopped(index, shard) }
        case .startsBeforeCatchingUp:
            for shard in hosts[index].ended { launch(shard, nil, on: index) }
        case .confirmsBeforeFlush, .stopIsNoStop, .wedgedEnginePasses, nil: break
        }
    }

    /// The server fails, with its agent and its engines.
    mutating func crashHost(_ index: Int) {
        guard hosts[index].isHostUp else { return }
        note("\(nodes[index].node) host crashes")
        hosts[index].isHostUp = false
        crashAgent(index)
        for shard in hosts[index].engines.keys.sorted() {
            hosts[index].engines[shard] = nil
            hosts[index].ended.append(shard)
            hosts[index].crashTimes[shard] = EndTime(wall(of: index))
            invariants[Invariants.Launch(shard)].crashedHosts.insert(nodes[index].node)
            engineFailed(shard)
        }
    }

    /// The server starts again, and then its agent.
    mutating func boot(_ index: Int) {
        hosts[index].isHostUp = true
        startAgent(index)
    }

    // MARK: - Streams

    /// After this time without an acknowledgement, a stream is closed.
    static let streamTimeout = Duration.seconds(5)

    mutating func scheduleDial(_ pair: SimulatedNetwork.Pair) {
        let delay = generator.duration(in: .milliseconds(5)...configuration.dialTimeout)
        after(delay) { $0.dial(pair) }
    }

    mutating func dial(_ pair: SimulatedNetwork.Pair) {
        let link = network[pair]
        guard !link.isOpen, isDialled(pair) else { return }
        let ends = [(pair.low, pair.high), (pair.high, pair.low)]
        let isUp = ends.map { hosts[$0.0].isAgentUp }
        if isUp == [true, true], !link.isCut, isAdmitted(pair) {
            network[pair].isOpen = true
            network[pair].stream += 1
            network[pair].drainingStream = [nil, nil]
            network[pair].lastArrival = [now, now]
            for (one, other) in ends { give(.streamOpened(nodes[other].node), to: one) }
            return
        }
        guard isUp.contains(true) else { return }
        for (one, other) in ends where hosts[one].isAgentUp && !link.isCut {
            if hosts[other].isHostUp, !hosts[other].isAgentUp {
                later(.agentGone(nodes[other].node), one)
            }
        }
        scheduleDial(pair)
    }

    /// Both sides close a cut stream after a long time without an acknowledgement.
    mutating func drop(_ pair: SimulatedNetwork.Pair, stream: UInt64) {
        let link = network[pair]
        guard link.isOpen, link.isCut, link.stream == stream else { return }
        network[pair].isOpen = false
        give(.streamLost(nodes[pair.high].node), to: pair.low)
        give(.streamLost(nodes[pair.low].node), to: pair.high)
        scheduleDial(pair)
    }

    /// Drops all frames from one node to another.
    mutating func cut(from sender: Int, to receiver: Int) {
        let pair = SimulatedNetwork.Pair(sender, receiver)
        network[pair].cut[pair.direction(from: sender)] = true
        let stream = network[pair].stream
        after(Self.streamTimeout) { $0.drop(pair, stream: stream) }
    }

    /// Cuts the connections between these nodes and all others.
    mutating func partition(_ side: [Int]) {
        for pair in network.pairs where side.contains(pair.low) != side.contains(pair.high) {
            cut(from: pair.low, to: pair.high)
            cut(from: pair.high, to: pair.low)
        }
        disturbanceChanged()
    }

    /// Whether the node can communicate with a majority of the voters, itself included.
    private func reachesMajority(_ index: Int) -> Bool {
        let voters = self.voters[index].compactMap { indexOfNode[$0] }
        let reached = voters.filter { voter in
            voter == index
                || hosts[voter].isAgentUp && !network[.init(voter, index)].isCut
                    && hosts[voter].speaksOtherVersion == hosts[index].speaksOtherVersion
        }
        return reached.count > voters.count / 2
    }

    /// Tells the invariants which nodes are disturbed.
    mutating func disturbanceChanged() {
        guard !isStarting else { return }
        for index in nodes.indices {
            let host = hosts[index]
            let isCutOff = network.isDisturbed(index) || host.speaksOtherVersion
            let isDisturbed = !host.isAgentUp || host.pausedUntil > now || isCutOff
            invariants.disturbances.set(isDisturbed, of: index, at: now)
            invariants.asleep.set(!host.isAgentUp || host.pausedUntil > now, of: index, at: now)
            invariants.alone.set(!reachesMajority(index), of: index, at: now)
            invariants.unreachable.set(!host.isHostUp || isCutOff, of: index, at: now)
        }
    }
}
