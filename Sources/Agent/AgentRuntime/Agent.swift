// The agent puts its parts together, and passes each action of the node machine to the part that carries it out. The
// results are new inputs. Everything happens on the loop's thread.

public import Base
public import ClusterState
import Consensus
public import ControlAPI
public import Doctor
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

/// One running agent.
public final class Agent {
    /// How often the agent checks its files at most. An idle node has a tick every two seconds.
    private static let fileCheckInterval = Duration.milliseconds(1500)

    private let configuration: AgentConfiguration
    private let own: ConfiguredNode
    private let log = AgentLog()
    private let driver: NodeDriver
    private let notes: AgentNotes
    private let store: DurableStore
    private let disk: DiskMonitor
    private let hostWatch: HostWatch
    private let peers: PeerNetwork
    private let control: ControlListeners
    private let preparer: LaunchPreparer
    private let firewall: Firewall
    private let shards: ShardRunner
    private let loads: LoadKeeper
    private let questions: QuestionHandler
    private let inventory: InventoryPublisher
    private let doctor: ClusterDoctor
    private let engines: EngineClients
    private var notifier: Notifier?
    private var fileCheckDue = Instant.zero
    private var stopTimer: LoopTimer?
    /// Called once when the agent cannot continue. Its shards keep running.
    public var onFailure: ((AgentError) -> Void)?

    /// Opens the state directory and finds out which node this is. `environment` is that of this process, which engines
    /// inherit.
    /// - Throws: ``AgentError`` with the remedy.
    public init(
        _ loop: Loop, _ configuration: AgentConfiguration, version: String, host: HostFacts,
        environment: [String: String]
    ) throws(AgentError) {
        self.configuration = configuration
        let interface: String
        do {
            (own, interface) = try configuration.findOwnNode(on: host)
            let opened = try configuration.openStore(of: own.node, on: loop)
            store = opened.store
            let keyFile = try KeyFile(of: own.node, configuration)
            for repair in opened.repairs { log(.warning, repair) }
            let recording = environment["GLM_AGENT_RECORD_HEALTH"]
            var node = configuration.node(own.node, interface: interface, version: version)
            node.recordsHealth = recording != nil
            driver = NodeDriver(loop, node, restored: opened.state, disk: store.identity.disk)
            peers = PeerNetwork(driver, configuration, own: own, keyFile: keyFile)
            engines = try EngineClients(driver, recordingTo: recording)
        } catch {
            throw AgentError(error)
        }
        let (driver, directory) = (driver, configuration.stateDirectory)
        notes = AgentNotes(of: own.node) { driver.give(.noted($0)) }
        disk = DiskMonitor(loop, of: own.node, stateDirectory: directory, store: store, notes: notes)
        hostWatch = HostWatch(driver, configuration, own: own, notes: notes)
        control = ControlListeners(loop, configuration, notes: notes)
        shards = ShardRunner(driver, configuration, notes: notes)
        hostWatch.launchOfRouter = shards.spec
        loads = LoadKeeper(driver, configuration)
        shards.logs.onPhases = loads.logged
        let examiner = NodeExaminer(loop, root: configuration.root, environment: environment)
        let software = EngineSoftware(
            loop, configuration, environment: environment, scripts: examiner.engines, notes: notes)
        let tuner = HostTuner(loop, configuration, notes: notes) { driver.machine.hostPlan() }
        firewall = Firewall(driver, configuration)
        preparer = LaunchPreparer(
            software: software, tuner: tuner, firewall: firewall, ports: PortCheck(loop),
            listeners: examiner.listeners,
            files: FileQueue(loop))
        let preflights = Preflights(software, examiner)
        questions = QuestionHandler(
            own: own, stateDirectory: directory,
            examiner: examiner, software: software, preflights: preflights, tuner: tuner, firewall: firewall,
            faults: FaultInjector(loop, on: own.node, shards: shards), notes: notes)
        inventory = InventoryPublisher(
            driver, examiner, preflights, notes: notes, stateDirectory: configuration.stateDirectory
        )
        doctor = ClusterDoctor(driver)
        driver.onAction = { [weak self] in self?.perform($0) }
        driver.onIdle = { [weak self] in self?.afterSteps() }
    }

    /// Opens the listeners, adopts the shards of an earlier run, and joins the cluster when their states are known.
    /// - Parameters:
    ///   - launcher: the command that starts a shim.
    ///   - endsWithInput: whether engines end when the standard input of this process ends.
    /// - Throws: ``AgentError`` if an address or the state directory cannot be used.
    public func start(launcher: [String], endsWithInput: Bool) throws(AgentError) {
        if let keyError = configuration.keyError { log(.warning, "\(keyError)") }
        for warning in configuration.warnings { log(.warning, "\(warning)") }
        disk.start()
        firewall.start()
        loads.start(launcher: launcher)
        try control.open(for: self)
        let adopted: Int
        do {
            if !configuration.webhooks.isEmpty {
                notifier = try Notifier(driver, configuration, notes: notes)
            }
            adopted = try shards.adoptAll(launcher: launcher, endsWithInput: endsWithInput) {
                [weak self] in
                do throws(AgentError) { try self?.join() } catch { self?.fail(error) }
            }
        } catch {
            throw AgentError("\(error)")
        }
        let found = adopted == 0 ? "" : "; shards here already: \(adopted)"
        log(
            .info,
            "\(own.node) of cluster \(configuration.cluster) starts with key \(peers.keyFile.identity.key)\(found)"
        )
        if adopted == 0 { try join() }
    }

    private func join() throws(AgentError) {
        try peers.open { [weak self] in self?.fail($0) }
        driver.give(.tick)
        inventory.start()
        engines.watchMetrics(notes: notes)
        shards.findAbandoned()
    }

    /// Leaves the cluster and stops. The shards keep running.
    public func stop(completion: @escaping () -> Void) {
        guard !driver.isStopped else { return }
        driver.stop()
        questions.examiner.listeners.release()
        inventory.stop()
        control.close()
        notifier.take()?.close()
        engines.close()
        shards.close()
        loads.close()
        // Wait until the leave message is sent. It needs no reply.
        stopTimer = driver.loop.after(.milliseconds(100)) { [self] in
            stopTimer = nil
            peers.close()
            log(.info, "\(own.node) stops; its engines continue to run")
            completion()
        }
    }

    private func fail(_ error: AgentError) {
        log(.error, error.description)
        // The name of a duplicate belongs to the agent that continues.
        if error.kind != .duplicate { driver.give(.fails(error.description)) }
        stop { [onFailure] in onFailure?(error) }
    }

    /// Renames the consensus directory of a stopped agent, so that the operator can still examine it. The records of
    /// running shards stay.
    public static func setRaftStateAside(_ configuration: AgentConfiguration) throws(AgentError) {
        do throws(StorageError) {
            try DurableStore.setAside("\(configuration.stateDirectory)/consensus", at: Loop.wallTime)
        } catch {
            throw AgentError(error)
        }
    }

    // MARK: - Actions

    private func perform(_ action: NodeAction) {
        switch action {
        case .send(let frame, let node): peers.transport?.send(frame, to: node)
        case .connect(let contacts, let departed): peers.connect(to: contacts, accepting: departed)
        case .persist(let request):
            store.persist(request) { [weak self] in self?.persisted($0) }
        case .reset(let node):
            let kept = "\(configuration.stateDirectory)/\(DiskMonitor.formerLogPrefix)TIME"
            fail(
                AgentError(
                    "this node and \(node) have the state of different clusters; the cluster of \(node) continues. "
                        + "The Raft log of this node is kept in \(kept), and it joins that cluster. "
                        + "Its engines continue to run",
                    kind: .mustReset))
        case .prepare(let shard, let request):
            preparer.prepare(shard, request) { [driver, hostWatch] in
                hostWatch.readInterface()
                driver.give(.prepared(shard, $0))
            }
        case .launch(let shard, let spec, let engine):
            shards.launch(
                shard, preparer.withKeys(spec), engine, base: preparer.handOver(spec, engine),
                compileCache: loads.launches(shard, engine, toolchain: questions.examiner.toolchain))
        case .stop(let shard, let grace): shards.stop(shard, grace: grace)
        case .forget(let shard):
            preparer.cancel(shard)
            shards.forget(shard, lastFailure: driver.machine.state.record(of: shard.group).lastFailure?.generation)
        case .probe(let shard, let target):
            engines.probe(target, usesTLS: shards.spec(of: shard)?.tls != nil) { .shard(shard, .probed($0)) }
        case .resetConnections(let workers): shards.resetConnections(to: workers)
        case .probeMaster(let group, let target): engines.probeMaster(of: group, target)
        case .callCanary(let call):
            engines.send(call, routerKey: shards.spec(of: call.route.generator)?.apiKey)
        case .recordHealth(let record): engines.write(record)
        case .dial(let endpoints): engines.dial(endpoints)
        case .testAddresses(let endpoints): engines.testAddresses(endpoints)
        case .takeAddress: shards.takeAddress()
        case .callRouter(let shard, let http, let call):
            engines.send(call, to: shard, at: http, runningAs: shards.spec(of: shard))
        case .readLogsNow(let shard): shards.examine(shard)
        case .readLog(let recipient, let shard, let lastLines, let from):
            shards.logs.read(shard, lastLines: lastLines, from: from) { [driver] in
                driver.give(.found(recipient, $0))
            }
        case .examine(let recipient, let question):
            let plan: () -> HostPlan = { [driver, questions] in
                driver.machine.hostPlan(for: question, dialect: questions.software.dialect)
            }
            questions.answer(question, for: plan) { [driver] in
                driver.give(.found(recipient, $0))
            }
        case .answer(let id, let answer): driver.answer(id, with: answer)
        case .log(let level, let text): log(level, text)
        case .event(let event, let isNew, let isOwn): publish(event, isNew: isNew, isOwn: isOwn)
        }
    }

    private func persisted(_ result: Result<PersistToken, StorageError>) {
        switch result {
        case .success(let token): driver.give(.persisted(token))
        // A node that cannot store its vote must not take part in consensus. Its shards run without an agent.
        case .failure(let error): fail(AgentError(error))
        }
    }

    private func publish(_ event: ClusterEvent, isNew: Bool, isOwn: Bool) {
        // A message leaves the cluster, and the agent does not know who reads it.
        if isOwn { notifier?.post(Notice(EventDocument(event.withoutEngineText))) }
        control.eventsGrew()
        firewall.update()
        loads.update()
        guard isNew else { return }
        log(.info, EventDocument(event).logLine(at: driver.loop.wallTime))
    }

    /// The work that follows the steps of the machine, so it needs no timer of its own.
    private func afterSteps() {
        notifier?.hasLeader = driver.machine.consensus.leader != nil
        guard driver.loop.now >= fileCheckDue else { return }
        fileCheckDue = driver.loop.now + Self.fileCheckInterval
        disk.check { [weak self] in self?.fail($0) }
        do throws(AgentError) { try hostWatch.update() } catch { return fail(error) }
        peers.transport?.hasOwnAddress = hostWatch.hasOwnAddress
        notifier?.remind(of: hostWatch.expiry)
        if state.running.contains(where: { $0.has(own.node) }) { questions.tuner.renew(at: driver.loop.now) }
        control.restoreSocket(for: self)
        firewall.update()
        loads.update()
    }
}

extension Agent: ControlSource {
    public func status(for role: AccessRole) -> ClusterStatus {
        var facts = AgentFacts()
        facts.page = configuration.pageURL(ownAddress: own.address)
        facts.hasStream = peers.transport?.connected.isEmpty == false
        facts.hasJoinToken = configuration.secret.starts(with: JoinToken.prefix.utf8)
        facts.duplicates = peers.transport?.duplicates ?? []
        facts.rejectingSecret = peers.transport?.refusing ?? []
        facts.distrust = distrust
        facts.otherAddresses = peers.transport?.otherAddresses ?? [:]
        return driver.machine.status(
            at: driver.loop.now, wall: driver.loop.wallTime, agent: facts, withEngineText: role.seesEngineText)
    }

    public var distrust: [String] { (peers.transport?.distrust ?? []).map(\.printable) }
    public var state: ReplicatedState { driver.machine.stateWithSetups }
    public var httpPort: UInt16? { configuration.httpListen?.port }
    public var givesUpKey: Bool { configuration.givesUpKey }
    public var planNotes: [String] { driver.machine.planNotes }
    public var planExplanation: PlanExplanation? { driver.machine.planExplanation }
    public var webhooks: [WebhookStatus] { notifier?.statuses ?? [] }

    public func clockAhead(of node: NodeID) -> Duration? { driver.clockAhead(of: node) }

    public func starts(of group: GroupName) -> StartComparison {
        driver.machine.starts(of: group, at: driver.loop.wallTime)
    }

    public func testWebhooks(completion: @escaping ([WebhookStatus]) -> Void) {
        guard let notifier else { return completion([]) }
        notifier.test(completion: completion)
    }

    public func operate(_ request: OperatorRequest, by name: String?, completion: @escaping (PeerAnswer) -> Void) {
        driver.operate(request, by: name, completion: completion)
    }

    public func diagnose(
        _ options: DoctorOptions, onProgress: @escaping (String) -> Void, completion: @escaping (DoctorReport) -> Void
    ) {
        doctor.diagnose(options, onProgress: onProgress, completion: completion)
    }
}

extension AgentConfiguration {
    fileprivate func node(_ local: NodeID, interface: String, version: String) -> NodeConfiguration {
        var node = NodeConfiguration(
            cluster: cluster, version: version, local: local, interface: interface, nodes: nodes,
            deployment: deployment)
        node.allowance = allowance
        node.joins = joins
        node.lacksKeyChoice = keyError != nil && !isRehearsal
        node.settings = settings
        node.fingerprint = FileFingerprint(text: text)
        node.apiKey = apiKey
        node.ownFields = ownFields
        node.file = path
        return node
    }
}
