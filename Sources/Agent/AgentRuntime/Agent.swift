// The agent runs the node machine and carries out its actions. Everything happens on the loop's thread. Each input is
// one step of the machine. Its actions go to the peer streams, the store, the shims and the probes, and their results
// are new inputs.

public import Base
public import ClusterState
import Consensus
public import ControlAPI
import Doctor
import Engines
public import EventLoop
import HTTP
public import Host
import Membership
public import Node
public import Planning
import Profiles
import Storage
import Supervision
import Transport
public import WireProtocol

/// Why an agent cannot start or continue.
public struct AgentError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What happened, and where.
    let problem: String
    /// What to do; nil if the problem already says it.
    let remedy: String?
    public var description: String { problem + (remedy.map { "\n  \($0)" } ?? "") }

    /// The kinds that the caller must distinguish.
    public enum Kind: Hashable, Sendable {
        case other
        /// The state directory cannot be used.
        case storage
        /// Another agent runs with the same node name.
        case twin
        /// The node's Raft state belongs to a former cluster. The agent must set that state aside and start again.
        case beginsAnew
    }

    public let kind: Kind

    init(_ error: any Error) {
        self.init("\(error)", kind: error is StorageError ? .storage : .other)
    }

    init(_ problem: String, remedy: String? = nil, kind: Kind = .other) {
        self.problem = problem
        self.remedy = remedy
        self.kind = kind
    }
}

/// One running agent.
public final class Agent: ControlSource {
    let loop: Loop
    let configuration: AgentConfiguration
    let log = AgentLog()
    let store: DurableStore
    /// Until when a disk problem that is over stays in `status`.
    var diskNoteTimer: LoopTimer?
    /// When the agent checks its files next.
    var keepDue = Instant.zero
    var slowLogDue = Instant.zero
    /// When the current slow write began.
    var slowWriteSince: WallTime?
    /// Since when each peer refuses this agent because of another one with the same name.
    var refusedSince: [NodeID: Instant] = [:]
    let own: ConfiguredNode
    private let keyFile: KeyFile
    /// The network interface with this node's address.
    let interface: String
    let examiner: NodeExaminer
    /// The callers that wait for running examinations.
    var visitors: [DoctorVisit: [DoctorVisitor]] = [:]
    /// The commands that SGLang has accepted, each with its version and environment.
    var understood: Set<[String]> = []
    private(set) var machine: NodeMachine
    private var inbox: [NodeInput] = []
    private var isStepping = false
    private var timer: LoopTimer?
    /// Runs until a drill stops or kills this agent.
    var drillTimer: LoopTimer?
    private(set) var transport: PeerTransport?
    var shards: ShardHost?
    private var logs: LogWatch?
    /// Remaining processes of shards whose shim is gone.
    var lingering: [ShardID: [Int32]] = [:]
    /// The names of shards that run here without a record.
    var abandoned: Set<String> = []
    /// Which logs of a shard cannot be read.
    var logTroubles: [ShardID: String] = [:]
    let ports: PortCheck
    let probes: EngineProbe
    let routers: RouterClient
    let canary: CanaryClient
    private let metrics: MetricsWatch
    let logFiles: FileQueue
    let tuning: Host.HostTuning
    /// The queue for reading and writing host settings.
    let tuningQueue: FileQueue
    /// Whether an engine was adopted, and its host settings were not yet checked. The check needs the plan.
    private var isTuningDue = false
    var control: [ControlServer] = []
    private(set) var notifier: Notifier?
    /// The environment of this process. Engines inherit it if no scripts are sourced.
    let environment: [String: String]
    var inventoryTimer: LoopTimer?
    var abandonedTimer: LoopTimer?
    var notes: [NoteSubject: [NodeNote]] = [:]
    /// Shards from an earlier run whose state is still unknown. The agent joins the cluster only when it knows all of
    /// them.
    private var unexamined: Set<ShardID> = []
    private var answers: [RequestID: (PeerAnswer) -> Void] = [:]
    private var lastRequest: UInt64 = 0
    private var isStopped = false
    /// Called once when the agent cannot continue. Its shards keep running.
    public var onFailure: ((AgentError) -> Void)?

    /// Opens the state directory and finds out which node this is. `environment` is that of this process, which engines
    /// inherit.
    /// - Throws: ``AgentError`` with the remedy.
    public init(
        _ loop: Loop, _ configuration: AgentConfiguration, version: String, host: HostFacts,
        environment: [String: String]
    ) throws(AgentError) {
        self.loop = loop
        self.configuration = configuration
        tuning = Host.HostTuning(
            root: configuration.root, stateDirectory: configuration.stateDirectory)
        tuningQueue = FileQueue(loop)
        self.environment = environment
        do {
            let (own, interface) = try configuration.findOwnNode(on: host)
            self.own = own
            self.interface = interface
            examiner = NodeExaminer(
                loop, root: configuration.root, environment: environment,
                sources: configuration.sources,
                python: configuration.profile.command.first ?? "python3")
            let opened = try configuration.openStore(of: own.node, on: loop)
            store = opened.store
            keyFile = try KeyFile(of: own.node, configuration)
            for repair in opened.repairs { log(.warning, repair) }
            var node = NodeConfiguration(
                cluster: configuration.cluster, version: version, local: own.node,
                interface: interface, nodes: configuration.nodes,
                deployment: configuration.deployment)
            node.allowance = Allowance(own: node.deployment, lists: configuration.allowed)
            node.file = configuration.path
            node.joins = configuration.joins
            node.settings = configuration.settings
            var entropy = SystemRandomNumberGenerator()
            machine = NodeMachine(
                configuration: node,
                incarnation: Incarnation(UInt64(max(0, loop.wallTime.millisecondsSinceEpoch))),
                restored: opened.state, disk: opened.store.identity.disk, seed: entropy.next(),
                at: loop.now, wall: loop.wallTime)
            ports = PortCheck(loop)
            logFiles = FileQueue(loop)
            let http = try HTTPClient(loop)
            routers = RouterClient(http)
            canary = CanaryClient(loop, http)
            metrics = MetricsWatch(loop, http)
            probes = EngineProbe(
                http, timeLimit: node.supervision.probeLimit)
        } catch {
            throw AgentError(error)
        }
        examiner.image = { [weak self] in self?.engine.image }
    }

    /// Opens the listeners, adopts the shards of an earlier run, and joins the cluster.
    /// - Parameters:
    ///   - launcher: the command that starts a shim.
    ///   - endsWithInput: whether engines end when the standard input of this process ends.
    /// - Throws: ``AgentError`` if an address or the state directory cannot be used.
    public func start(launcher: [String], endsWithInput: Bool) throws(AgentError) {
        for warning in configuration.warnings { log(.warning, "\(warning)") }
        timer = LoopTimer(loop) { [weak self] in
            self?.give(.tick)
            self?.keepFiles()
        }
        store.watchSlowWrites { [weak self] in self?.diskIsSlow($0) }
        store.onRestored = { [weak self] in self?.directoryWasRestored() }
        try openControl()
        do {
            if !configuration.webhooks.isEmpty { notifier = try Notifier(for: self) }
            let shards = try ShardHost(
                loop, stateDirectory: configuration.stateDirectory, launcher: launcher,
                grace: machine.policy.timing.stopGrace, endsWithInput: endsWithInput
            ) { [weak self] in self?.shardEvent($0, $1) }
            self.shards = shards
            logs = LogWatch(
                loop, stateDirectory: configuration.stateDirectory,
                onNews: { [weak self] in self?.logChanged($0, $1) },
                onTrouble: { [weak self] in self?.noteLogs(of: $0, $1) })
            let adopted = try shards.adoptAll()
            for text in shards.unreadable { log(.warning, text) }
            unexamined = Set(adopted.map(\.shard))
            adopted.forEach(inherit)
        } catch {
            throw AgentError("\(error)")
        }
        let found = unexamined.isEmpty ? "" : "; shards here already: \(unexamined.count)"
        log(
            .info,
            "\(own.node) of cluster \(configuration.cluster) starts with key \(keyFile.identity.key)\(found)"
        )
        if unexamined.isEmpty { try join() }
    }

    private func join() throws(AgentError) {
        do {
            var settings = TransportConfiguration(
                node: own.node, cluster: configuration.cluster,
                key: try ClusterKey(configuration.secret), identity: keyFile.identity,
                listen: Endpoint(host: own.address, port: configuration.peerPort),
                peers: endpoints(of: machine.contacts))
            settings.credentials = machine.credentials
            settings.machine = MachineNumber.ofBoot(configuration.root)
            settings.startedAt = loop.wallTime
            transport = try PeerTransport(loop, settings) { [weak self] in self?.peerEvent($0) }
        } catch let error as UVError {
            throw AgentError(
                error, listeningOn: Endpoint(host: own.address, port: configuration.peerPort),
                field: "peer_port")
        } catch {
            throw AgentError("\(error)")
        }
        connect(to: machine.contacts, accepting: machine.departed)
        give(.keyPresented(keyFile.identity.key, by: own.node))
        give(.tick)
        watchInventory()
        metrics.start(
            engines: { [weak self] in self?.machine.servingEngines ?? [:] },
            onChange: { [weak self] in self?.give(.measured($0)) })
        noteAbandonedShards()
    }

    private func endpoints(of nodes: [ConfiguredNode]) -> [NodeID: Endpoint] {
        let pairs = nodes.filter { $0.node != own.node }.map {
            ($0.node, Endpoint(host: $0.address, port: configuration.peerPort))
        }
        return Dictionary(pairs) { first, _ in first }
    }

    /// Updates the peers after the nodes of the cluster have changed. Their addresses were checked when they were
    /// added.
    private func connect(to contacts: [ConfiguredNode], accepting departed: [ConfiguredNode]) {
        transport?.setCredentials(machine.credentials)
        do {
            try transport?.setPeers(endpoints(of: contacts), accepting: endpoints(of: departed))
        } catch {
            log(.error, "cannot use the agreed list of nodes: \(error)")
        }
    }

    /// Leaves the cluster and stops. The shards keep running.
    public func stop(completion: @escaping () -> Void) {
        guard !isStopped else { return }
        give(.leave)
        isStopped = true
        examiner.listeners.letGo()
        inventoryTimer = nil
        abandonedTimer = nil
        for server in control { server.close() }
        control = []
        notifier.take()?.close()
        logs?.close()
        metrics.close()
        shards?.close()
        // Wait until the leave message is sent. It needs no reply.
        timer = loop.after(.milliseconds(100)) { [self] in
            timer = nil
            transport?.close()
            transport = nil
            log(.info, "\(own.node) stops; its engines continue to run")
            completion()
        }
    }

    // MARK: - Steps

    /// Gives an input to the node machine and carries out its actions.
    func give(_ input: NodeInput) {
        guard !isStopped else { return }
        inbox.append(input)
        guard !isStepping else { return }
        isStepping = true
        var deadline: Instant?
        while !inbox.isEmpty {
            let next = inbox.removeFirst()
            var actions: [NodeAction] = []
            deadline = machine.step(next, at: loop.now, wall: loop.wallTime, into: &actions)
            for action in actions { perform(action) }
        }
        isStepping = false
        notifier?.hasLeader = machine.consensus.leader != nil
        if let deadline { timer?.arm(at: deadline) }
        if isTuningDue, state.plan != nil {
            isTuningDue = false
            tune {}
        }
    }

    private func perform(_ action: NodeAction) {
        switch action {
        case .send(let frame, let node): transport?.send(frame, to: node)
        case .connect(let contacts, let departed): connect(to: contacts, accepting: departed)
        case .persist(let request):
            store.persist(request) { [weak self] in self?.persisted($0) }
        case .beginAnew(let node):
            let kept = "\(configuration.stateDirectory)/\(Self.keptMark)TIME"
            fail(
                AgentError(
                    "this node and \(node) have the state of different clusters; the cluster of \(node) continues. "
                        + "The Raft log of this node is kept in \(kept), and it joins that cluster. Its engines continue to run",
                    kind: .beginsAnew))
        case .checkPorts(let shard, let endpoints): checkPorts(shard, endpoints)
        case .findSGLang(let shard, let spec): findSGLang(shard, spec)
        case .findRouter(let shard, let spec): findRouter(shard, spec)
        case .launch(let shard, let spec, let engine): launch(shard, spec, engine)
        case .stop(let shard, let grace): shards?.stop(shard, grace: grace)
        case .probe(let shard, let target):
            probe(target) { [weak self] in self?.give(.shard(shard, .probed($0))) }
        case .probeMaster(let group, let target):
            probe(target) { [weak self] in self?.give(.masterProbed(group, $0)) }
        case .callCanary(let call):
            canary.send(call, apiKey: machine.allowedProfile()?.engineKey) { [weak self] in
                self?.give(.canaryAnswered($0))
            }
        case .callRouter(let shard, let http, let call):
            routers.send(call, to: http, apiKey: machine.allowedProfile()?.routerKey) {
                [weak self] in self?.give(.routerAnswered(shard, $0))
            }
        case .forget(let shard):
            shards?.forget(shard)
            noteLogs(of: shard, nil)
        case .consultLogs(let shard): logs?.consult(shard)
        case .readLog(let recipient, let shard, let lastLines, let from):
            readLog(shard, lastLines: lastLines, from: from) { [weak self] in
                self?.give(.found(recipient, $0))
            }
        case .examine(let recipient, let question):
            examine(question) { [weak self] in self?.give(.found(recipient, $0)) }
        case .examineGroup(let group, let nodes, let served, let round):
            examineGroup(group, nodes, reaching: served, round: round)
        case .answer(let id, let answer): answers.removeValue(forKey: id)?(answer)
        case .log(let level, let text): log(level, text)
        case .ledger(let event, let isNews, let isOwn):
            if isOwn { notifier?.post(Notice(EventDocument(event))) }
            for server in control { server.ledgerGrew() }
            if isNews { log(.info, EventDocument(event).logLine(at: loop.wallTime)) }
            if isNews, case .skipped(let error, _) = event.content {
                note(.entries, [.skippedEntry(error)])
            }
        }
    }

    private func persisted(_ result: Result<PersistToken, StorageError>) {
        switch result {
        case .success(let token): give(.persisted(token))
        case .failure(let error):
            // A node that cannot store its vote must not take part in consensus. Its shards run without an agent.
            fail(AgentError(error))
        }
    }

    func fail(_ error: AgentError) {
        log(.error, error.description)
        stop { [onFailure] in onFailure?(error) }
    }

    // MARK: - Events

    private func peerEvent(_ event: PeerEvent) {
        switch event {
        case .opened(let node):
            refusedSince[node] = nil
            give(.keyPresented(transport?.key(of: node), by: node))
            give(.streamOpened(node))
        case .frame(let bytes, let node): give(.frame(bytes, from: node))
        case .dialFailed(let node, .twin(let reason)):
            give(.streamLost(node))
            refused(asTwinBy: node, reason)
        case .contested(let node, _): give(.streamLost(node))
        case .closed(let node, let reason):
            give(.keyPresented(nil, by: node))
            fallthrough
        case .dialFailed(let node, let reason):
            give(reason.isAgentGone ? .agentGone(node) : .streamLost(node))
        case .warning(let text): log(.warning, text)
        }
    }

    private func shardEvent(_ shard: ShardID, _ event: ShardEvent) {
        switch event {
        case .started(let processID): runs(shard, processID, .started(processID: processID))
        case .adopted(let processID):
            if processID == nil { logUnknown(shard) }
            isTuningDue = true
            runs(shard, processID, .adopted(processID: processID))
        case .lingers(let processIDs): lingers(shard, processIDs)
        case .schedulers(let finding): give(.shard(shard, .schedulers(finding)))
        case .exited(let status, let endedAt, let logTail):
            // The log explains why the shard ended, so it is read first.
            logs?.follow(shard, processID: nil)
            ended(shard, .exited(status, at: endedAt, logTail: logTail))
        case .stopped(let status, let endedAt): ended(shard, .stopped(status, at: endedAt))
        case .failed(let reason): ended(shard, .failed(reason))
        }
    }

    private func runs(_ shard: ShardID, _ processID: Int32?, _ input: ShardInput) {
        give(.shard(shard, input))
        logs?.follow(shard, processID: processID)
        examined(shard)
    }

    private func ended(_ shard: ShardID, _ input: ShardInput) {
        noteLingering(shard, nil)
        logs?.finish(shard) { [weak self] in
            self?.give(.shard(shard, input))
            self?.examined(shard)
        }
    }

    /// When the last shard of an earlier run is known, the agent joins the cluster.
    private func examined(_ shard: ShardID) {
        guard unexamined.remove(shard) != nil, unexamined.isEmpty else { return }
        do throws(AgentError) { try join() } catch { fail(error) }
    }

    // MARK: - ControlSource

    public var status: ClusterStatus {
        var facts = AgentFacts()
        facts.page = configuration.pageURL(ownAddress: own.address)
        facts.hasStream = transport?.connected.isEmpty == false
        facts.hasJoinToken = configuration.secret.starts(with: JoinToken.prefix.utf8)
        facts.twins = transport?.twins ?? []
        facts.rejectingSecret = transport?.refusing ?? []
        facts.distrust = distrust
        return machine.status(at: loop.now, wall: loop.wallTime, agent: facts)
    }

    public var distrust: [String] { (transport?.distrust ?? []).map(\.printable) }
    public var state: ReplicatedState { machine.state }
    var failedGroups: [GroupName] { machine.failedGroups }
    func shardsOfPlan(sglang: Version? = nil) -> [ShardOfPlan] {
        machine.shardsOfPlan(sglang: sglang)
    }
    var members: [NodeID] { machine.members.map(\.node) }

    /// How far that node's clock is ahead of this one's, as measured by membership; nil if unknown.
    public func clockAhead(of node: NodeID) -> Duration? {
        node == own.node ? .zero : machine.clockAhead(of: node, at: loop.now)
    }

    public var httpPort: UInt16? { configuration.httpListen?.port }
    public var planNotes: [String] { machine.planNotes }
    public var planExplanation: PlanExplanation? { machine.planExplanation }

    public func operate(
        _ request: OperatorRequest, by name: String? = nil,
        completion: @escaping (PeerAnswer) -> Void
    ) {
        guard !isStopped else {
            completion(.refused(.stopping))
            return
        }
        lastRequest += 1
        answers[RequestID(lastRequest)] = completion
        give(.operate(RequestID(lastRequest), request, by: name))
    }
}
