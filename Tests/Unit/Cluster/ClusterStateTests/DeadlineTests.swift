// Every wait ends, whoever leads and whatever the wall clocks say. In the world, they step at each launch and election.

import Base
import CBOR
import Doctor
import Planning
import Profiles
import Supervision
import Testing

@testable import ClusterState
@testable import Worlds

@Suite struct DeadlineTests {
    private static let node = NodeID("n4")
    private let withSpare = Layout(shape: "1P1D", nodes: 5, memfabric: "1.1.3")
    private let withFallback = Layout(shape: "1P1D", nodes: 4, memfabric: "1.1.3", hasFallback: true)

    @Test(arguments: [
        Fault.lose(node, for: .forever), .storageAway(for: .seconds(900)), .defect(node, .badDie),
        .defect(node, .otherDriver), .defect(node, .hungDriver), .unplug(node, for: .seconds(40)),
    ])
    func `an election neither restarts nor ends a wait`(fault: Fault) throws {
        var calm = try withSpare.world()
        calm.inject(fault)
        var stormy = calm
        stormy.elect(every: .seconds(15), times: 200)
        calm.run(for: .seconds(3600))
        stormy.run(for: .seconds(3600))
        #expect(stormy.client.harm <= calm.client.harm + .seconds(30) && stormy.loads == calm.loads, "\(stormy.story)")
    }

    @Test func `a lost node costs two minutes and one load, however long that load is`() throws {
        var world = try withSpare.world(load: .seconds(2400))
        let loads = world.loads
        world.inject(.lose(Self.node, for: .forever))
        world.run(for: .seconds(135))
        #expect(world.loads == loads + 1, "\(world.story)")
    }

    @Test func `power cuts roll back no change`() throws {
        var world = try withSpare.world()
        world.client.acceptsInterruption = true
        world.give(try #require(Change.weights.order(in: world, Strategy())))
        for _ in 1...3 {
            world.run(for: .seconds(400))
            world.inject(.powerCut)
        }
        world.run(for: .seconds(400))
        #expect(world.state.revision == 2 && world.state.groups.allSatisfy { $0.failures == 0 }, "\(world.story)")
    }

    @Test func `a trial ends although an agent is away`() throws {
        var (world, decode) = try worldOnTrial()
        world.inject(.stopAgent(decode.nodes[1], for: .forever))
        world.run(for: .seconds(900))
        #expect(!world.state.hasTrial && world.state.revision == 2, "\(world.story)")
    }

    /// A change of decode has just begun to serve.
    private func worldOnTrial() throws -> (World, decode: Instance) {
        var world = try withSpare.world()
        world.client.acceptsInterruption = true
        world.give(try #require(Change.lastRole.order(in: world, Strategy())))
        world.run(for: .seconds(540))
        try #require(world.state.hasTrial && world.client.isServed)
        return (world, try #require(world.state.current(of: Role.decode.group(0))))
    }

    /// The state after the decision that follows from a changed observation, `seconds` from now.
    private func state(of world: World, after seconds: Int = 0, _ change: (inout Observations) -> Void)
        -> ReplicatedState
    {
        var leader = world.leader
        var seen = leader.observe(world)
        change(&seen)
        var reconciler = Reconciler()
        let stamp = Stamp(world.stamp.wall, time: world.stamp.time + .seconds(seconds))
        return reconciler.reconcile(world.state, seen, at: stamp).next ?? world.state
    }

    @Test(arguments: [(599, false), (600, true)])
    func `a new leader continues the wait for the ranks of a lost launch`(seconds: Int, isOver: Bool) throws {
        let world = try withSpare.world()
        let decode = try #require(world.state.current(of: Role.decode.group(0)))
        var orphan = Orphan(InstanceID(decode.name, Generation(7)), of: nil)
        orphan.holders[.master] = decode.nodes[0]
        var (leader, reconciler) = (world.leader, Reconciler())
        var seen = leader.observe(world)
        seen.leadsFor = .zero
        seen.orphans = [orphan]
        seen.unreported = [decode.nodes[1]]
        seen.absences[decode.nodes[1]] = Absence(for: .seconds(seconds), hostAnswers: true)
        let reason = reconciler.reconcile(world.state, seen, at: world.stamp).waits[decode.name]?.reason
        let wait = GroupWait.lostLaunch(decode.name, orphan.id.generation, .holders([decode.nodes[1]]))
        #expect((reason != .waits(wait)) == isOver)
    }

    @Test(arguments: [(599, false), (600, true)])
    func `a new leader continues the wait for the engines of a lost cluster`(seconds: Int, isOver: Bool) throws {
        let world = try withSpare.world()
        var (state, seen, reconciler) = (ReplicatedState(), Observations(members: world.nodes), Reconciler())
        state.seed(try #require(world.state.deployment), from: Self.node, world.stamp)
        seen.leadsFor = .zero
        seen.hasUnplannedEngines = true
        seen.absences[Self.node] = Absence(for: .zero, hostAnswers: true)
        seen.unplannedFor = .seconds(seconds)
        let decision = reconciler.reconcile(state, seen, at: world.stamp)
        #expect((decision.next?.plan != nil) == isOver)
        #expect(isOver || decision.dueIn == .seconds(1))
    }

    /// A group that passes with another partner gets no bad time.
    private func badPath(of instance: Instance, in world: World) -> HealthVerdict {
        var finding = CanaryFinding(route: [instance.name], .timeout, .otherServes, since: world.stamp.wall)
        finding.isPartial = true
        return .failing(finding)
    }

    @Test(arguments: [(Health.healthy, 0), (.busy, 20)])
    func `a finding is timed until the group shows an answer`(between: Health, seconds: Int) throws {
        let (world, decode) = try worldOnTrial()
        var (leader, stopwatch) = (world.leader, Stopwatch())
        var seen = leader.observe(world)
        let (other, bad) = (HealthVerdict.serving(steadyFor: nil, tests: between), badPath(of: decode, in: world))
        for (round, verdict) in [other, bad, other, bad].enumerated() {
            seen.instances[decode.id]?.verdict = verdict
            seen.timeFindings(&stopwatch, at: world.instant + .seconds(round * 10))
            stopwatch.endRound()
        }
        #expect(seen[decode].failingFor == .seconds(seconds))
    }

    @Test(arguments: [(60, false), (900, true)])
    func `a trial ends although one path fails`(seconds: Int, isOver: Bool) throws {
        let (world, decode) = try worldOnTrial()
        let next = state(of: world, after: 900) {
            $0.trialFor = .seconds(900)
            $0.instances[decode.id]?.failingFor = .seconds(seconds)
            $0.instances[decode.id]?.verdict = badPath(of: decode, in: world)
        }
        #expect(next.hasTrial != isOver)
    }

    @Test(arguments: [(60, false), (900, true)])
    func `a successor ends if one path keeps it from the routers`(seconds: Int, isOver: Bool) throws {
        var world = try Layout(shape: "1P1D", nodes: 6, memfabric: "1.1.3").world()
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        var found: World?
        world.run(for: .seconds(600)) { step in
            if step.state.current(of: Role.decode.group(0))?.stage == .testing { found = found ?? step }
        }
        let loaded = try #require(found)
        let new = try #require(loaded.state.current(of: Role.decode.group(0)))
        let next = state(of: loaded, after: 900) {
            $0.instances[new.id]?.verdict = badPath(of: new, in: loaded)
            $0.instances[new.id]?.failingFor = .seconds(seconds)
        }
        #expect((next.current(of: new.name) == nil) == isOver)
    }

    @Test func `a blocked prefill successor ends no change while its peer only lacks a verdict`() throws {
        var world = try Layout(shape: "1P1D", nodes: 8, groups: [.prefill: 2]).world()
        world.inject(.kill(try #require(world.state.current(of: Role.decode.group(0))).nodes[0]))
        world.run(for: .seconds(1800))
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        world.run(for: .seconds(30))
        let old = try #require(world.state.retired.first { $0.role == .prefill && $0.takesTraffic }, "\(world.story)")
        let nodes = try #require(world.state.plan).nodes(of: old.name)
        var found = Gate.Examination(obstacles: [GateFinding(.blocks, .weights, node: nodes[0], evidence: "none")])
        for node in nodes { found.blockedFor[node] = .forever }
        let next = state(of: world) {
            $0.groups[old.name]?.gate = .examined(found)
            for worker in world.state.workers { $0.instances[worker.id]?.verdict = .unknown }
        }
        #expect(next.revision == 2)
    }

    @Test func `a trial ends although the engine stalls again and again`() throws {
        var (world, decode) = try worldOnTrial()
        for _ in 1...6 {
            world.inject(.stall(decode.nodes[0], for: .seconds(20)))
            world.run(for: .seconds(180))
        }
        #expect(!world.state.hasTrial && world.state.revision == 2, "\(world.story)")
    }

    @Test(arguments: [
        (Role.decode, 3, 0), (.prefill, 3, 0), (.decode, 3600, 1),
    ])
    func `a crash says nothing about a change if a node has just gone`(role: Role, seconds: Int, counts: Int) throws {
        let (world, decode) = try worldOnTrial()
        let gone = try #require(world.state.current(of: role.group(0))).nodes[1]
        let crash = RankProblem(RankPlace(.master, on: decode.nodes[0]), .exited, .exited(.code(1)))
        let ended = state(of: world) {
            $0.instances[decode.id]?.verdict = .failed(EndCause(.rankFailed(crash)), at: nil)
        }
        var seen = Observations(members: world.nodes)
        seen.absences[gone] = Absence(for: .seconds(seconds), hostAnswers: role == .decode)
        var reconciler = Reconciler()
        let next = reconciler.reconcile(ended, seen, at: world.stamp).next ?? ended
        let ends = next.record(of: decode.name).ends
        #expect(ends.failures == 1 && ends.trialFailures == counts)
    }

    @Test(
        arguments: [ShardReason.stoppedByOther(.code(0)), .exited(.signal(15)), .exited(.code(0)), .exited(.code(1))],
        [5, 200])
    func `a shutdown is no failure, however long it takes`(reason: ShardReason, seconds: Int) throws {
        let (world, decode) = try worldOnTrial()
        let end = RankProblem(RankPlace(.master, on: decode.nodes[0]), .exited, reason)
        let ended = state(of: world) { $0.instances[decode.id]?.verdict = .failed(EndCause(.rankFailed(end)), at: nil) }
        var seen = Observations(members: world.nodes)
        seen.absences[decode.nodes[0]] = Absence(for: .seconds(seconds))
        var reconciler = Reconciler()
        let stamp = Stamp(world.stamp.wall, time: world.stamp.time + .seconds(seconds))
        let later = reconciler.reconcile(ended, seen, at: stamp).next ?? ended
        #expect(later.record(of: decode.name).failures == (reason == .exited(.code(1)) ? 1 : 0))
    }

    @Test(arguments: [nil, 5, 60] as [Int?])
    func `exits by SIGTERM roll back a change unless their node reboots`(secondsUntilReboot: Int?) throws {
        var (world, decode) = try worldOnTrial()
        for _ in 1...3 {
            let current = try #require(world.state.current(of: decode.name))
            world.engines[current.id]?.exit = .signal(15)
            world.inject(.kill(current.nodes[0]))
            if let secondsUntilReboot {
                world.later(.seconds(secondsUntilReboot)) { $0.inject(.lose(current.nodes[0], for: .seconds(60))) }
            }
            world.run(for: .seconds(600))
        }
        #expect(world.state.revision == (secondsUntilReboot == nil ? 3 : 2), "\(world.story)")
    }

    /// On five nodes, the old decode group has ended. On six, it still serves.
    @Test(arguments: [5, 6], [true, false])
    func `a failed start rolls a change back, unless another of its nodes proves to be lost`(nodes: Int, isLost: Bool)
        throws
    {
        var world = try Layout(shape: "1P1D", nodes: nodes).world()
        world.client.acceptsInterruption = true
        world.give(try #require(Change.lastRole.order(in: world, Strategy())))
        world.run(for: .seconds(200))
        let decode = try #require(world.state.current(of: Role.decode.group(0)))
        try #require(decode.revision == 2 && !decode.hasLoaded)
        world.inject(.kill(decode.nodes[0]))
        if isLost { world.later(.seconds(1)) { $0.inject(.lose(decode.nodes[1], for: .seconds(60))) } }
        world.run(for: .seconds(15))
        #expect(world.state.revision == (isLost ? 2 : 3), "\(world.story)")
    }

    @Test func `a change that keeps ending an agent with its engine is rolled back`() throws {
        var (world, decode) = try worldOnTrial()
        for _ in 1...400 where world.state.hasTrial {
            if let current = world.state.current(of: decode.name), current.hasPassed {
                let partner = try #require(world.state.current(of: Role.prefill.group(0)))
                world.inject(.stopAgent(partner.nodes[1], for: .seconds(5)))
                world.inject(.kill(current.nodes[0]))
            }
            world.run(for: .seconds(30))
        }
        #expect(world.state.revision == 3, "\(world.story)")
    }

    @Test func `a shutdown of a node with an engine and a router is one loss`() throws {
        let world = try withSpare.world()
        var state = world.state
        let router = try #require(state.current.first { $0.role == .router && state.runsEngine(on: $0.nodes[0]) })
        let node = router.nodes[0]
        for instance in state.current {
            guard let rank = instance.rank(on: node) else { continue }
            let end = RankProblem(RankPlace(rank, on: node), .exited, .exited(.signal(15)))
            state.end(instance.id, EndCause(.rankFailed(end)), world.stamp)
        }
        state.notePresence(lost: [node], world.stamp)
        #expect(state.losses(of: node) == 1)
    }

    @Test func `weights that are mounted late after a power cut roll back no change`() throws {
        var (world, decode) = try worldOnTrial()
        world.inject(.powerCut)
        var idle = world
        world.run(for: .seconds(300)) { step in
            if step.state.running.allSatisfy({ !$0.role.isEngine }) { idle = step }
        }
        try #require(idle.state.current(of: decode.name) == nil)
        let missing = GateFinding(.blocks, .weights, node: decode.nodes[0], evidence: "no weights")
        let next = state(of: idle) { $0.groups[decode.name]?.gate = .examined(Gate.Examination(obstacles: [missing])) }
        #expect(next.revision == 2)
    }

    @Test(arguments: [true, false]) func `an ejection ends with the first test after its deadline`(passes: Bool) throws
    {
        let world = try Layout(shape: "4P1D", nodes: 6).world()
        var state = world.state
        let id = state.record(of: Role.prefill.group(2)).id
        let finding = CanaryFinding(route: [id.group], .timeout, .alone, since: world.stamp.wall)
        state.eject(id, finding, world.stamp)
        var leader = world.leader
        var seen = leader.observe(world)
        seen.instances[id]?.verdict =
            passes ? .serving(steadyFor: .zero, tests: .healthy) : .failing(finding)
        seen.instances[id]?.badTime.add(.seconds(50), limit: .seconds(60))
        func instance(afterSeconds seconds: Int) -> Instance? {
            var reconciler = Reconciler()
            let stamp = Stamp(world.stamp.wall, time: world.stamp.time + .seconds(seconds))
            return (reconciler.reconcile(state, seen, at: stamp).next ?? state).instance(id)
        }
        #expect(instance(afterSeconds: 600)?.isEjected == true)
        #expect(instance(afterSeconds: 700)?.isEjected == false && instance(afterSeconds: 700)?.isRunning == passes)
    }

    @Test func `the fallback stays after three failed returns, until the nodes change`() throws {
        var world = try withFallback.world()
        var returns: Int { world.state.revisions.count { if case .retry = $0.author { true } else { false } } }
        world.inject(.defect(Self.node, .crashes(after: .seconds(40))))
        world.run(for: .seconds(7 * 86_400))
        #expect(returns == 3 && world.state.fallback.stays && world.client.isServed, "\(world.story)")
        #expect(world.state.launchThatKeepsFallback?.group == Role.decode.group(0))
        world.inject(.stopAgent(Self.node, for: .seconds(120)))
        world.run(for: .seconds(600))
        #expect(world.state.fallback.stays)
        world.mend(Self.node)
        world.inject(.lose(Self.node, for: .seconds(200)))
        world.run(for: .seconds(5 * 3600))
        #expect(!world.state.isFallback && world.client.isServed, "\(world.story)")
    }

    @Test func `a fallback gets a short drain only while it keeps new requests waiting`() throws {
        var world = try withFallback.world()
        world.inject(.lose(Self.node, for: .seconds(1000)))
        var blocks: Set<[Bool]> = []
        world.run(for: .seconds(3 * 3600)) { step in
            for old in step.state.instances where old.role == .mixed && old.mayHaveProcesses {
                blocks.insert([old.isRetired, step.state.isFallbackThatBlocksService(old)])
            }
        }
        #expect(blocks == [[false, false], [true, true]])
    }

    @Test func `the list of ends counts more failures than it keeps`() {
        var ends = EndHistory()
        for number in 1...100 { ends.add(End(number % 2 == 0 ? .failure : .boot, revision: 1, at: Fixture.stamp.time)) }
        #expect(ends.failures == 50 && ends.all.count == EndHistory.limit)
    }
}
