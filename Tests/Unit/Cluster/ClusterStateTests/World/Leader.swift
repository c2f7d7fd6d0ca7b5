// What a leader would see of the world, with the delays of the real probes.

import Base
import ClusterState
import Diagnosis
import Doctor
import Planning
import Profiles
import Supervision

struct Leader {
    /// How long the end of a process or of a node goes unnoticed, and how long a test request takes.
    static let noticeTime = Duration.seconds(2)
    static let testTime = Duration.seconds(10)

    private let since: Duration
    /// Since when each fact has held, by its name.
    private var facts: [String: Duration] = [:]
    private var former: [String: Duration] = [:]
    /// Whether the launch gate repeats an examination.
    private(set) var isExamining = false
    /// Whether the result of test requests may change soon.
    private(set) var isTesting = false

    /// A new leader remembers nothing.
    init(since: Duration = .zero) { self.since = since }

    mutating func observe(_ world: World) -> Observations {
        (former, facts, isExamining, isTesting) = (facts, [:], false, false)
        var seen = Observations(members: world.nodes)
        seen.leadsFor = world.now - since
        seen.hasSurvivor = world.engines.contains {
            $0.value.role.isEngine && $0.value.loadedAt < since && world.answers($0.key)
        }
        for (node, down) in world.downSince where world.now >= down + Self.noticeTime {
            seen.absences[node] = Absence(for: world.now - down - Self.noticeTime)
        }
        for instance in world.state.instances {
            var facts = facts(of: instance, world, seen)
            if instance.role.isEngine, instance.hasServed, instance.stage != .withdrawn,
                facts.answers == .yes
            {
                facts.health = health(of: instance, world)
            }
            if let finding = facts.health.finding {
                (facts.answers, facts.healthyFor) = (finding.isSlow ? .yes : .no, nil)
            }
            if case .sound = facts.health {
                seen.rightAnswers[instance.revision] = TestQuestion.all.map(\.knownAnswer)
            }
            seen.instances[instance.id] = facts
        }
        for name in (world.state.groups.map(\.name) + (world.state.plan?.names ?? [])).uniqued {
            seen.groups[name] = facts(of: name, world)
        }
        return seen
    }

    private mutating func age(of fact: String, _ world: World) -> Duration {
        facts[fact] = former[fact] ?? world.now
        return world.now - (former[fact] ?? world.now)
    }

    // MARK: - Instances

    private func facts(of instance: Instance, _ world: World, _ seen: Observations) -> InstanceFacts
    {
        var facts = InstanceFacts()
        facts.isGone = world.engines[instance.id] == nil
        guard instance.isRunning, let engine = world.engines[instance.id] else { return facts }
        if instance.role == .router {
            let urls = engine.workers.compactMap {
                world.engines[$0].map { PlannedWorker($0.assignment).url }
            }
            facts.workers = .listed(urls: urls)
        }
        if let death = engine.death, world.now >= death.time + Self.noticeTime {
            facts.failure = cause(of: instance, diedOn: death.node, seen).map { ($0, nil) }
        } else if engine.loadedAt <= world.now, engine.loadedAt < engine.death?.time ?? .forever {
            (facts.answers, facts.healthyFor) = (.yes, world.now - max(engine.loadedAt, since))
        }
        return facts
    }

    /// Nil while the leader waits for an absent node.
    private func cause(of instance: Instance, diedOn node: NodeID?, _ seen: Observations)
        -> EndCause?
    {
        let place = node.flatMap { node in instance.rank(on: node).map { RankPlace($0, on: node) } }
        if let place, let absence = seen.absences[place.node] {
            return absence.duration >= Timing().stableView ? EndCause(.nodeLost(place)) : nil
        }
        let time = TimeSpan(earliest: 0, latest: 0)
        let findings = instance.nodes.enumerated().filter { node == nil || $1 == node }.map {
            RankFinding(
                rank: NodeRank($0), node: $1,
                finding: LogFinding(kind: "exception", line: "an error", time: time), time: time)
        }
        let problem = RankProblem(
            place ?? RankPlace(.master, on: instance.nodes[0]), .exited, .exited(.code(1)))
        return EndCause(
            .rankFailed(problem), diagnosis: Diagnoser.diagnose(findings, nodes: instance.nodes))
    }

    /// The verdict of the canary, with its delays. CanaryTests shows that it blames the group with the fault.
    private mutating func health(of instance: Instance, _ world: World) -> Health {
        let others = world.state.running.filter {
            $0.role.isEngine && $0.id != instance.id && $0.stage != .withdrawn && $0.hasServed
                && world.answers($0.id)
        }
        let partners = others.filter {
            $0.role != instance.role && $0.role != .mixed && world.state.canPair(instance, $0)
        }
        guard instance.role == .mixed || !partners.isEmpty else { return .unknown }
        let sound = partners.filter { world.works($0.id) }
        let passes =
            instance.role == .mixed
            ? world.works(instance.id)
            : partners.contains {
                instance.role == .prefill
                    ? world.transfers(from: instance.id, to: $0.id)
                    : world.transfers(from: $0.id, to: instance.id)
            }
        let isSlow =
            world.has(.slow, instance.id)
            && others.contains { $0.role == instance.role && !world.has(.slow, $0.id) }
        let isNewer = sound.contains {
            $0.servesSince ?? world.stamp.time <= instance.servesSince ?? world.stamp.time
        }
        guard passes || !world.works(instance.id) || isNewer else { return .busy }
        let time = age(of: "test \(instance.id) \(passes) \(isSlow)", world)
        isTesting =
            isTesting || time < Self.testTime || instance.isEjected || !passes
            || isSlow && !instance.takesTraffic
        if passes, !isSlow {
            return time < Self.testTime ? .busy : .sound(for: time - Self.testTime)
        }
        isTesting = isTesting || time < Self.testTime * 2
        guard time >= Self.testTime * 2 else { return .busy }
        guard world.state.isTestable(instance) || instance.isPending || passes else {
            return .unknown
        }
        let finding = CanaryFinding(
            route: [instance.name] + partners.prefix(1).map(\.name),
            passes ? .slow(factor: 5) : .error(instance.name, "HTTP 500"),
            world.works(instance.id) ? .reportsError : .otherServes,
            since: world.stamp.time + (.zero - time))
        return .failing(finding, for: time - Self.testTime)
    }

    // MARK: - Launches

    private mutating func facts(of name: GroupName, _ world: World) -> GroupFacts {
        let (state, record) = (world.state, world.state.record(of: name))
        var facts = GroupFacts()
        for id in world.engines.keys.sorted() where id.group == name {
            guard !(state.instance(id).map { $0.isRunning || $0.isRetired } ?? false),
                let engine = world.engines[id]
            else { continue }
            let shard = ShardID(group: name, generation: id.generation, rank: .master)
            facts.leftovers.append(Leftover(shard, on: engine.assignment.nodes[0]))
        }
        let planned = state.plan?.group(name)
        if !record.hasCurrent, facts.leftovers.isEmpty,
            !(planned.map(state.occupants) ?? []).contains(where: { $0.name == name })
        {
            facts.goneFor = age(of: "gone \(name) \(record.generation)", world)
        }
        guard let planned, planned.role.isEngine else { return facts }
        let isExamined =
            !record.hasCurrent || !state.newcomers(to: planned).isEmpty
            || state.isSuccessor(planned)
        facts.gate = isExamined ? .examined(examine(planned, world)) : .pending
        return facts
    }

    private mutating func examine(_ group: Assignment, _ world: World) -> Gate.Examination {
        var found = Gate.Examination()
        found.transfer = Version(world.memfabric).map(TransferRule.init)
        for node in group.nodes where world.defects[node] == .badDie {
            found.obstacles.append(
                GateFinding(.blocks, .dies, node: node, evidence: "a die is bad"))
            found.blamedFor[node] = age(
                of: "blamed \(world.state.revision) \(group.name) \(node)", world)
        }
        for node in group.nodes where world.state.deployment?.modelPath == World.missingPath {
            found.obstacles.append(
                GateFinding(.blocks, .weights, node: node, evidence: "no weights"))
            if group.nodes == [node] {
                found.blamedFor[node] = age(
                    of: "blamed \(world.state.revision) \(group.name) \(node)", world)
            }
        }
        if Set(group.nodes.map { world.defects[$0] == .otherDriver }).count > 1 {
            found.obstacles.append(
                GateFinding(.blocks, .versions, node: nil, evidence: "the drivers differ"))
        }
        for node in group.nodes where !found.obstacles.isEmpty {
            found.blockedFor[node] = age(
                of: "blocked \(world.state.revision) \(group.name) \(node)", world)
            isExamining = true
        }
        return found
    }
}
