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

    @Test(arguments: [(899, false), (900, true)])
    func `a change is taken back at its deadline if one path fails`(seconds: Int, isOver: Bool) throws {
        let (world, decode) = try worldOnTrial()
        let next = state(of: world, after: seconds) {
            $0.trialFor = .seconds(seconds)
            $0.instances[decode.id]?.verdict = badPath(of: decode, in: world)
        }
        #expect(next.hasTrial != isOver && next.isRolledBack == isOver)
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

    @Test func `a trial ends although the engine stalls again and again`() throws {
        var (world, decode) = try worldOnTrial()
        for _ in 1...6 {
            world.inject(.stall(decode.nodes[0], for: .seconds(20)))
            world.run(for: .seconds(180))
        }
        #expect(!world.state.hasTrial && world.state.revision == 2, "\(world.story)")
    }

    @Test(
        arguments: [ShardReason.stoppedByOther(.code(0)), .exited(.signal(15)), .exited(.code(0)), .exited(.code(1))],
        [5, 200])
    func `a shutdown is no failure, however long it takes`(reason: ShardReason, seconds: Int) throws {
        let world = try withSpare.world()
        let decode = try #require(world.state.current(of: Role.decode.group(0)))
        let end = RankProblem(RankPlace(.master, on: decode.nodes[0]), .exited, reason)
        let ended = state(of: world) { $0.instances[decode.id]?.verdict = .failed(EndCause(.rankFailed(end)), at: nil) }
        var seen = Observations(members: world.nodes)
        seen.absences[decode.nodes[0]] = Absence(for: .seconds(seconds))
        var reconciler = Reconciler()
        let stamp = Stamp(world.stamp.wall, time: world.stamp.time + .seconds(seconds))
        let later = reconciler.reconcile(ended, seen, at: stamp).next ?? ended
        #expect(later.record(of: decode.name).failures == (reason == .exited(.code(1)) ? 1 : 0))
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
