// A whole cluster in one value: the production node machines on a simulated network, with simulated disks and engines.
// A seed determines everything, so the same seed gives the same run on every machine. The invariants are checked after
// every step. Protocols/simulation.md describes the model.

import Base
import ClusterState
import Consensus
import Doctor
import Membership
import Node
public import Planning
import Supervision
import WireProtocol

public struct SimulationConfiguration: Sendable {
    public var seed: UInt64
    /// The number of nodes at the start.
    public var nodeCount: Int
    /// The number of additional nodes that may join later.
    public var newcomerCount = 0
    public var deployment: Deployment
    /// How long faults are injected. Before this period, the cluster has ``quietStart`` to form. After it, everything
    /// is repaired. Then the cluster must converge within ``convergenceLimit`` and stay stable.
    public var faultPeriod: Duration = .seconds(20)
    public var quietStart: Duration = .seconds(6)
    public var convergenceLimit: Duration = .seconds(120)
    public var calmEnd: Duration = .seconds(2)
    /// The faults and their times.
    public var faults: [Fault] = []
    /// The largest payload of one append message. With a small value, the log is sent entry by entry.
    public var appendBytesLimit = 256 * 1024
    /// The number of entries before the log is compacted. With a small value, snapshots are sent often.
    public var logLimit = NodeConfiguration.standardLogLimit
    /// The number of entries that are kept although a snapshot contains them. With a small value, a node needs the
    /// snapshot even after a short absence.
    var tailEntriesLimit = RaftConfiguration().tailEntriesLimit
    /// The longest delay before a node connects again.
    public var dialPatience = Duration.seconds(1)
    /// How long a node without contact to a majority keeps its engines. Nil means forever.
    public var isolation: Duration?
    /// Whether the launch gate also examines nodes for an operator's own command.
    var gatesCommands = false
    /// The probability that an engine hangs forever when another rank of its generation has ended.
    public var hangChance = 0.15
    /// Whether the nodes have the published router. Nil if a test gives the answer itself.
    var routerFinding: RouterFinding? = .installed(["python3", "-m", "sglang_router.launch_router"])
    /// The SGLang of the nodes. Nil if a test gives the answer itself.
    var sglang: SGLangFinding? = .unknown("nobody looks")
    /// The probability that an examination finds an obstacle that is gone at the next one.
    public var obstacleChance = 0.0
    /// The probability that an examination takes seconds.
    var slowExaminationChance = 0.1
    var restartBudget = 1_000_000
    /// Whether disks are lost after the cluster has converged.
    public var losesMemories = false
    /// The nodes whose agents never end, by index. They show the effects of a long run time.
    var survivors: Set<Int> = []
    var plantedBug: PlantedBug?
    /// Which shards end right after their start.
    var failsAtStart: (@Sendable (ShardID) -> Bool)?

    var hostCount: Int { nodeCount + newcomerCount }

    public init(seed: UInt64, nodeCount: Int, deployment: Deployment) {
        self.seed = seed
        self.nodeCount = nodeCount
        self.deployment = deployment
    }
}

public struct SimulationResult: Sendable {
    /// The first broken invariant. Nil if none was broken.
    public let violation: String?
    public let simulated: Duration
    public let steps: Int
    /// The events as readable text. Empty if it was not requested.
    public let transcript: [String]
    public let counters: [String: Int]
    /// The states that were reached. Empty if it was not requested.
    public let coverage: Coverage
}

public struct ClusterSimulation {
    enum Event {
        case frame([UInt8], from: Int, to: Int, stream: UInt64)
        case wake(Int, life: UInt64)
        case flushed(Int, life: UInt64, PersistToken)
        indirect case input(Int, life: UInt64, NodeInput)
        case examined(Int, life: UInt64, GroupName, round: UInt64, [GateFinding])
        case dial(SimulatedNetwork.Pair)
        case drop(SimulatedNetwork.Pair, stream: UInt64)
        case engineStarted(Int, ShardID)
        case engineEnds(Int, ShardID, ExitStatus)
        case engineStopped(Int, ShardID)
        indirect case fault(Fault)
        case crash(Int, life: UInt64, restartsAfter: Duration)
        case beginsAnew(Int, life: UInt64)
        case hastyQuestion(Int)
        case read(Int)
        case repair(Repair)
        case endOfFaults
        case sample
    }

    var configuration: SimulationConfiguration
    let nodes: [ConfiguredNode]
    let indexOfNode: [NodeID: Int]
    var generator: SeededGenerator
    var queue = EventQueue<Event>()
    var now = Instant.zero
    var network: SimulatedNetwork
    var hosts: [SimulatedHost]
    var machines: [NodeMachine?]
    var invariants: Invariants
    /// The voters according to each node, at its last step.
    var voters: [[NodeID]]
    /// When the timer of each node is due.
    var armed: [Instant?]
    var faultsOn = true
    /// When the current or next fault period begins.
    var faultsBegin: Instant
    /// Until this time, every new leader crashes.
    var officeStormEnd = Instant.zero
    /// Until this time, every node that has voted crashes.
    var voteStormEnd = Instant.zero
    var nextProcessID: Int32 = 1000
    var nextRequest: UInt64 = 0
    var answers: [RequestID: PeerAnswer] = [:]
    var steps = 0
    /// All frames that agents have sent.
    var sentBytes = 0
    /// Every agent starts in this moment.
    private var isStarting = false
    var counters: [String: Int] = [:]
    var coverage = Coverage()
    let keepsTranscript: Bool
    let keepsCoverage: Bool
    var transcript: [String] = []
    /// Whether everything is repaired and operators have nothing left to do.
    var hasFoundTogether = false
    /// What must survive the loss of disks. Nil before the loss.
    var memoryWatch: MemoryWatch?

    public init(
        _ configuration: SimulationConfiguration, keepsTranscript: Bool = false,
        keepsCoverage: Bool = false
    ) {
        self.configuration = configuration
        self.keepsTranscript = keepsTranscript
        self.keepsCoverage = keepsCoverage
        let count = configuration.hostCount
        generator = SeededGenerator(seed: configuration.seed)
        faultsBegin = .zero + configuration.quietStart
        nodes = (1...count).map {
            ConfiguredNode(node: NodeID("node-\($0)"), address: "10.0.0.\($0)")
        }
        indexOfNode = Dictionary(
            uniqueKeysWithValues: nodes.enumerated().map { ($0.element.node, $0.offset) })
        let founders = Array(nodes.prefix(configuration.nodeCount))
        hosts = nodes.indices.map { index in
            var host = SimulatedHost(file: configuration.deployment, listed: founders)
            host.isInService = index < founders.count
            host.diskID = DiskID(UInt64(index + 1))
            return host
        }
        voters = Array(repeating: [], count: count)
        machines = Array(repeating: nil, count: count)
        armed = Array(repeating: nil, count: count)
        network = SimulatedNetwork(nodeCount: count)
        invariants = Invariants(nodes: nodes.map(\.node))
    }

    /// Runs until the end or until an invariant is broken.
    public mutating func run() -> SimulationResult {
        start()
        if keepsCoverage { sample() }
        for fault in configuration.faults { queue.schedule(.fault(fault), at: now + fault.at) }
        let faultsEnd = now + configuration.quietStart + configuration.faultPeriod
        queue.schedule(.endOfFaults, at: faultsEnd)
        advance(to: faultsEnd)
        findTogether()
        if configuration.losesMemories { loseMemories() }
        return result
    }

    var result: SimulationResult {
        SimulationResult(
            violation: invariants.violation, simulated: now - .zero, steps: steps,
            transcript: transcript, counters: counters, coverage: coverage)
    }

    /// Starts all agents without scheduling faults.
    mutating func start() {
        isStarting = true
        for index in nodes.indices { startAgent(index) }
        isStarting = false
        disturbanceChanged()
    }

    /// Tells the invariants which nodes are disturbed.
    mutating func disturbanceChanged() {
        if !isStarting { noteDisturbances() }
    }

    /// Processes all events until that time, or until an invariant is broken.
    mutating func advance(to end: Instant) {
        while invariants.violation == nil, let due = queue.nextDue, due <= end {
            guard let next = queue.next() else { return }
            now = next.due
            handle(next.event)
        }
        now = max(now, end)
    }

    /// Continues until the condition is true, and checks it every 100 ms.
    /// - Returns: false if the time limit passed or an invariant was broken before.
    @discardableResult
    mutating func advance(upTo limit: Duration, until isSo: (ClusterSimulation) -> Bool) -> Bool {
        let end = now + limit
        while invariants.violation == nil {
            if isSo(self) { return true }
            guard now < end else { return false }
            advance(to: now + .milliseconds(100))
        }
        return false
    }

    // MARK: - Events

    private mutating func handle(_ event: Event) {
        switch event {
        case .frame(let bytes, let sender, let receiver, let stream):
            guard network.delivers(from: sender, to: receiver, stream: stream) else { return }
            give(.frame(bytes, from: nodes[sender].node), to: receiver)
        case .wake(let index, let life):
            guard hosts[index].life == life, let due = armed[index], due <= now else { return }
            armed[index] = nil
            give(.tick, to: index)
            checkRest(index)
        case .flushed(let index, let life, let token):
            guard hosts[index].life == life, hosts[index].isAgentUp else { return }
            hosts[index].flush(upTo: token)
            guard configuration.plantedBug != .confirmsBeforeFlush else { return }
            give(.persisted(token), to: index)
        case .input(let index, let life, let input):
            guard hosts[index].life == life else { return }
            give(input, to: index)
        case .dial(let pair): dial(pair)
        case .drop(let pair, let stream): drop(pair, stream: stream)
        case .examined(let index, let life, let group, let round, let findings):
            examined(index, life: life, group, round: round, findings)
        case .engineStarted(let index, let shard): engineStarted(index, shard)
        case .engineEnds(let index, let shard, let status): engineEnds(index, shard, status)
        case .engineStopped(let index, let shard): engineStopped(index, shard)
        case .fault(let fault): inject(fault)
        case .crash(let index, let life, let pause):
            guard hosts[index].life == life, hosts[index].isAgentUp, faultsOn else { return }
            crashAgent(index)
            queue.schedule(.repair(.startAgent(index)), at: now + pause)
        case .beginsAnew(let index, let life):
            guard hosts[index].life == life, hosts[index].isAgentUp else { return }
            crashAgent(index)
            loseDisk(index)
            startAgent(index)
        case .hastyQuestion(let index):
            ask(index, .propose(.restart(GroupName("nobody"))))
        case .read(let index):
            ask(index, .confirm)
            ask(index, .refresh)
        case .repair(let repair): self.repair(repair)
        case .endOfFaults: endFaults()
        case .sample: sample()
        }
    }

    /// Gives an input to a node. If its agent is paused, the input waits.
    mutating func give(_ input: NodeInput, to index: Int) {
        guard hosts[index].isAgentUp else { return }
        guard hosts[index].pausedUntil <= now else {
            hosts[index].unread.append(input)
            return
        }
        // Moves the machine out and back, because copying it is expensive.
        guard var machine = machines[index].take() else { return }
        var actions: [NodeAction] = []
        let deadline = machine.step(input, at: now, wall: wall(of: index), into: &actions)
        steps += 1
        if machine.consensus.hasQuorum { invariants.hasContact(index, at: now) }
        var writes = 0
        for action in actions {
            guard case .persist(let request) = action else { continue }
            hosts[index].write(request)
            writes += 1
        }
        if machine.consensus.quorum.voters != voters[index] {
            voters[index] = machine.consensus.quorum.voters
            disturbanceChanged()
        }
        if machine.consensus.role == .leader { checkBeginning(index, machine) }
        let term = invariants.newestTerm
        // Most steps change nothing that the invariants check.
        if machine.consensus.role == .leader || invariants.checked[index] != machine.appliedIndex,
            !remembersFormerCluster(machine)
        {
            invariants.check(machine, index, hosts: hosts, at: now)
        }
        machines[index] = consume machine
        if invariants.newestTerm > term, officeStormEnd > now { fallInOffice(index) }
        if endsUnread(index) { return }
        for action in actions { perform(action, of: index) }
        arm(index, deadline)
        if writes > 0, hosts[index].isDiskFull { return failAtWrite(index, writes: writes) }
        if writes > 0, hosts[index].fallsAtWrite { fallAtWrite(index) }
        if voteStormEnd > now { fallAfterVote(index, actions) }
    }

    /// A tick must clear the deadlines that are due. Otherwise a real agent keeps a processor busy.
    private mutating func checkRest(_ index: Int) {
        let isOverdue = armed[index].map { $0 <= now } ?? false
        hosts[index].overdueTicks = isOverdue ? hosts[index].overdueTicks + 1 : 0
        guard hosts[index].overdueTicks > 100 else { return }
        invariants.broken("\(nodes[index].node) asks for one tick after the other without a pause")
    }

    private mutating func arm(_ index: Int, _ deadline: Instant?) {
        guard let deadline, armed[index] != deadline else { return }
        armed[index] = deadline
        // A timer may fire late but never early.
        let due = max(deadline, now) + .microseconds(Int64(steps % 500))
        queue.schedule(.wake(index, life: hosts[index].life), at: due)
    }

    /// The clock of a node. Clocks differ by some milliseconds, as with time synchronisation, or by a simulated clock
    /// jump.
    func wall(of index: Int) -> WallTime {
        WallTime(
            millisecondsSinceEpoch: 1_700_000_000_000 + Int64(index) * 3
                + (now - .zero + hosts[index].clockOffset).wholeMilliseconds)
    }

    // MARK: - Actions

    private mutating func perform(_ action: NodeAction, of index: Int) {
        switch action {
        case .send(let bytes, let node):
            invariants.says(bytes, to: node, nodes[index].node, hosts, index)
            send(bytes, from: index, to: node)
        case .connect(let contacts, let departed):
            connect(index, to: contacts, accepting: departed)
        case .beginAnew(let reason):
            note("\(nodes[index].node) begins anew: \(reason)")
            queue.schedule(.beginsAnew(index, life: hosts[index].life), at: now)
        case .persist(let request):
            let isTooEarly = configuration.plantedBug == .confirmsBeforeFlush
            let delay = generator.duration(
                in: isTooEarly ? SimulatedHost.forgottenFlush : hosts[index].flushTime)
            let life = hosts[index].life
            queue.schedule(.flushed(index, life: life, request.token), at: now + delay)
            if isTooEarly {
                later(.persisted(request.token), index)
            }
        case .checkPorts(let shard, _):
            let older = hosts[index].engines.keys.sorted().first { $0.group == shard.group }
            // An engine that is stopping closes its ports before it releases its devices.
            let isGoing = older.flatMap { hosts[index].engines[$0]?.isGoing } ?? false
            let isSeen = configuration.plantedBug != .stopIsNoStop && !isGoing
            let conflict = isSeen ? older.map { "held by \($0)" } : nil
            later(.shard(shard, .portsChecked(conflict: conflict)), index)
        case .findRouter(let shard, _):
            note("\(nodes[index].node) looks for the router of \(shard)")
            if let finding = configuration.routerFinding {
                later(.routerFound(shard, finding), index)
            }
        case .launch(let shard, let spec, let engine):
            if spec.role == .router { note("\(shard) is launched as \(engine)") }
            if engine == .sglang, spec.role.isEngine { invariants.launchedThroughGate(shard) }
            launch(shard, spec, on: index)
        case .stop(let shard, let grace): stop(shard, grace: grace, on: index)
        case .probe(let shard, _):
            afterAnswer(.shard(shard, .probed(answer(of: shard))), index)
        case .callRouter(let router, _, let call): callRouter(router, call, on: index)
        case .forget(let shard): hosts[index].ended.removeAll { $0 == shard }
        case .callCanary: break  // Simulated engines have no requests.
        case .probeMaster(let group, _): probeMaster(group, from: index)
        case .consultLogs(let shard):
            count("logs consulted")
            note("\(nodes[index].node) consults the logs of \(shard)")
        case .readLog(let reader, let shard, _, _):
            later(.found(reader, .log(text: "log of \(shard)\n", next: 1)), index)
        case .examineGroup(let group, let nodes, let served, let round):
            examine(group, nodes, reaching: served, round: round, for: index)
        case .findSGLang(let shard, _): findSGLang(shard, on: index)
        case .examine(let asker, _): later(.found(asker, .document("{}")), index)
        case .answer(let id, let answer):
            if keepsTranscript {
                note("\(nodes[index].node): request \(id.value) is answered: \(answer)")
            }
            answers[id] = answer
            invariants.answered(id, answer)
        case .log(_, let text): note("\(nodes[index].node): \(text)")
        case .ledger(let event, let isNews, let isOwn):
            if isOwn { invariants.posts(event) }
            guard isNews, keepsTranscript else { return }
            let group = event.group?.name ?? ""
            note("\(nodes[index].node): applied \(event.kind) \(group) \(event.text)")
        }
    }

    private mutating func send(_ bytes: [UInt8], from index: Int, to node: NodeID) {
        guard let receiver = indexOfNode[node],
            let (due, stream) = network.arrival(
                from: index, to: receiver, at: now, using: &generator)
        else { return }
        sentBytes += bytes.count
        var bytes = bytes
        if hosts[index].speaksOtherVersion != hosts[receiver].speaksOtherVersion {
            // The first byte is the header of an array. The second byte is the version.
            bytes[1] += 1
        }
        let frame = Event.frame(bytes, from: index, to: receiver, stream: stream)
        guard network.isDisorderly, Self.bearsDisorder(bytes), generator.chance(0.3) else {
            return queue.schedule(frame, at: due)
        }
        if generator.chance(0.5) { queue.schedule(frame, at: due) }
        let late = generator.duration(in: SimulatedNetwork.verySlowDelay)
        queue.schedule(frame, at: due + late)
    }

    /// Whether the receiver must tolerate a wrong order of frames. This is true for Raft and SWIM. All other messages
    /// rely on the order of a stream.
    private static func bearsDisorder(_ bytes: [UInt8]) -> Bool {
        // The content is [version, kind, …].
        bytes.count > 2 && (bytes[2] == 1 || bytes[2] == 2)
    }

    mutating func later(_ input: NodeInput, _ index: Int) {
        let delay = generator.duration(in: .microseconds(100)...(.milliseconds(20)))
        queue.schedule(.input(index, life: hosts[index].life, input), at: now + delay)
    }

    mutating func note(_ text: String) {
        guard keepsTranscript else { return }
        let milliseconds = String(now.nanoseconds / 1_000_000)
        let padding = String(repeating: " ", count: max(0, 8 - milliseconds.count))
        transcript.append("\(padding)\(milliseconds) ms  \(text)")
    }

    mutating func count(_ what: String) {
        counters[what, default: 0] += 1
    }
}
