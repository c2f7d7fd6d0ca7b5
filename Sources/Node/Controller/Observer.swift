// Makes the input of `reconcile` from the reports of the nodes. It decides nothing.

import Base
import ClusterState
import Consensus
import Diagnosis
import Membership
import Planning
import Supervision
import WireProtocol

/// What a leader remembers about the instances and the groups that it watches.
struct Observer: Sendable {
    private(set) var machines: [InstanceID: GroupMachine] = [:]
    /// The last judgement of each running instance.
    private(set) var judgements: [InstanceID: GroupDecision] = [:]
    private var verdicts: [InstanceID: HealthVerdict] = [:]
    /// What the tests say about each running engine.
    private(set) var tests: [InstanceID: TestReport] = [:]
    /// Since when the planned nodes of a group are free of this generation and all earlier ones.
    private var goneSince: [InstanceID: Instant] = [:]
    /// Since when a better diagnosis is known for the failure of this generation.
    private var diagnosedSince: [InstanceID: Instant] = [:]

    /// Since when each shard of an ended instance has had nothing left to do. A drain puts that time into the future.
    private var lingersSince: [Leftover: Instant] = [:]

    var nextDeadline: Instant? { machines.values.reduce(nil) { earlier($0, $1.nextDeadline) } }

    mutating func masterProbed(of id: InstanceID, _ result: ProbeResult, at now: Instant) {
        machines[id]?.masterProbed(result, at: now)
    }

    mutating func slept(for pause: Duration) {
        for id in machines.keys { machines[id]?.slept(for: pause) }
    }

    mutating func observe(
        _ cluster: ClusterKnowledge, gates: GateRunner, canary: CanaryRunner, steps: inout StepQueue
    ) -> Observations {
        let reader = ReportReading(cluster: cluster)
        var seen = reader.nodes
        judgeInstances(reader, canary, seen.absences, steps: &steps)
        seen.lingering = timeLingering(cluster)
        seen.rightAnswers = canary.canary.rightAnswers
        for instance in cluster.state.instances where instance.isRunning || instance.isRetired {
            seen.instances[instance.id] = reader.facts(of: instance, judged: verdicts[instance.id])
        }
        let (gone, diagnosed) = (goneSince, diagnosedSince)
        (goneSince, diagnosedSince) = ([:], [:])
        let state = cluster.state
        for name in ((state.plan?.names ?? []) + state.groups.map(\.name)).uniqued {
            let (record, planned) = (state.record(of: name), state.plan?.group(name))
            var facts = GroupFacts()
            facts.gate = planned.map { gates.gate(of: $0, cluster) } ?? .unneeded
            facts.leftovers = cluster.leftovers(of: record).filter {
                state.stuckShard(on: $0.node) == nil
            }
            if !record.hasCurrent {
                facts.awaitedReport = reader.awaitedReport(before: record)
                if facts.leftovers.isEmpty, !(planned.map(state.occupants) ?? []).contains(where: { $0.name == name }) {
                    let since = gone[record.id] ?? cluster.now
                    (goneSince[record.id], facts.goneFor) = (since, cluster.now - since)
                }
                if let better = Diagnoses(cluster: cluster).betterDiagnosis(of: record) {
                    let since = diagnosed[record.id] ?? cluster.now
                    (diagnosedSince[record.id], facts.betterDiagnosis) = (since, (better, cluster.now - since))
                }
            }
            seen.groups[name] = facts
        }
        return seen
    }

    private mutating func timeLingering(_ cluster: ClusterKnowledge) -> [Leftover: Duration] {
        let (state, before) = (cluster.state, lingersSince)
        lingersSince = [:]
        for (node, report) in cluster.reports.all {
            for shard in report.shards where !shard.state.isOver && shard.formerCluster == nil {
                let (left, instance) = (Leftover(shard.shard, on: node), state.instance(shard.shard.id))
                guard instance?.isRunning != true,
                    left.shard.generation <= state.record(of: left.shard.group).lastGeneration
                else { continue }
                let isKilled = report.notes.contains {
                    if case .unkillable(left.shard, _) = $0 { true } else { false }
                }
                let since =
                    cluster.now
                    + (instance?.isDraining == true && !isKilled ? cluster.timing.drainTimeout : .zero)
                lingersSince[left] = min(before[left] ?? since, since)
            }
        }
        return lingersSince.mapValues { cluster.now - $0 }
    }

    private mutating func judgeInstances(
        _ reader: ReportReading, _ canary: CanaryRunner, _ absences: [NodeID: Absence], steps: inout StepQueue
    ) {
        let known = machines
        machines = [:]
        judgements = [:]
        verdicts = [:]
        tests = [:]
        for instance in reader.state.instances where instance.isRunning {
            var machine = known[instance.id] ?? GroupMachine(policy: reader.supervision)
            machine.policy = reader.supervision
            // The failure of a successor rolls back a change. So the leader first waits for signs that a node was lost.
            if instance.isPending { machine.policy.collectWindow = reader.timing.stableView / 3 }
            var view = reader.view(of: instance)
            view.health = canary.analysis[instance.shard(.master)]
            view.isPartnerSilent = reader.state.isPartnerSilent(of: instance, absences)
            let judgement = machine.decide(view, at: reader.now)
            (machines[instance.id], judgements[instance.id]) = (machine, judgement)
            verdicts[instance.id] = judgement.verdict(on: view, at: reader.now)
            if instance.role.isEngine, reader.timing.canaryInterval != nil {
                tests[instance.id] = canary.analysis.report(of: instance.shard(.master), hasPassed: instance.hasPassed)
            }
            if judgement.probesMaster {
                let kind: ProbeKind = tests[instance.id]?.overrulesProbe == true ? .ping : .liveness
                steps.act(.probeMaster(instance.id, ProbeTarget(kind, of: instance.assignment)))
            }
        }
    }
}

/// What the newest reports say, without any memory.
struct ReportReading: ClusterReader {
    let cluster: ClusterKnowledge

    /// The observations that concern no single group.
    var nodes: Observations {
        let orphans = OrphanGenerations(cluster: cluster)
        var seen = Observations(members: members)
        for node in view.contacts.names {
            if let since = absentSince(node) {
                seen.absences[node] = Absence(for: now - since, hostAnswers: view.hostAnswers(node))
            }
            if reports[node] == nil { seen.unreported.insert(node) }
            if orphans.isOccupied(node) { seen.occupied.insert(node) }
        }
        seen.orphans = orphans.all
        seen.addressHolder = addressHolder
        seen.awaitsEngines = orphans.waitBeforeFirstPlan != nil
        seen.hasClusterNumber = view.participants.cluster != nil
        seen.leadsFor = now - cluster.reportTimes.since
        seen.hasSurvivor = state.instances.contains { instance in
            instance.role.isEngine && report(of: instance)?.state == .ready
                && instance.launchedAt.map { wall - $0 > seen.leadsFor } ?? true
        }
        return seen
    }

    private func report(of instance: Instance, _ rank: NodeRank = .master) -> ShardReport? {
        reports[instance.nodes[rank.value]]?[instance.shard(rank)]
    }

    // MARK: - Instances

    func view(of instance: Instance) -> GroupView {
        state.view(
            of: instance,
            ranks: instance.nodes.enumerated().map { index, node in
                RankView(
                    node: node, rank: NodeRank(index), absentSince: absentSince(node),
                    hostAnsweredAt: view.nodes.agentGoneReports[node],
                    hasReported: reports[node] != nil,
                    report: reports[node]?[instance.shard(NodeRank(index))],
                    clockAhead: .microseconds(view.clockAhead(of: node).middle))
            })
    }

    func facts(of instance: Instance, judged verdict: HealthVerdict?) -> InstanceFacts {
        var facts = InstanceFacts()
        guard let verdict else {
            facts.isGone = isGone(instance)
            return facts
        }
        facts.verdict = completed(verdict, of: instance)
        if instance.role == .router {
            facts.workers = workers(of: instance, answers: facts.verdict.answers)
        }
        facts.holdsAwaitedPort = (reports[instance.nodes[0]]?.shards ?? []).contains {
            guard case .portInUse(let endpoint, _) = $0.reason else { return false }
            return $0.shard.group != instance.name && endpoint.port == instance.assignment.http.port
        }
        return facts
    }

    /// Adds what the logs and the agreed state say.
    private func completed(_ verdict: HealthVerdict, of instance: Instance) -> HealthVerdict {
        if let node = nodeWithOtherSoftware(instance) {
            return .failed(EndCause(.softwareChanged(on: node)), at: nil)
        }
        if verdict == .unknown, !instance.hasServed { return .down }
        guard case .failed(var cause, _) = verdict else { return verdict }
        let diagnoses = Diagnoses(cluster: cluster)
        if let finding = verdict.finding {
            cause.diagnosis = diagnoses.diagnosis(of: instance, failing: finding)
            return .failed(cause, at: finding.since)
        }
        cause = diagnoses.diagnosed(cause, instance)
        return .failed(cause, at: diagnoses.failedAt(cause, instance))
    }

    /// A node that no longer has the software that the gate found. This is no failure. The next examination tells what
    /// has changed.
    private func nodeWithOtherSoftware(_ instance: Instance) -> NodeID? {
        instance.nodes.enumerated().first {
            report(of: instance, NodeRank($0.offset))?.reason == .softwareChanged
        }?.element
    }

    private func isGone(_ instance: Instance) -> Bool {
        instance.nodes.allSatisfy { node in
            if state.stuckShard(on: node) != nil { return true }
            // An agent that restarts must find the row again.
            if let since = absentSince(node) { return now - since >= timing.stableView }
            guard let report = reports[node], report.applied >= view.agreed.endings[instance.name] ?? .zero else {
                return false
            }
            return !report.shards.contains { $0.shard.id == instance.id && !$0.state.isOver }
        }
    }

    // MARK: - Routers

    /// A router that is being stopped counts until its successor has taken over.
    private var addressHolder: (node: NodeID, canRedirect: Bool)? {
        for router in state.instances.reversed()
        where router.role == .router && absentSince(router.nodes[0]) == nil {
            if let address = report(of: router)?.address, address.isHeld {
                return (router.nodes[0], address == .held)
            }
        }
        return nil
    }

    /// A router whose agent is away cannot be told. It is awaited as long as it may get requests.
    private func workers(of router: Instance, answers: Answer) -> InstanceFacts.Workers {
        let node = router.nodes[0]
        if let since = absentSince(node) {
            let isUnused = now - since >= timing.stableView && (answers == .no || addressHolder != nil)
            return isUnused ? .irrelevant : .untold
        }
        if reports[node]?.notes.contains(.fixedWorkers(router.shard(.master))) ?? false {
            return .fixed
        }
        return report(of: router)?.workers.map { .listed(urls: $0) } ?? .untold
    }

    // MARK: - Launches

    /// A node may still run an older generation until it reports that it knows the end of that generation. The wait for
    /// a silent node is limited, unless the node held a rank of the last generation.
    func awaitedReport(before record: GroupRecord) -> GroupWait? {
        let holders = state.instance(record.id)?.nodes ?? []
        for node in view.presentContacts where state.stuckShard(on: node) == nil {
            if let report = reports[node] {
                let ended = view.agreed.endings[record.name] ?? .zero
                if holders.contains(node), report.applied < ended { return .staleReport(node) }
            } else {
                let since = max(cluster.reportTimes.since, view.nodes.memberships[node]?.since ?? .zero)
                if holders.contains(node) || now < since + timing.planGrace {
                    return .firstReport(node)
                }
            }
        }
        return nil
    }
}

extension GroupDecision {
    /// An instance that has never served does not answer, even if nobody has asked it.
    func answers(of instance: Instance) -> Answer {
        answers == .unknown && !instance.hasServed ? .no : answers
    }
}
