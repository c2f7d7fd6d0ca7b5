// One engine process, from its arguments to its end. It imitates everything of SGLang that an agent can observe: which
// ports are bound when, which ranks wait for which, the log, the HTTP answers, and the ways to end.
//
//     starting → meeting → loading → registering → (all ranks loaded) → warming up → ready → draining
//
// Node rank 0 serves requests. The other ranks compute, and they always answer health checks with 200.

import Base
public import EventLoop
import Glibc
import HTTP
import Profiles

/// A running engine. Several engines can share one event loop, so a test can run a whole deployment.
public final class EngineInstance {
    /// How the process of an engine must end.
    public enum Exit: Hashable, Sendable {
        case code(Int32)
        /// The process sends SIGKILL to itself. SGLang ends so after a failure.
        case killed
        /// By the default action of a signal for which no handler is installed.
        case signalled(Int32)
    }

    let loop: Loop
    let arguments: EngineArguments
    let settings: EngineSettings
    let log: EngineLog
    let children = ChildProcesses()
    private let spawn: ([String]) -> Void
    private let startChildren: ([String]) -> Void
    private var onExit: ((Exit) -> Void)?

    private let client: HTTPClient
    private let bootstrap: BootstrapServer
    private let partners: TransferPartners
    private var meeting: WorldMeeting?
    private var fabric: ForwardFabric?
    private var registration: TransferRegistration?
    private var surface: EngineSurface?
    /// Listeners, servers and timers. They close when they are dropped.
    private var resources: [AnyObject] = []
    /// What rank 0 has sent for the metrics endpoint of this node.
    private var metricsPage = ""
    private var loadStart = Instant.zero
    private var loadedRanks: Set<Int> = []
    private var isHangingInLoad = false
    private var talksNonsense = false
    private var crashesAtRequest = false
    private var hasShutdownOrder = false
    private var isWedged = false { didSet { fabric?.isWedged = isWedged } }

    /// - Parameters:
    ///   - loop: the event loop to use.
    ///   - argv: the words after `sglang.launch_server`.
    ///   - environment: the process environment.
    ///   - output: gets each line of the log.
    ///   - spawn: starts this program again with other arguments, in a new session.
    ///   - startChildren: starts a process for each title. These processes end with this one.
    ///   - exit: called once, when the process must end.
    /// - Throws: ``ArgumentError`` with SGLang's exit code.
    public init(
        _ loop: Loop, argv: [String], environment: [String: String],
        output: @escaping (String) -> Void, spawn: @escaping ([String]) -> Void = { _ in },
        startChildren: @escaping ([String]) -> Void = { _ in },
        exit: @escaping (Exit) -> Void
    ) throws {
        self.loop = loop
        // An empty variable counts as missing.
        let environment = environment.filter { !$0.value.isEmpty }
        arguments = try EngineArguments(parsing: argv, as: environment["GLM_REHEARSAL_SGLANG"])
        client = try HTTPClient(loop)
        bootstrap = BootstrapServer(arguments.shape)
        settings = try EngineSettings(environment)
        partners = TransferPartners(arguments, settings, startedAt: loop.now)
        let speaker = "\(arguments.role.rawValue)-node\(arguments.nodeRank)"
        log = EngineLog(loop: loop, speaker: speaker, raw: output)
        self.spawn = spawn
        self.startChildren = startChildren
        onExit = exit
    }

    // MARK: - Start and end

    /// Starts the engine. All further steps run on the event loop.
    public func start() {
        log("rehearsal engine in place of SGLang: node rank \(arguments.nodeRank) of \(arguments.nodeCount)")
        for targeted in settings.faults where targeted.applies(to: arguments) {
            take(targeted.fault)
            if targeted.fault == .crashAtStart { return }
        }
        if let refusal = HostChecks.refusal(settings, arguments, on: loop) {
            return die("HCCL: \(refusal)")
        }
        if arguments.role == .prefill, arguments.nodeRank == 0 { openBootstrap() }
        bind(arguments.internalPorts[...], until: loop.now + settings.portTimeout)
    }

    /// Handles SIGTERM. A ready rank 0 finishes its current requests and then ends. Another rank that has loaded waits
    /// for the order of rank 0, if its version has that order. In all other cases the signal ends the process at once.
    public func terminate() {
        let rank = arguments.nodeRank
        if settings.endsInOrder, rank > 0, loadedRanks.contains(rank) {
            return log("SIGTERM received on node_rank \(rank); waiting for rank 0")
        }
        guard let surface, surface.state != .warmingUp else { return end(.signalled(SIGTERM)) }
        guard surface.state == .ready else { return }
        log("SIGTERM received. Draining requests and shutting down...")
        log("Gracefully exiting... Remaining number of requests \(surface.openCount)")
        surface.state = .draining
        surface.onIdle = { [weak self] in
            guard let self else { return }
            if settings.endsInOrder { meeting?.broadcast(RankMessage(type: .shutdown)) }
            // The last response has not been sent completely yet.
            after(.milliseconds(50)) { $0.end($0.settings.endsInOrder ? .code(0) : .killed) }
        }
        if surface.openCount == 0 { surface.onIdle?() }
    }

    /// Releases all resources at once, like the kernel after SIGKILL. `exit` is not called.
    public func stop() {
        onExit = nil
        surface?.onIdle = nil
        client.close()
        fabric?.close()
        (meeting, fabric, registration, surface, resources) = (nil, nil, nil, nil, [])
    }

    private func after(_ delay: Duration, _ step: @escaping (EngineInstance) -> Void) {
        resources.append(loop.after(delay) { [weak self] in self.map(step) })
    }

    private func end(_ exit: Exit) {
        let action = onExit
        stop()
        action?(exit)
    }

    private func die(_ reason: String, _ exit: Exit = .killed) {
        log("ERROR \(reason)")
        end(exit)
    }

    private func dieOfFailedChild() {
        die("Received sigquit from a child process. It usually means the child failed.")
    }

    /// Without its scheduler, a die computes nothing. SGLang 0.5.12 notices this only on rank 0 without a DP
    /// controller. Otherwise the main process continues forever.
    func childEnded(_ title: String) {
        isWedged = true
        let isHidden = arguments.usesDataParallelAttention && arguments.schedulerTitles.contains(title)
        guard arguments.nodeRank == 0, !isHidden else { return }
        after(.seconds(1)) { engine in
            engine.log("Subprocess \(title) crashed. Triggering SIGQUIT for cleanup...")
            engine.die("SIGQUIT received. It usually means one child failed.")
        }
    }

    // MARK: - Faults

    private func take(_ fault: Fault) {
        switch fault {
        case .crashAtStart: die("RuntimeError: told to crash at start", .code(1))
        case .crashAfter(let delay): after(delay) { $0.die("told to crash") }
        case .crashAtRequest: crashesAtRequest = true
        case .hangInLoad: isHangingInLoad = true
        case .wedge:
            isWedged = true
            log("told to wedge: alive, but no forward pass completes")
        case .stall(let time):
            children.isStalled = true
            after(time) { $0.children.isStalled = false }
        case .hangRequests, .busy: surface?.holdRequests(isBusy: fault == .busy)
        case .fail(let error, let delay): after(delay) { $0.fail(with: error) }
        case .stalePartners: partners.refusesRestartedPartners = true
        case .nonsense:
            talksNonsense = true
            surface?.service.inference.otherWeights = "nonsense"
        case .failedWrite: partners.failsNextWrite = true
        case .leakChild: spawn(["leaked-child"])
        case .holdPort: spawn(["port-holder", arguments.host, String(arguments.port)])
        }
    }

    /// Whether the fault has an effect on this rank after it has loaded.
    private func canTakeWhileRunning(_ fault: Fault) -> Bool {
        switch fault {
        case .crashAtStart, .hangInLoad: false
        case .hangRequests, .busy, .nonsense, .stalePartners, .crashAtRequest: surface != nil
        case .failedWrite: surface != nil && arguments.role == .prefill
        default: true
        }
    }

    /// Logs the error as the last device of the node and ends the engine as SGLang does.
    private func fail(with error: ImitatedError) {
        let shape = arguments.shape
        let devices = shape.devicesPerNode
        let worldRank = (arguments.nodeRank + 1) * devices - 1
        // The error blames the next node. On the last node it blames the first one.
        let accusedNode = (arguments.nodeRank + 1) % arguments.nodeCount
        let address = fabric?.shape.nodes[accusedNode] ?? arguments.host
        let (stage, tensor) = worldRank.quotientAndRemainder(dividingBy: shape.tensorParallel)
        var scheduler = log
        scheduler.speaker = (shape.pipelineParallel > 1 ? "PP\(stage) " : "") + "TP\(tensor)"
        let (lines, exception) = error.text(device: devices - 1, accused: accusedNode * devices, address: address)
        lines.forEach(log.raw)
        if let exception {
            scheduler("Scheduler hit an exception: Traceback (most recent call last):")
            (ImitatedError.traceback + [exception]).forEach(log.raw)
        }
        dieOfFailedChild()
    }

    // MARK: - Connecting the ranks

    private func openBootstrap() {
        let own = Endpoint(host: arguments.host, port: arguments.bootstrapPort)
        do {
            resources.append(try HTTPServer(loop, listen: .tcp(own), limits: .engine, handler: bootstrap.answer))
        } catch {
            // SGLang only logs this.
            log("Server error: the bootstrap server cannot listen on \(own): \(error)")
        }
        guard arguments.usesTransferStore, let endpoint = Endpoint(url: settings.storeURL, scheme: "tcp")
        else { return }
        // Every prefill engine tries to run the store, but only the one with the right address can bind it. On a
        // loopback address every process could, so the address is compared first.
        guard endpoint.host == settings.hostAddress ?? arguments.host else {
            return log("transfer store \(endpoint) is not on this node")
        }
        do throws(UVError) {
            resources.append(try openTransferStore(loop, on: endpoint))
            log("transfer store listens on \(endpoint)")
        } catch {
            log("the transfer store cannot listen, ignored: \(error)")
        }
    }

    /// Binds the ports one after the other. If one does not become free in time, the engine ends.
    private func bind(_ ports: ArraySlice<Endpoint>, until deadline: Instant) {
        guard let next = ports.first else { return meet() }
        do {
            resources.append(try StreamListener(loop, on: next) { $0.close() })
            bind(ports.dropFirst(), until: deadline)
        } catch {
            guard loop.now < deadline, error.name == "EADDRINUSE" else {
                return die("ValueError: Port \(next.port) is already in use: \(error)", .code(1))
            }
            after(.milliseconds(200)) { $0.bind(ports, until: deadline) }
        }
    }

    private func meet() {
        startChildren(ChildProcesses.titles(for: arguments))
        log("Init parallel begin.")
        meeting = WorldMeeting(loop, arguments, ownAddress: ownAddress, log: log) {
            [weak self] event in
            guard let self, meeting != nil else { return }
            switch event {
            case .formed(let shape): formed(shape)
            case .failed(let reason): die("torch.distributed.DistStoreError: \(reason)")
            case .lost where hasShutdownOrder: end(.code(0))
            case .lost(let rank, let reason): lostPeer(rank, reason)
            case .frame where isWedged: break
            case .frame(let frame, let rank): receive(frame, from: rank)
            }
        }
        meeting?.start()
    }

    private func receive(_ frame: RankFrame, from rank: Int) {
        switch frame.message {
        case let message? where message.type == .metrics: metricsPage = message.text
        case let message? where message.type == .shutdown: hasShutdownOrder = true
        case let message? where message.type == .loaded:
            log("node rank \(rank) has loaded")
            loaded(rank)
        default: fabric?.receive(frame, from: rank)
        }
    }

    /// The address that this node sends to the other nodes. A loopback `--host` is useless if the ranks connect at
    /// another address. Nil if the address is unknown.
    private var ownAddress: String? {
        if let address = settings.hostAddress { return address }
        let isWildcard = ["0.0.0.0", "::"].contains(arguments.host)
        let meetsElsewhere = arguments.distInit.map { !$0.host.hasPrefix("127.") } ?? false
        let isHidden = arguments.host.hasPrefix("127.") && meetsElsewhere
        return isWildcard || isHidden ? nil : arguments.host
    }

    private func formed(_ shape: WorldShape) {
        fabric = ForwardFabric(
            shape, nodeRank: arguments.nodeRank, marksAnswers: settings.marksAnswers, schedulers: children.schedulers
        ) { [weak self] in
            self?.meeting?.links[$1]?.send($0)
        }
        fabric?.isWedged = isWedged
        fabric?.onRefusal = { [weak self] in self?.die("RuntimeError: \($0)") }
        log("world formed: \(shape.sizes), nodes \(shape.nodes.joined(separator: " "))")
        log("Init parallel ends.")
        load()
    }

    /// In a real engine, the schedulers raise an exception, log a traceback and signal their parent, which then kills
    /// all processes. So the engine ends a short time after the lost rank. The rehearsal has the same delay, because it
    /// matters for finding the first cause.
    private func lostPeer(_ rank: Int, _ reason: String) {
        log(
            "ERROR [gloo/transport/tcp/pair.cc] Connection closed by peer: lost node rank \(rank) "
                + "(\(reason)); no rank can go on without it")
        isWedged = true
        guard settings.peerLoss == .exit else { return }
        after(settings.peerLossTime) { $0.dieOfFailedChild() }
    }

    // MARK: - Loading

    /// The number of weight files in the simulated loading.
    private static let weightFiles = 40

    private func load() {
        log("Load weight begin. avail mem=60.90 GB")
        loadStart = loop.now
        logProgress(0)
        guard !isHangingInLoad else { return log("told to hang in load") }
        let pace = max(settings.loadTime / Self.weightFiles, .milliseconds(50))
        let progress = loop.every(pace) { [weak self] in
            guard let self, settings.loadTime > .zero else { return }
            let share = (loop.now - loadStart).inSeconds / settings.loadTime.inSeconds
            logProgress(min(Self.weightFiles, Int(share * Double(Self.weightFiles))))
        }
        after(settings.loadTime) { engine in
            progress.cancel()
            engine.logProgress(Self.weightFiles)
            engine.log("Load weight end. type=ToyModel, avail mem=14.20 GB, mem usage=46.70 GB.")
            engine.log("KV Cache is allocated. #tokens: 64, KV size: 0.01 GB")
            engine.log("Memory pool end. avail mem=14.19 GB")
            engine.register()
        }
    }

    /// Logs a progress bar in SGLang's format.
    private func logProgress(_ done: Int) {
        let percent = String(done * 100 / Self.weightFiles)
        let padding = String(repeating: " ", count: 3 - percent.count)
        let elapsed = (loop.now - loadStart).wholeSeconds
        log.raw(
            "Loading safetensors checkpoint shards: \(padding)\(percent)% Completed | "
                + "\(done)/\(Self.weightFiles) [\(elapsed)]")
    }

    private func register() {
        guard arguments.usesTransferStore else { return registered() }
        let (url, failure) = (settings.storeURL, "Ascend Transfer Engine initialization failed.")
        guard let endpoint = Endpoint(url: url, scheme: "tcp") else {
            return die("\(failure) ASCEND_MF_STORE_URL is '\(url)', not tcp://host:port")
        }
        guard settings.memfabric.sharesStore else { return registered() }
        registration = TransferRegistration(
            loop, at: endpoint, attempts: settings.storeAttempts, log: log
        ) { [weak self] isRegistered in
            guard let self else { return }
            guard isRegistered else {
                return die("RuntimeError: \(failure) Nobody answers at \(url)")
            }
            registered()
        }
        registration?.dial()
    }

    private func registered() {
        if arguments.role == .prefill { registerAtBootstrap(attemptsLeft: 5) }
        if arguments.nodeRank == 0 { return loaded(0) }
        loadedRanks.insert(arguments.nodeRank)
        meeting?.links[0]?.send(RankMessage(type: .loaded))
        guard listen(orEnd: .killed) else { return }
        log("dummy health check server scheduled on \(arguments.host):\(arguments.port)")
    }

    /// Tries five times, like SGLang. If the last attempt fails too, it only logs this.
    private func registerAtBootstrap(attemptsLeft: Int) {
        let host = arguments.distInit?.host ?? arguments.host
        let endpoint = Endpoint(host: host, port: arguments.bootstrapPort)
        guard attemptsLeft > 0 else {
            return log("ERROR Prefill instance failed to register to bootstrap server \(endpoint)")
        }
        let rank = RankRegistration(nodeRank: arguments.nodeRank, devices: arguments.shape.devicesPerNode)
        client.send(.json(.put, "http://\(endpoint)/route", rank.json, timeout: .seconds(5))) {
            [weak self] result in
            if case .success(let response) = result, response.status.isSuccess { return }
            self?.after(.seconds(1)) { $0.registerAtBootstrap(attemptsLeft: attemptsLeft - 1) }
        }
    }

    // MARK: - Serving

    private func loaded(_ rank: Int) {
        loadedRanks.insert(rank)
        guard loadedRanks.count == arguments.nodeCount, let fabric, listen(orEnd: .code(1)) else {
            return
        }
        let load = LoadModel(loop, arguments, settings, fabric)
        let inference = Inference(loop, fabric, settings, steps: load.steps)
        if talksNonsense { inference.otherWeights = "nonsense" }
        let health = HealthCheck(loop, children, inference, load)
        let service = GenerationService(
            loop: loop, arguments: arguments, settings: settings, client: client,
            inference: inference, bootstrap: bootstrap, load: load, children: children,
            health: health,
            partners: partners, log: log
        ) { [weak self] in self?.registration?.stores ?? [] }
        surface = EngineSurface(service)
        surface?.onRequest = { [weak self] in
            guard let self, crashesAtRequest else { return }
            surface?.holdRequests(isBusy: false)
            take(.fail(.unknown, after: .zero))
        }
        log("Uvicorn running on http://\(arguments.host):\(arguments.port)")
        after(settings.warmupTime) { $0.warmUp(health) }
        publish(load)
    }

    /// Renews the snapshot of the loads, and the metrics on the other nodes.
    private func publish(_ load: LoadModel) {
        var sent: [RankLoad] = []
        let timer = loop.every(.seconds(1)) { [weak self] in
            load.beginRound()
            guard let self, sent != load.ranks else { return }
            sent = load.ranks
            for node in 1..<arguments.nodeCount {
                meeting?.links[node]?.send(RankMessage(type: .metrics, text: load.page(ofNode: node)))
            }
        }
        resources.append(timer)
    }

    private func warmUp(_ health: HealthCheck) {
        health.run(within: .seconds(600)) { [weak self] isHealthy in
            guard let self else { return }
            guard isHealthy else { return die("Initialization failed. warmup error") }
            surface?.state = .ready
            log("The server is fired up and ready to roll!")
        }
    }

    private func listen(orEnd exit: Exit) -> Bool {
        do {
            let endpoint = Endpoint(host: arguments.host, port: arguments.port)
            let server = try HTTPServer(loop, listen: .tcp(endpoint), limits: .engine) {
                [weak self] in self?.answer($0, $1)
            }
            resources.append(server)
            return true
        } catch {
            die("ERROR: [Errno 98] \(error)", exit)
            return false
        }
    }

    private func answer(_ request: HTTPRequest, _ responder: HTTPResponder) {
        if request.method == .post, request.path == "/rehearsal/fault" {
            return responder.respond(injectFault(request.body))
        }
        if let surface { return surface.answer(request, responder) }
        // The other ranks have a dummy health server.
        var pages = ["/ping": "", "/health": "", "/health_generate": ""]
        if arguments.flags.has("--enable-metrics") { pages["/metrics"] = metricsPage }
        let page = request.method == .get ? pages[request.path] : nil
        responder.respond(.text(page ?? "", status: page == nil ? .notFound : .ok))
    }

    private func injectFault(_ body: [UInt8]) -> HTTPResponse {
        struct Order: Decodable { let fault: String }
        guard let name = try? Order(json: JSONValue(parsing: body)).fault, let fault = Fault(name[...]) else {
            return .text("the body must be {\"fault\": …}\n", status: .badRequest)
        }
        guard canTakeWhileRunning(fault) else {
            return .text("\(name) has no effect on this rank now\n", status: .conflict)
        }
        take(fault)
        return .text("")
    }
}

@available(*, unavailable) extension EngineInstance: Sendable {}
