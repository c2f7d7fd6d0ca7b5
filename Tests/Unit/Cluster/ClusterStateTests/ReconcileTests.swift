// Tests `reconcile` by what a client gets. World/ has the cluster and its judge.
//
// GLM_TEST_CASE=TEXT runs only the cases whose name contains the text. A failure prints its name.

import Base
import ClusterState
@testable import Worlds
import Glibc
import Planning
import Profiles
import Supervision
import Testing

let chosenCase = getenv("GLM_TEST_CASE").map { String(cString: $0) }
private let careful = Strategy(mayInterrupt: false)
/// Its decode groups have as many ranks as a prefill group can meet.
private let twoDecodes = Layout(shape: "1P1D", nodes: 8, groups: [.decode: 2, .router: 2])

/// `Tests/run world` sets `1/2` and `2/2` for two processes that run all cases.
private let part = getenv("GLM_TEST_PART").map { String(cString: $0).split(separator: "/").compactMap { UInt64($0) } }

/// Every other run takes the same share of the cases, so a failure belongs to its commit.
private func isChosen(_ name: String, oneIn share: UInt64) -> Bool {
    if let chosenCase { return name.contains(chosenCase) }
    let number = name.utf8.fnv1a >> 8
    guard let part else { return number % share == 0 }
    return number % part[1] + 1 == part[0]
}

@Suite struct ReconcileTests {
    /// - Returns: whether the client is content.
    @discardableResult
    private func check(_ world: World, _ name: String = "", sourceLocation: SourceLocation = #_sourceLocation) -> Bool {
        guard let complaint = world.client.complaint else { return true }
        let replay =
            name.isEmpty
            ? ""
            : "\nrepeat it: GLM_TEST_CASE='\(name)' Tests/run only ClusterStateTests.ReconcileTests"
        Issue.record(
            "\(complaint)\(replay)\n\(world.story(lines: chosenCase == nil ? 70 : .max))",
            sourceLocation: sourceLocation)
        return false
    }

    private func serving(
        _ shape: String, nodes: Int, memfabric: String = "1.1.3", hasFallback: Bool = false
    ) throws -> World {
        try Layout(shape: shape, nodes: nodes, memfabric: memfabric, hasFallback: hasFallback).world()
    }

    @Test func `the address keeps a router if its agent is away at any step of a restart`() throws {
        var deployment = try #require(try serving("1P1D", nodes: 4).client.wanted)
        deployment.endpoint = ServiceEndpoint(scalar: "10.0.0.100:6688")
        deployment.profile = deployment.profile.behind(deployment.endpoint, keyFile: nil, nodes: 4)
        var (world, steps) = (World(deployment, nodes: 4, memfabric: "1.5.0", load: .seconds(60)), [World]())
        let holder = NodeID("n1")
        world.addressHolder = holder
        world.run(for: .seconds(600))
        world.give(.restart(GroupName("router"), careful))
        world.run(for: .seconds(60)) { steps.append($0) }
        for var world in steps {
            world.inject(.stopAgent(holder, for: .seconds(10)))
            let noticed = world.now - .seconds(3)
            world.absences[holder] = World.Absence(kind: .agentDown, time: noticed..<noticed + .seconds(13))
            world.addressHolder = nil
            world.later(.seconds(10)) { $0.addressHolder = holder }
            world.run(for: .seconds(60)) { now in
                let serves = now.state.instances.contains { $0.role == .router && $0.has(holder) && $0.takesTraffic }
                #expect(serves, "\(now.story(lines: 20))")
            }
        }
    }

    // MARK: - Every fault at every step

    @Test(arguments: Layout.all, Change.allCases)
    func `the client is served again after every fault at every step of an order`(
        layout: Layout, change: Change
    ) throws {
        let start = try layout.world()
        for strategy in change == .nothing ? [careful] : [careful, Strategy()] {
            var (world, steps) = (start, [World]())
            if let order = change.order(in: world, strategy) {
                // An operator accepts an interruption only where the preview shows one. A fault may then make it
                // necessary.
                let seen = SchedulerInput(world.state, Observations(members: world.nodes), at: world.stamp)
                guard !strategy.mayInterrupt || Preview(of: [order], in: seen).interrupts else {
                    continue
                }
                world.client.acceptsInterruption = strategy.mayInterrupt
                world.give(order)
            }
            steps.append(world)
            world.run(for: .seconds(7200)) { step in
                // A fault cannot come between two commits of one instant.
                if steps.count > 1, steps.last?.now == step.now { steps.removeLast() }
                steps.append(step)
            }
            guard check(world) else { return }
            for (index, step) in steps.enumerated() {
                for number in Fault.all(on: step.nodes[0].node).indices {
                    let name = "\(layout): \(change) \(strategy.mayInterrupt) step \(index) fault \(number)."
                    // The faults of one step hit different nodes.
                    let node = step.nodes[Int(name.utf8.fnv1a >> 32) % step.nodes.count].node
                    guard isChosen(name, oneIn: 251) else { continue }
                    var faulty = step
                    if (name.utf8.fnv1a >> 48) % 4 == 0 { faulty.elect(every: .seconds(50), times: 12) }
                    faulty.endure(Fault.all(on: node)[number])
                    check(faulty, name)
                }
            }
        }
    }

    /// The preview and the leader call the same function, so they agree as long as nothing fails.
    @Test(arguments: Layout.all + [twoDecodes], Change.allCases.filter(\.canServe))
    func `an order costs the loads that its preview shows`(layout: Layout, change: Change) throws {
        var world = try layout.world()
        guard let order = change.order(in: world, Strategy()) else { return }
        let preview = Preview(
            of: [order], in: SchedulerInput(world.state, Observations(members: world.nodes), at: world.stamp))
        let loads = world.loads
        world.client.acceptsInterruption = preview.interrupts
        world.give(order)
        world.run(for: .seconds(7200))
        check(world)
        let hasNodes = world.client.healthyNodes(in: world) >= world.client.wanted?.profile.leastNodes ?? 0
        #expect(world.loads - loads == preview.loads, "\(world.story)")
        for engine in world.engines.values where engine.role.isEngine && hasNodes {
            #expect(world.client.wanted?.runsTheSame(engine.assignment) ?? false, "\(world.story)")
            #expect(world.client.drained.isDisjoint(with: engine.assignment.nodes), "\(world.story)")
        }
    }

    @Test(arguments: [Change.firstRole, .restartFirst])
    func `orders pause one group at a time`(change: Change) throws {
        var world = try serving("4P1D", nodes: 6)
        world.give(try #require(change.order(in: world, careful)))
        if change == .restartFirst { world.give(.restart(Role.prefill.group(1), careful)) }
        var least = 4
        world.run(for: .seconds(7200)) {
            least = min(least, $0.client.servingGroups(of: .prefill, in: $0))
        }
        check(world)
        #expect(least == 3 && world.client.servingGroups(of: .prefill, in: world) == 4, "\(world.story)")
    }

    @Test func `a larger decode group does not load beside its predecessor if prefill cannot meet both`() throws {
        var world = try serving("1P1D", nodes: 8, memfabric: "1.3.0")
        var new = try #require(world.state.deployment)
        new.profile.roles[1].nodes = 4
        world.client.acceptsInterruption = true
        world.give(.apply(new, Strategy()))
        world.run(for: .seconds(7200))
        check(world)
        let nodes = world.state.current(of: Role.decode.group(0))?.nodes.count
        #expect(world.client.isServed && nodes == 4, "\(world.story)")
    }

    /// A change from 16 to 32 decode ranks begins, after prefill has met `restarts` + 1 of the small groups.
    private func enlargingDecode(restarts: Int) throws -> World {
        var world = try serving("1P1D", nodes: 5, memfabric: "1.3.0")
        var new = try #require(world.state.deployment)
        new.profile.roles[1].nodes = 1
        world.client.acceptsInterruption = true
        let setup: [Order] = [.apply(new, Strategy()), .restart(Role.prefill.group(0), Strategy())]
        for order in setup + repeatElement(.restart(Role.decode.group(0), careful), count: restarts) {
            world.give(order)
            world.run(for: .seconds(3600))
        }
        try #require(world.state.current(of: Role.prefill.group(0))?.pairing.decodeRanks == 16 * (restarts + 1))
        new.profile.roles[1].nodes = 2
        world.client.acceptsInterruption = false
        world.give(.apply(new, careful))
        return world
    }

    @Test func `a larger decode group does not end the only prefill group without consent`() throws {
        var world = try enlargingDecode(restarts: 2)
        var states: [ReplicatedState] = []
        world.run(for: .seconds(7200)) { states.append($0.state) }
        check(world)
        // Until the new plan, prefill is outdated by its revision alone.
        let planned = try #require(states.first { $0.current(of: Role.prefill.group(0))?.revision == $0.revision })
        let holdings = SchedulerInput(planned, Observations(members: world.nodes), at: planned.lastStamp).holdings
        #expect(holdings[Role.prefill.group(0)]?.activity == .outdated)
    }

    // MARK: - Months

    @Test(arguments: 1...140 as ClosedRange<UInt64>)
    func `a month with faults that stay with a node needs no operator`(seed: UInt64) throws {
        let name = "month \(seed)."
        let hasShownFault = [25, 27, 116].contains(seed)
        guard chosenCase == nil && part == nil ? hasShownFault : isChosen(name, oneIn: 1) else { return }
        var chance = SeededGenerator(seed: seed)
        let layout = Layout.all[Int(seed) % Layout.all.count]
        var world = try layout.world(load: chance.duration(in: .seconds(360)...(.seconds(2400))))
        while world.now < .seconds(30 * 86_400), world.client.complaint == nil {
            world.hasRequests = chance.chance(0.7)
            let node = chance.pick(world.nodes).node
            if chance.chance(0.25) {
                let isAccepted = chance.chance(0.5)
                if let order = chance.pick(Change.allCases).order(in: world, isAccepted ? Strategy() : careful) {
                    if isAccepted { world.client.acceptsInterruption = true }
                    world.give(order)
                }
                for node in world.client.drained.sorted() {
                    world.later(.seconds(4 * 3600)) { $0.give(.uncordon(node)) }
                }
            } else if world.defects.count < 2 {
                world.inject(chance.pick(Fault.all(on: node)))
                world.later(chance.duration(in: .seconds(600)...(.seconds(3 * 86_400)))) {
                    $0.mend(node)
                }
            }
            world.run(for: chance.duration(in: .seconds(10)...(.seconds(chance.chance(0.5) ? 3600 : 2 * 86_400))))
        }
        // The last defect is mended within three days.
        world.run(for: .seconds(3 * 86_400) + Allowed(world).convergence)
        check(world, name)
    }

    // MARK: - Single faults

    @Test(arguments: [60, 6 * 3600])
    func `decode starts again when its storage is back`(seconds: Int) throws {
        var world = try serving("1P1D", nodes: 4)
        let prefill = world.state.current(of: Role.prefill.group(0))
        world.inject(.storageAway(for: .seconds(seconds)))
        world.run(for: .seconds(seconds + 1200))
        #expect(
            world.client.isServed && world.state.current(of: Role.prefill.group(0))?.id == prefill?.id,
            "\(world.story)")
    }

    @Test(arguments: [("2M", 4, Role.mixed), ("2P2D", 6, .decode)])
    func `two groups that have each lost a node become one whole group`(shape: String, nodes: Int, role: Role) throws {
        var world = try serving(shape, nodes: nodes)
        let loads = world.loads
        for group in world.state.current where group.role == role {
            world.inject(.lose(group.nodes[0], for: .forever))
            world.run(for: .seconds(600))
        }
        check(world)
        #expect(world.client.isServed && world.loads == loads + 1, "\(world.story)")
    }

    @Test func `the only prefill group does not end for a second decode group without consent`() throws {
        // The nodes of one decode group are too few for a successor of this prefill group.
        var deployment = try #require(try twoDecodes.world().state.deployment)
        deployment.profile.roles[0].nodes = 4
        var world = World(deployment, nodes: 8, memfabric: "1.3.0", load: .seconds(360))
        world.run(for: .seconds(1000))
        let prefill = Role.prefill.group(0)
        world.inject(.kill(try #require(world.state.current(of: Role.decode.group(1))).nodes[0]))
        world.run(for: .seconds(3600))
        #expect(world.held.contains(.interruption) && world.state.current(of: prefill)?.generation.value == 1)
        world.client.acceptsInterruption = true
        world.give(.restart(prefill, Strategy()))
        world.run(for: .seconds(3600))
        check(world)
        #expect(world.client.servingGroups(of: .decode, in: world) == 2, "\(world.story)")
    }

    @Test func `a minute without storage begins no fallback`() throws {
        var world = try serving("1P1D", nodes: 4, hasFallback: true)
        world.inject(.storageAway(for: .seconds(60)))
        world.run(for: .seconds(1200))
        #expect(world.client.isServed && !world.state.isFallback, "\(world.story)")
    }

    @Test func `a group leaves a node that crashes it, after one restart there`() throws {
        var world = try serving("1P1D", nodes: 5)
        let (loads, node) = (world.loads, NodeID("n4"))
        world.inject(.defect(node, .crashes(after: .seconds(40))))
        world.run(for: .seconds(3600))
        #expect(world.client.isServed && world.loads == loads + 2, "\(world.story)")
        #expect(world.state.taints.map(\.node) == [node] && world.state.taints.map(\.effect) == [.preferNoSchedule])
        world.run(for: Limits.failureMemory)
        #expect(world.state.taints(of: node, at: world.stamp.time).isEmpty && world.loads == loads + 2)
    }

    @Test func `a prefill node that cannot reach decode ends no other group`() throws {
        var world = try serving("4P1D", nodes: 6)
        let others = world.state.current.filter { !$0.has(NodeID("n3")) }.map(\.id)
        world.inject(.defect(NodeID("n3"), .cutOff))
        world.run(for: .seconds(86_400))
        check(world)
        #expect(others.allSatisfy(world.answers), "\(world.story)")
    }

    @Test func `the haste of one order does not spread to another`() throws {
        var world = try serving("4P1D", nodes: 8)
        world.give(try #require(Change.firstRole.order(in: world, Strategy())))
        world.run(for: .seconds(60))
        let spare = try #require(world.state.plan?.spares.last)
        world.give(.cordon(spare, .drain, .atOnce))
        world.run(for: .seconds(7200))
        check(world)
        #expect(world.state.provenRevision == 2, "\(world.story)")
    }

    // MARK: - Engines that run and serve badly

    @Test
    func `a group that hangs leaves the routers, restarts alone, and passes before it returns`() throws {
        var world = try serving("4P1D", nodes: 6)
        let (loads, name) = (world.loads, Role.prefill.group(2))
        world.inject(.hang(try #require(world.state.current(of: name)).nodes[0]))
        world.run(for: .seconds(30))
        #expect(world.client.servingGroups(of: .prefill, in: world) == 3 && world.loads == loads)
        world.run(for: .seconds(3600))
        let kinds = world.state.events.filter { $0.group == name }.suffix(6).map(\.kind)
        #expect(kinds == [.ejected, .ended, .launched, .ready, .admitted, .settled], "\(world.story)")
        #expect(world.loads == loads + 1)
    }

    @Test func `a group that recovers returns without a load`() throws {
        var world = try serving("4P1D", nodes: 6)
        let (loads, old) = (world.loads, try #require(world.state.current(of: Role.prefill.group(2))))
        world.inject(.hang(old.nodes[0]))
        world.run(for: .seconds(40))
        world.engines[old.id]?.hang = nil
        world.run(for: .seconds(40))
        #expect(world.client.servingGroups(of: .prefill, in: world) == 4 && world.loads == loads, "\(world.story)")
    }

    @Test func `the last group of a role is never ejected`() throws {
        var world = try serving("4P1D", nodes: 6)
        for group in world.state.current where group.role.isEngine {
            world.inject(.hang(group.nodes[0]))
        }
        world.run(for: .seconds(60))
        #expect(world.state.isServing && !world.state.events.contains { $0.kind == .ejected }, "\(world.story)")
    }

    @Test(arguments: [World.Defect.nonsense, .slow, .cutOff])
    func `a group moves to a spare if its fault returns`(defect: World.Defect) throws {
        var world = try serving("4P1D", nodes: 7)
        let node = try #require(world.state.current(of: Role.prefill.group(2))).nodes[0]
        world.inject(.defect(node, defect))
        world.run(for: .seconds(3600))
        check(world)
        #expect(
            world.client.servingGroups(of: .prefill, in: world) == 4
                && !world.state.runsEngine(on: node), "\(world.story)")
    }

    @Test func `a successor that talks nonsense never replaces a healthy group`() throws {
        var world = try serving("1P1D", nodes: 6)
        let (before, engines) = (world.state.deployment, world.state.current.map(\.id))
        var new = try #require(before)
        new.profile.roles[1].environment.append(World.nonsenseVariable)
        world.give(.apply(new, careful))
        world.run(for: .seconds(3600))
        check(world)
        #expect(world.state.deployment == before && engines.allSatisfy(world.answers), "\(world.story)")
    }

    // MARK: - The steps of a repair

    @Test(arguments: Layout.all)
    func `a deployment that crashes at its first test loads twice, and does not return`(layout: Layout) throws {
        var broken = try #require(try layout.world().state.deployment)
        broken.profile.roles[0].environment.append(World.testCrashVariable)
        var world = World(broken, nodes: layout.nodes, memfabric: layout.memfabric, load: .seconds(360))
        world.client.isJudging = false
        world.run(for: .seconds(86_400))
        let record = world.state.record(of: broken.profile.roles[0].role.group(0))
        #expect(record.lastGeneration.value == 2 && record.lastFailure?.isAtFirstTest == true, "\(world.story)")
        #expect(world.client.isServed == layout.hasFallback, "\(world.story)")
        #expect(!world.state.revisions[0].isProven && world.state.revision <= 2)
    }

    @Test func `a fallback with the same name of a group gets its own attempts`() throws {
        var broken = try #require(try serving("mixed", nodes: 2, hasFallback: true).state.deployment)
        broken.profile.roles[0].environment.append(World.testCrashVariable)
        var world = World(broken, nodes: 2, memfabric: "1.1.3", load: .seconds(360))
        world.client.isJudging = false
        world.run(for: .seconds(86_400))
        #expect(world.client.isServed && world.loads == 3, "\(world.story)")
    }

    @Test(arguments: ["2P1D", "4P1D"], [World.Defect.badDie, .otherDriver])
    func `decode takes the node of a prefill group if the gate blocks one of its own`(
        shape: String, defect: World.Defect
    ) throws {
        var world = try serving(shape, nodes: 6)
        world.inject(.defect(NodeID("n5"), defect))
        world.run(for: .seconds(3600))
        #expect(world.client.isServed, "\(world.story)")
    }

    @Test(arguments: [
        World.Defect.crashes(after: .seconds(40)), .failsLoads(isBlamed: false), .badDie,
        .otherDriver,
    ])
    func `the fallback runs when no move is left`(defect: World.Defect) throws {
        var world = try serving("1P1D", nodes: 4, hasFallback: true)
        world.inject(.defect(NodeID("n4"), defect))
        world.run(for: .seconds(3 * 3600))
        #expect(world.client.isServed && world.state.isFallback, "\(world.story)")
    }

    @Test
    func `if the fallback fails too, the wanted revision is tried again, with a growing backoff`() throws {
        var world = try serving("1P1D", nodes: 4, hasFallback: true)
        let loads = world.loads
        world.inject(.storageAway(for: .seconds(86_400)))
        world.run(for: .seconds(86_400))
        #expect(world.state.revisions.contains { if case .retry = $0.author { true } else { false } }, "\(world.story)")
        // Two groups, and a pause of at least half the limit.
        #expect(world.loads - loads < 2 * 86_400 / 300)
        world.run(for: .seconds(1800))
        #expect(world.client.isServed, "\(world.story)")
    }

    @Test(arguments: [Change.brokenRole, .brokenRouter])
    func `a change that cannot start is rolled back without an interruption`(change: Change) throws {
        var world = try serving("1P1D", nodes: 6)
        let (loads, before) = (world.loads, world.state.deployment)
        world.give(try #require(change.order(in: world, careful)))
        world.run(for: .seconds(3600))
        check(world)
        #expect(world.state.deployment == before && world.loads <= loads + 1, "\(world.story)")
    }

    @Test func `a change without its weights ends no group, and is rolled back if one must restart`() throws {
        var world = try serving("1P1D", nodes: 4)
        world.give(try #require(Change.missingWeights.order(in: world, Strategy())))
        world.run(for: .seconds(3600))
        world.inject(.kill(NodeID("n4")))
        world.run(for: .seconds(3600))
        check(world)
    }

    @Test func `a suspect is tried if the gate blocks the only other node`() throws {
        var world = try serving("1P1D", nodes: 5)
        for _ in 1...2 {
            world.inject(.kill(NodeID("n4")))
            world.run(for: .seconds(600))
        }
        world.inject(.defect(NodeID("n1"), .badDie))
        world.run(for: .seconds(900))
        #expect(world.client.isServed, "\(world.story)")
    }

    @Test func `a node that flaps costs no load`() throws {
        var world = try serving("4P1D", nodes: 6)
        let loads = world.loads
        for _ in 1...10 {
            world.inject(.lose(NodeID("n4"), for: .seconds(100)))
            world.run(for: .seconds(130))
        }
        #expect(world.loads == loads, "\(world.story)")
        world.run(for: .seconds(600))
        #expect(world.loads == loads + 1)
    }
}
