// Starts the shards that are wanted on this node, and ends outdated ones. An outdated generation must end before a
// newer one starts. No shard starts while an unwanted one is left, because they would share devices.

import Ascend
import Base
import ClusterState
import Consensus
import Diagnosis
import Doctor
import Planning
import Profiles
import Supervision
import WireProtocol

/// The shards on this node. Only this type steps a `ShardMachine`.
struct LocalShards: NodePart, Sendable {
    private(set) var view: NodeView
    private(set) var machines: [ShardID: ShardMachine] = [:]
    /// The clusters that launched the shards of earlier runs of this agent.
    private var launchers: [ShardID: ClusterNumber] = [:]
    private(set) var deployments = AllowedDeployments()
    private(set) var stopOrder = StopOrder()
    private(set) var findings = FindingStore()

    init(_ view: NodeView) {
        self.view = view
    }

    /// Takes the view of a new step.
    mutating func see(_ view: NodeView) {
        self.view = view
        deployments.update(seeing: view)
    }

    /// The shards that the committed state wants on this node.
    var wanted: Set<ShardID> {
        var shards: Set<ShardID> = []
        for instance in state.instances where instance.isRunning {
            guard let rank = instance.rank(on: local) else { continue }
            let shard = instance.shard(rank)
            if !view.isFenced(shard) { shards.insert(shard) }
        }
        return shards
    }

    /// Whether this node has a shard of an engine, in any state.
    var hasEngine: Bool { machines.keys.contains { isEngine($0) } }

    func isRunning(_ shard: ShardID) -> Bool { machines[shard]?.isRunning == true }

    private func isEngine(_ shard: ShardID) -> Bool { shard.group.role?.isEngine == true }

    /// The group of a shard as it was launched. Nil unless its generation is the current one or a predecessor.
    /// A shard of a newer generation is left alone until this node knows that generation.
    func launchedGroup(of shard: ShardID) -> Assignment? {
        guard let group = state.instance(shard.id)?.assignment else { return nil }
        return group.ranks.indices.contains(shard.rank.value) ? group : nil
    }

    // MARK: - Starts and ends

    /// Ends the shards that are no longer wanted, and begins the missing ones.
    mutating func startAndStop(into actions: inout [NodeAction]) {
        guard view.agreed.isDurable else { return }
        let wanted = self.wanted
        endShards(except: wanted, into: &actions)
        guard view.agreed.isCaughtUp, !view.nodes.isRemoved else { return }
        beginShards(wanted, into: &actions)
    }

    private mutating func endShards(except wanted: Set<ShardID>, into actions: inout [NodeAction]) {
        let unwanted = machines.keys.filter { !wanted.contains($0) }.sorted()
        stopOrder.keepOnly(unwanted)
        let rules = StopRules(view: view)
        for shard in unwanted where mayEnd(shard) {
            let delay = isRunning(shard) ? rules.longestDelay(of: shard, in: deployments.current) : nil
            if stopOrder.holdBack(shard, forAtMost: delay, at: view.now) { continue }
            drive(shard, .end, into: &actions)
            guard machines[shard]?.isGone == true else { continue }
            machines[shard] = nil
            launchers[shard] = nil
            actions.append(.forget(shard))
        }
    }

    private mutating func beginShards(_ wanted: Set<ShardID>, into actions: inout [NodeAction]) {
        let leftovers = machines.keys.filter { !wanted.contains($0) }
        for shard in wanted.sorted() where machines[shard] == nil {
            let waits = leftovers.contains { mustEnd($0, before: shard) }
            if !waits { drive(shard, .begin, into: &actions) }
        }
    }

    /// A predecessor may take minutes to finish its requests. So `shard` waits for it only if both need the devices.
    private func mustEnd(_ leftover: ShardID, before shard: ShardID) -> Bool {
        let isPredecessor = state.instance(leftover.id)?.isRetired == true
        guard isPredecessor else { return true }
        return isEngine(leftover) && isEngine(shard)
    }

    /// Whether an unwanted shard may be ended. The record on disk may be older than the shard, or the record of its
    /// launch may be lost. Therefore only the agreed end of its own generation or a newer generation ends it, and only
    /// if this node can read all rows that may say otherwise.
    private func mayEnd(_ shard: ShardID) -> Bool {
        if view.isFenced(shard) { return true }
        if formerCluster(of: shard) != nil { return state.cordon(of: local)?.isDraining == true }
        guard view.agreed.replica.gaps.isEmpty else { return false }
        if state.instance(shard.id)?.isRunning == true { return false }
        let lastGeneration = state.record(of: shard.group).lastGeneration
        if shard.generation < lastGeneration { return true }
        return shard.generation == lastGeneration && view.agreed.isCaughtUp
    }

    // MARK: - The machines

    /// Passes an input to the machine of a shard, and performs its effects.
    mutating func drive(_ shard: ShardID, _ input: ShardInput, into actions: inout [NodeAction]) {
        guard var machine = machines[shard] ?? newMachine(for: shard, on: input) else { return }
        let wasGone = machine.isGone
        let blockedBefore = machine.report.blocked
        var limits = timing
        if case .end = input { limits.stopGrace = StopRules(view: view).grace(of: shard) }
        machine.policy.timing = limits
        machine.hasServed = state.instance(shard.id)?.hasLoaded == true

        var effects: [ShardAction] = []
        machine.step(input, at: now, wall: wall, into: &effects)
        machines[shard] = machine

        let report = machine.report
        if !wasGone { findings.recordEnd(of: shard, from: report) }
        if case .schedulers = input {
            findings.recordLostScheduler(of: shard, from: report)
            if report.blocked != blockedBefore { findings.recordBlocked(report.blocked, of: shard, at: view.wall) }
        }
        for effect in effects { perform(effect, on: shard, into: &actions) }
    }

    /// A shard becomes known when it begins, or when its shim from an earlier run of this agent reports.
    private func newMachine(for shard: ShardID, on input: ShardInput) -> ShardMachine? {
        switch input {
        case .begin, .adopted, .exited, .stopped: ShardMachine(shard: shard, policy: supervision, wall: wall)
        default: nil
        }
    }

    private mutating func perform(_ effect: ShardAction, on shard: ShardID, into actions: inout [NodeAction]) {
        switch effect {
        case .prepare: prepare(shard, into: &actions)
        case .stop(let grace): actions.append(.stop(shard, grace: grace))
        case .probe(let kind):
            guard let group = launchedGroup(of: shard) else {
                drive(shard, .unasked, into: &actions)
                return
            }
            // A probe that generates costs a pass, and may advance the round robin of the users.
            actions.append(.probe(shard, ProbeTarget(isTestedByLeader(shard) ? .ping : kind, of: group)))
        case .changed: logChange(of: shard, into: &actions)
        }
    }

    private func isTestedByLeader(_ shard: ShardID) -> Bool {
        guard view.leader != nil, let instance = state.instance(shard.id) else { return false }
        let tests = summary(of: instance)?.tests
        return tests?.overrulesProbe == true
    }

    private func logChange(of shard: ShardID, into actions: inout [NodeAction]) {
        guard let report = machines[shard]?.report, let reason = report.reason else { return }
        switch report.state {
        case .exited: actions.append(.log(.warning, "\(shard) ended: \(reason.text)"))
        case .unresponsive: actions.append(.log(.warning, "\(shard) \(reason.text)"))
        case .starting, .loading, .ready, .stopping, .stopped, .waiting: break
        }
    }

    // MARK: - Time

    mutating func tick(into actions: inout [NodeAction]) {
        let due = machines.keys.filter { isDue($0) }
        for shard in due.sorted() { drive(shard, .tick, into: &actions) }
    }

    private func isDue(_ shard: ShardID) -> Bool {
        guard let deadline = machines[shard]?.nextDeadline else { return false }
        return deadline <= now
    }

    mutating func wasSuspended(for duration: Duration) {
        for shard in machines.keys { machines[shard]?.wasSuspended(for: duration) }
    }

    var nextDeadline: Instant? {
        var next = stopOrder.nextDeadline(after: now)
        for machine in machines.values { next = earlier(next, machine.nextDeadline) }
        return next
    }

    // MARK: - Launches

    private mutating func prepare(_ shard: ShardID, into actions: inout [NodeAction]) {
        guard let preparation = launchPreparation(of: shard) else {
            refuseLaunch(of: shard, into: &actions)
            return
        }
        var request: LaunchRequest = preparation.request
        request.isFirstStart = state.provenRevision == 0
        actions.append(.prepare(shard, request))
    }

    /// The agent has prepared the host. A shard that was stopped in the meantime is not launched.
    mutating func prepared(_ shard: ShardID, _ result: PreparationResult, into actions: inout [NodeAction]) {
        guard machines[shard]?.report.state == .waiting else { return }
        switch result {
        case .portsInUse(let ports):
            guard let port = ports.first else { return }
            drive(shard, .prepared(obstacle: .portInUse(port.endpoint, port.reason)), into: &actions)
        case .noKey(let error): drive(shard, .prepared(obstacle: .noKey(error)), into: &actions)
        case .openPorts(let error): drive(shard, .prepared(obstacle: .openPorts(error: error)), into: &actions)
        case .ready(let software): launch(shard, with: software, into: &actions)
        }
    }

    private mutating func launch(_ shard: ShardID, with software: InstalledSoftware, into actions: inout [NodeAction]) {
        guard let preparation = launchPreparation(of: shard) else {
            refuseLaunch(of: shard, into: &actions)
            return
        }
        guard !software.lacksRouter else {
            drive(shard, .prepared(obstacle: .softwareChanged), into: &actions)
            return
        }
        do throws(DialectRefusal) {
            let spec = try preparation.command(for: software, loggingInto: &actions)
            drive(shard, .prepared(obstacle: nil), into: &actions)
            actions.append(.launch(shard, spec, preparation.deployment.engine))
        } catch {
            drive(shard, .refused(.untranslatable(error)), into: &actions)
        }
    }

    /// What a shard is launched from. Nil if it can no longer be launched.
    private func launchPreparation(of shard: ShardID) -> LaunchPreparation? {
        guard let group = launchedGroup(of: shard), let instance = state.instance(shard.id),
            let deployment = deployments.deployment(ofRevision: instance.revision, seeing: view),
            deployment.profile.hasCommand(for: group)
        else { return nil }
        return LaunchPreparation(
            shard: shard, instance: instance, group: group.launched(in: shard.generation, of: deployment.profile),
            deployment: deployment, interface: configuration.interface)
    }

    /// Fails a shard that cannot be launched. The next generation may already be agreed before this node may act on it,
    /// and a waiting shard would block it.
    private mutating func refuseLaunch(of shard: ShardID, into actions: inout [NodeAction]) {
        if let refusal = deployments.refusal {
            drive(shard, .refused(.notAllowed(refusal)), into: &actions)
        } else {
            drive(shard, .refused(.superseded), into: &actions)
        }
    }

    // MARK: - Reports and findings

    /// The report of a shard for the leader.
    func report(of shard: ShardID) -> ShardReport? {
        guard var report = machines[shard]?.report else { return nil }
        report.formerCluster = formerCluster(of: shard)
        guard report.reason == nil, let blocked = report.blocked else { return report }
        // Ranks other than 0 are not probed, so `blocked` is their only sign of a hang.
        let isUnprobed = shard.rank != .master && report.state == .loading
        // A stopped process will fail its probe. A process that is stuck in the kernel may still answer.
        let willFailProbe = report.state == .ready && blocked.areStopped
        if isUnprobed || willFailProbe { report.reason = .blocked(blocked) }
        return report
    }

    /// The log of a shard has a new finding. `found` contains all its findings.
    mutating func logFound(_ found: [LogFinding], in shard: ShardID) {
        findings.recordLog(found, of: shard, in: view.agreed.state)
    }

    mutating func forgetOutdatedFindings() { findings.removeOutdated(in: view.agreed.state) }

    // MARK: - Engines of another cluster

    /// An earlier run of this agent has launched `shard` for `cluster`.
    mutating func inherited(_ shard: ShardID, from cluster: ClusterNumber?) { launchers[shard] = cluster }

    var formerClusterNotes: [NodeNote] {
        guard view.agreed.isCaughtUp else { return [] }
        return machines.keys.sorted().filter { conflictsWithThisCluster($0) }.map { .ofFormerCluster($0) }
    }

    /// Whether a shard of another cluster is still there, although this cluster runs its group or has used its number.
    private func conflictsWithThisCluster(_ shard: ShardID) -> Bool {
        guard machines[shard]?.isGone == false, formerCluster(of: shard) != nil else { return false }
        let record = state.record(of: shard.group)
        return record.hasCurrent || record.generation >= shard.generation
    }

    /// The cluster that launched a shard of this node. Nil if it is this cluster, so that generation numbers can be
    /// compared.
    private func formerCluster(of shard: ShardID) -> ClusterNumber? {
        guard let launcher = launchers[shard] else { return nil }
        let known = [view.participants.cluster, state.record(of: shard.group).formerCluster]
        let isOwn = known.contains { $0?.sharesHistory(with: launcher) == true }
        return isOwn ? nil : launcher
    }
}
