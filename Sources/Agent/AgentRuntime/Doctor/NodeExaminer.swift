// Examines one node for the doctor: its facts, its planned shards, and its connections to other nodes. It changes
// nothing. It listens on planned ports for a while, but closes them before a launch.

import Profiles
import Ascend
import Base
import ClusterState
public import Doctor
import Engines
public import EventLoop
public import Host
import Node
import Planning
import WireProtocol

/// Examines this node.
public final class NodeExaminer {
    let loop: Loop
    private let collector: InventoryCollector
    private let environment: [String: String]
    private let ports: PortCheck
    private let queue: FileQueue
    /// Whether the scripts of a profile set the engines' environment. Otherwise engines inherit `environment`.

    private var cached: (request: InventoryRequest, found: NodeInventory, at: Instant)?
    private var waiting: [InventoryRequest: [(NodeInventory) -> Void]] = [:]
    private var idle = IdleMemory()
    private var scripts = ScriptWatch()
    let listeners: PlannedListeners
    /// False outside of the agent. Any shard on this host may then be loading, and bind the planned ports later.
    var knowsLaunches: Bool = true
    private var hasShards: Bool = false

    /// The largest age of a cached inventory. Several doctors within this time get the same one.
    private static let maxAge = Duration.seconds(10)
    /// Beside scripts, only a person's doctor asks hccn_tool more often than this.
    private static let fabricAgeBesideScripts = Duration.seconds(3600)
    /// How long the node listens. The others connect only after the slowest node has reported its facts.
    static let listenLimit = NodeConfiguration.standardExaminationTimeout + .seconds(30)
    private static let dialLimit = Duration.seconds(3)
    /// No ping starts after this time, because a late answer would be useless.
    private static let pingLimit = Duration.seconds(25)

    public init(_ loop: Loop, root: HostRoot, environment: [String: String]) {
        self.loop = loop
        self.environment = environment
        collector = InventoryCollector(loop, root: root, environment: environment)
        ports = PortCheck(loop)
        queue = FileQueue(loop)
        listeners = PlannedListeners(loop, limit: Self.listenLimit)
    }

    /// Examines the host without an agent. `weights` is their directory; nil leaves them out.
    public func examine(weights: String?, completion: @escaping (NodeExamination) -> Void) {
        takeInventory(InventoryRequest(weights: weights), isForPerson: true) { [self] in
            completion(NodeExamination(inventory: $0, environment: inherited))
        }
    }

    /// Examines the node of an agent, and listens on the planned ports that are free. Before a launch, only facts that
    /// change at boot may be cached. The plan is read again for the ports, because a shard may be launched meanwhile.
    func examine(
        _ currentPlan: @escaping () -> HostPlan, at address: String, stateDirectory: String,
        isBeforeLaunch: Bool = false, completion: @escaping (NodeExamination) -> Void
    ) {
        let (plan, askedAt): (HostPlan, Instant) = (currentPlan(), loop.now)
        examineHost(
            plan, isBeforeLaunch ? .launch : .whole, stateDirectory: stateDirectory, isForPerson: !isBeforeLaunch
        ) {
            [self] found in
            var found = found
            found.address = address
            found.shards = plan.shards.map { PlannedShard($0) }
            if !isBeforeLaunch, let cached, cached.at < askedAt {
                found.ageSeconds = Int((loop.now - cached.at).inSeconds.rounded(.up))
            }
            examinePorts({ currentPlan().shards }, address, found.inventory) {
                found.ports = $0
                guard let floating = plan.floatingAddress, !isBeforeLaunch else {
                    return completion(found)
                }
                AddressSurvey.take(of: floating.host, self.loop) {
                    found.floating = $0
                    completion(found)
                }
            }
        }
    }

    /// The part of an examination that touches no port and no other host.
    func examineHost(
        _ plan: HostPlan, _ scope: InventoryRequest.Scope, stateDirectory: String,
        isForPerson: Bool = false,
        completion: @escaping (NodeExamination) -> Void
    ) {
        // A process of ours that ends during the inventory must not look like a foreign one.
        findOwnProcesses(stateDirectory) { [self] before in
            if !plan.isBeforeHandover { scripts = ScriptWatch() }
            var asked = request(for: plan, scope)
            if scripts.state != nil, !isForPerson {
                asked.fabricMaxAge = Self.fabricAgeBesideScripts
            }
            takeInventory(asked, isForPerson: isForPerson) { [self] inventory in
                idle.learn(from: inventory.dies.value ?? [])
                // A container inherits nothing from the agent.
                var found = NodeExamination(
                    inventory: inventory, environment: plan.engine.image == nil ? inherited : [])
                found.engine = plan.engine.isSGLang ? .sglang : plan.engine == .rehearsal ? .rehearsal : .command
                (found.idle, found.modelPath) = (idle, plan.modelPath)
                found.model = plan.engines.first.map {
                    ModelOptions(argv: $0.argv, diesOnNode: $0.schedulers?.count ?? 1, of: plan.profiles.first)
                }
                found.model?.routerSetsSampling = plan.routerSetsSampling
                findOwnProcesses(stateDirectory) { [self] own in
                    found.ownProcesses = (before.processes + own.processes).uniqued
                    found.abandoned = own.abandoned
                    hasShards = !own.processes.isEmpty || !own.abandoned.isEmpty
                    if plan.isBeforeHandover { scripts.observe(found, at: loop.now) }
                    found.scripts = scripts.state
                    if !holdsPlannedPorts { listeners.releasePlanned() }
                    completion(found)
                }
            }
        }
    }

    func request(for plan: HostPlan, _ scope: InventoryRequest.Scope = .whole) -> InventoryRequest {
        var request = InventoryRequest(
            weights: plan.modelPath, python: plan.python, sources: plan.sources, scope: scope)
        request.image = plan.engine.image
        request.searchPaths = plan.searchPaths
        return request
    }

    /// Doctors share one inventory. They never get a periodic one, because it may be older than a repair.
    private func takeInventory(
        _ asked: InventoryRequest, isForPerson: Bool, completion: @escaping (NodeInventory) -> Void
    ) {
        guard isForPerson else { return collector.collect(asked, completion: completion) }
        if let cached, cached.request == asked, loop.now - cached.at <= Self.maxAge {
            return loop.soon { completion(cached.found) }
        }
        waiting[asked, default: []].append(completion)
        guard waiting[asked]?.count == 1 else { return }
        collector.collect(asked) { [self] inventory in
            cached = (asked, inventory, loop.now)
            for completion in waiting.removeValue(forKey: asked) ?? [] { completion(inventory) }
        }
    }

    /// The processes with the stamp of the agent that uses this state directory.
    private func findOwnProcesses(_ directory: String, completion: @escaping (OwnProcesses) -> Void) {
        queue.compute({ OwnProcesses.find(stateDirectory: directory) }, then: completion)
    }

    /// The initial environment of engines, limited to the variables that the doctor checks.
    private var inherited: [NamedValue] {
        let families = ["HCCL_", "ASCEND_", "GLOO_", "TP_", "SGLANG_", "PYTORCH_", "PYTHORCH_"]
        let agents = [NamedValue](byName: environment)
        return (engines.current?.value?.variables ?? agents).filter { variable in
            families.contains { variable.name.hasPrefix($0) } || variable.name.lowercased().hasSuffix("_proxy")
        }.map(\.masked)
    }

    // MARK: - The digest

    /// The environment in which engines start.
    var engines: AscendEnvironment { collector.engines }

    /// Changes if the software or the files of the model change, according to the last inventory.
    var installation: [AnyHashable] {
        let found = collector.latest
        return [found?.software, found?.image?.value?.id, found?.weights.value?.files]
    }

    /// What compiles for the NPUs, according to the last inventory. The launch gate takes one before each launch.
    var toolchain: [String] {
        guard let found: NodeInventory = collector.latest else { return [] }
        let packages: [String?] = ["torch", "torch_npu", "sgl-kernel-npu", "triton-ascend"].map(found.software.package)
        let cann: CANNInstallation? = found.software.cann.first
        return (packages + [cann?.version.value, cann?.innerVersion, found.image?.value?.id]).compactMap { $0 }
    }

    /// Reads only the dies and the kernel.
    func takeBriefInventory(completion: @escaping (NodeInventory) -> Void) {
        collector.collect(InventoryRequest(scope: .dies), completion: completion)
    }

    // MARK: - Ports

    /// Scripts that start again need the same ports. So may a shard whose launch this examiner does not know.
    private var holdsPlannedPorts: Bool { scripts.state == nil && (knowsLaunches || !hasShards) }

    /// Checks the planned ports. Ports of a running shard are never bound, not even for a moment, as its engine needs
    /// them. The examiner connects to them instead. Ports of a shard that waits for them are bound only for a moment,
    /// as the shard does itself.
    private func examinePorts(
        _ currentShards: @escaping () -> [ShardOfPlan], _ address: String, _ inventory: NodeInventory,
        completion: @escaping ([PlannedPort]) -> Void
    ) {
        let before: [ShardOfPlan] = currentShards()
        let asked = before.endpoints(.waitsForPorts) + before.endpoints(.planned).filter { !listeners.isOpen($0) }
        ports.conflicts(asked) { [self] conflicts in
            let shards: [ShardOfPlan] = currentShards()
            let (begun, planned): ([Endpoint], [Endpoint]) = (shards.endpoints(.begun), shards.endpoints(.planned))
            let taken = conflicts.map { PlannedPort($0.endpoint, .taken, reason: $0.reason) }
            let refused = Set(taken.map(\.endpoint))
            let free = holdsPlannedPorts ? planned.filter { !refused.contains($0) } : []
            let open = free.map { listeners.listen(on: $0) }
            let found = taken + open + searchedPorts(shards, address, inventory)
            dialAll(begun, from: address) { failures in
                let open = zip(begun, failures).filter { $1 == nil }.map { PlannedPort($0.0, .own) }
                completion(open + found)
            }
        }
    }

    /// One port of each range in which shards that are not launched yet will search for a free port.
    private func searchedPorts(
        _ shards: [ShardOfPlan], _ address: String, _ inventory: NodeInventory
    ) -> [PlannedPort] {
        let planned = shards.filter { $0.stage == .planned && $0.spec.role.isEngine }
        let ranges = holdsPlannedPorts ? planned.flatMap(\.searchedPorts).uniqued : []
        let found = ranges.compactMap { listeners.listen(within: $0, at: address) }
        guard !planned.isEmpty, let range = inventory.kernel.ephemeralPorts.value else {
            return found
        }
        let ephemeral = SearchedPorts(range, by: "a listener on a port that the system chooses")
        let chosen = listeners.listen(within: ephemeral, at: address, isEphemeral: true)
        return found + [chosen].compactMap { $0 }
    }

    // MARK: - Reaching others

    /// Connects to the targets and sends the pings.
    func reach(
        _ targets: [DialTarget], _ pings: [PingTarget], from own: ConfiguredNode,
        completion: @escaping (Reachability) -> Void
    ) {
        var answer = Reachability()
        let join = Join()
        pings.gather(
            { [self] (target, done: @escaping (FabricProbe) -> Void) in
                collector.ping(from: DieID(target.die), to: target.address, within: Self.pingLimit) {
                    done(FabricProbe(from: own.node, target, $0))
                }
            }, then: join.awaiting { answer.pings = $0 })
        let dialled = join.awaiting { (failures: [String?]) in
            answer.dials = zip(targets, failures).map {
                Dial(from: own.node, to: $0.node, endpoint: $0.endpoint, failure: $1)
            }
        }
        dialAll(targets.map(\.endpoint), from: own.address, completion: dialled)
        join.then { [loop] in loop.soon { completion(answer) } }
    }

    /// Connects to each endpoint. The result has the reason of each failure, and nil for each success.
    private func dialAll(_ endpoints: [Endpoint], from address: String, completion: @escaping ([String?]) -> Void) {
        endpoints.gather(
            { ports.dial($0, from: address, within: Self.dialLimit, completion: $1) },
            then: { completion($0.map { $0?.description }) })
    }

}

extension [ShardOfPlan] {
    fileprivate func endpoints(_ stage: ShardOfPlan.Stage) -> [Endpoint] {
        filter { $0.stage == stage }.flatMap(\.endpoints)
    }
}

extension PlannedShard {
    fileprivate init(_ shard: ShardOfPlan) {
        self.init(
            name: shard.name, role: shard.spec.role,
            environment: shard.spec.environment,
            unset: shard.spec.removed, reservedPorts: shard.reservedPorts)
    }
}

extension FabricProbe {
    fileprivate init(from node: NodeID, _ target: PingTarget, _ fact: Fact<FabricPing>) {
        let text = fact.value.map { ping in
            let planes = ping.planeResults.filter { $0 != 0 }
            let plane = planes.isEmpty ? "" : " over a faulty L1 plane (\(planes[0]))"
            return "\(ping.received) of \(ping.sent) packets came back\(plane)"
        }
        self.init(
            from: node, die: DieID(target.die), to: target.node, address: target.address,
            isSound: fact.map(\.isHealthy), text: text ?? "")
    }
}
