// A change whose successors fail while the old instance still serves.

import Base
@testable import ClusterState
import Diagnosis
import Planning
import Profiles
import Supervision
import Testing
@testable import Worlds

@Suite struct FailingSuccessorTests {
    /// A failed decode successor uses the rank limit of prefill here, so the old instance is reinstated each time.
    private static let oneDecode = Layout(shape: "1P1D", nodes: 6)
    private static let twoGroups = [
        Layout(shape: "1P1D", nodes: 8, memfabric: "1.1.3", groups: [.decode: 2]),
        Layout(shape: "mixed", nodes: 6, groups: [.mixed: 2, .router: 2]),
    ]

    /// Changes the last role, and runs to the end of the trial or for three hours. The first `stops` successors of the
    /// last group get SIGTERM after their load, before they answer a test. Then `calm` passes without faults.
    private func change(stops: Int, budget: Int = 5, calm: Duration = .seconds(1800), in world: inout World) throws {
        let group = try #require(world.state.plan?.groups.last { $0.role.isEngine }).name
        var new = try #require(world.state.deployment)
        new.profile.roles[new.profile.roles.count - 1].environment.append(NamedValue("CHANGED", "1"))
        new.policy.timing.restartBudget = budget
        world.give(.apply(new, Strategy(mayInterrupt: false)))
        var stopped: Set<InstanceID> = []
        for _ in 0..<180 where world.state.hasTrial {
            if let new = world.state.current(of: group), new.isPending, var engine = world.engines[new.id],
                stopped.count < stops, stopped.insert(new.id).inserted
            {
                let end = engine.loadedAt + .seconds(10)
                engine.hang = engine.loadedAt..<end
                engine.death = (end, new.nodes[stopped.count % new.nodes.count])
                engine.exit = .signal(15)
                world.engines[new.id] = engine
            }
            world.run(for: .seconds(60))
        }
        world.run(for: calm)
    }

    @Test(arguments: twoGroups)
    func `a change that works in one group ends its trial, although the other keeps failing`(layout: Layout) throws {
        var world = try layout.world()
        try change(stops: .max, in: &world)
        let isRolledOut = world.state.running.allSatisfy { $0.revision == 2 } && !world.state.hasTrial
        #expect(isRolledOut && world.client.isServed, "\(world.story)")
    }

    @Test(arguments: twoGroups)
    func `a trial ends although a cordon keeps the failing group on its old revision`(layout: Layout) throws {
        var world = try layout.world()
        let old = try #require(world.state.workers.last { $0.role != .prefill })
        world.give(.cordon(old.nodes[0], .cordon, Strategy()))
        world.client.isJudging = false
        try change(stops: .max, calm: .zero, in: &world)
        #expect(!world.state.hasTrial && world.state.revision == 2, "\(world.story)")
        #expect(world.state.instance(old.id)?.takesTraffic == true && world.client.isServed, "\(world.story)")

        // The rollout is not over, so an operator can still give it another strategy.
        let new = try #require(world.state.deployment)
        #expect(world.state.holds(.apply(new, Strategy(mayInterrupt: true))) == nil)
        world.give(.uncordon(old.nodes[0]))
        world.run(for: .seconds(3600))
        #expect(world.state.running.allSatisfy { $0.revision == 2 }, "\(world.story)")
    }

    @Test(arguments: twoGroups, [false, true])
    func `a group leaves the spares on which its successors fail, and only a named node is blamed if there is one`(
        layout: Layout, namesNode: Bool
    ) throws {
        var world = try layout.world()
        let spares = try #require(world.state.plan).spares
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        var badNodes: [NodeID] = []
        var blamed: Set<NodeID> = []
        for _ in 0..<180 {
            // The first group has left its nodes for the spares. The second one finds only those nodes free.
            for (id, engine) in world.engines where engine.role.isEngine && engine.loadedAt > world.now {
                if badNodes.isEmpty, !engine.nodes.contains(where: spares.contains) {
                    badNodes = namesNode ? [engine.nodes[0]] : engine.nodes
                }
                guard engine.nodes.contains(where: badNodes.contains) else { continue }
                world.engines[id]?.death = (engine.startedAt + .seconds(90), namesNode ? badNodes[0] : nil)
            }
            world.run(for: .seconds(60))
            blamed.formUnion(world.state.suspicion(at: world.stamp.time).suspects)
        }
        let isWhole = world.state.plan?.names.allSatisfy { world.state.current(of: $0)?.takesTraffic == true }
        #expect(!badNodes.isEmpty && isWhole == true && !world.state.hasTrial, "\(world.story)")
        #expect(blamed == Set(badNodes), "\(world.story)")
    }

    @Test func `an obstacle after the last failed successor does not take its blame`() throws {
        var world = try Self.twoGroups[1].world()
        let group = Role.mixed.group(1)
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        var found: World?
        for _ in 0..<180 where found == nil {
            if let new = world.state.current(of: group), new.isPending, let start = world.engines[new.id]?.startedAt {
                world.engines[new.id]?.death = (start + .seconds(90), nil)
            }
            world.run(for: .seconds(60)) {
                if $0.state.servingPredecessor(of: group) != nil,
                    $0.state.record(of: group).failures == Timing().restartBudget
                {
                    found = $0
                }
            }
        }
        world = try #require(found)
        var (state, leader, reconciler) = (world.state, world.leader, Reconciler())
        let failedOn = try #require(state.latest(of: group)).nodes
        let sound = try #require(state.current(of: Role.mixed.group(0))).nodes
        state.recordObstacle(to: group, among: sound, at: world.stamp.time)
        state = try #require(reconciler.reconcile(state, leader.observe(world), at: world.stamp).next)
        #expect(state.suspicion(at: world.stamp.time).suspects == failedOn.sorted(), "\(world.story)")
    }

    @Test func `a router whose successors fail makes no node a suspect`() throws {
        var world = try Layout(shape: "mixed", nodes: 4).world()
        var new = try #require(world.state.deployment)
        new.endpoint = ServiceEndpoint(scalar: "10.0.0.100:6688")
        world.give(.apply(new, Strategy()))
        world.run(for: .seconds(1800))
        let old = try #require(world.state.current(of: Role.router.group(0)))
        world.addressHolder = old.nodes[0]
        new.profile.router?.arguments.append(Argument("--log-level", ["warn"]))
        world.give(.apply(new, Strategy(mayInterrupt: false)))
        var failed: Set<InstanceID> = []
        var taints: [Taint] = []
        for _ in 0..<300 {
            if let successor = world.state.current(of: old.name), successor.id != old.id,
                world.state.instance(old.id)?.takesTraffic == true, failed.insert(successor.id).inserted
            {
                world.engines[successor.id]?.death = (world.now, nil)
            }
            world.run(for: .seconds(1)) { taints += $0.state.taints }
        }
        #expect(failed.count == new.policy.timing.restartBudget && taints.isEmpty, "\(world.story)")
    }

    /// Decode has restarted once, so its next instance needs a new prefill instance. The last spare gets the defect.
    private func worldAtRankLimit(nodes: Int, _ defect: World.Defect) throws -> World {
        var world = try Layout(shape: "1P1D", nodes: nodes).world()
        world.inject(.kill(try #require(world.state.current(of: Role.decode.group(0))).nodes[0]))
        world.run(for: .seconds(1800))
        world.inject(.defect(try #require(world.state.plan?.spares.last), defect))
        return world
    }

    private func expectNoReplacement(by order: Order, in world: inout World) throws {
        let before = world.state.workers.map(\.id).sorted()
        world.give(order)
        world.run(for: .seconds(30))
        try #require(world.state.retired.contains { $0.role == .prefill }, "\(world.story)")
        world.run(for: .seconds(4 * 3600))
        #expect(world.state.retired.isEmpty && world.state.outdatedDecodes.isEmpty, "\(world.story)")
        #expect(world.state.workers.map(\.id).sorted() == before && world.client.complaint == nil, "\(world.story)")
    }

    /// On six nodes, prefill goes first. On eight, both successors load together.
    @Test(arguments: [(6, World.Defect.slow), (6, .otherDriver), (8, .slow)])
    func `a change of decode is rolled back if prefill must restart, and cannot`(nodes: Int, defect: World.Defect)
        throws
    {
        var world = try worldAtRankLimit(nodes: nodes, defect)
        let order = try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false)))
        let before = world.state.running.map(\.id).sorted()
        try expectNoReplacement(by: order, in: &world)
        #expect(world.state.revision == 3 && world.state.running.map(\.id).sorted() == before, "\(world.story)")
    }

    @Test(arguments: [(6, true), (8, true), (8, false)])
    func `an order for decode is given up if prefill must restart, and cannot`(nodes: Int, isRestart: Bool) throws {
        var world = try worldAtRankLimit(nodes: nodes, .slow)
        let decode = try #require(world.state.current(of: Role.decode.group(0)))
        let strategy = Strategy(mayInterrupt: false)
        let order: Order = isRestart ? .restart(decode.name, strategy) : .cordon(decode.nodes[0], .drain, strategy)
        try expectNoReplacement(by: order, in: &world)
    }

    @Test func `a change during such an order ends too`() throws {
        var world = try worldAtRankLimit(nodes: 8, .slow)
        let strategy = Strategy(mayInterrupt: false)
        world.give(.restart(Role.decode.group(0), strategy))
        world.run(for: .seconds(30))
        try expectNoReplacement(by: try #require(Change.lastRole.order(in: world, strategy)), in: &world)
        #expect(world.state.revision == 3, "\(world.story)")
    }

    @Test(arguments: [1, 5])
    func `a change is rolled back if each successor is stopped after its load`(budget: Int) throws {
        var world = try Self.oneDecode.world()
        let good = world.state.deployment
        try change(stops: .max, budget: budget, in: &world)
        let isRolledBack = world.state.deployment == good
        #expect(isRolledBack && world.client.isServed, "\(world.story)")
    }

    @Test func `a first load on spares that fails costs no request, although an interruption is allowed`() throws {
        var world = try Self.oneDecode.world()
        world.give(try #require(Change.weights.order(in: world, Strategy(mayInterrupt: true))))
        world.run(for: .seconds(200))
        let first = try #require(world.state.current.first { $0.role.isEngine && $0.revision == 2 })
        let loads = world.loads
        world.inject(.kill(first.nodes[0]))
        world.run(for: .seconds(1800))
        #expect(world.state.revision == 3 && world.loads == loads, "\(world.story)")
    }

    @Test(arguments: [FailureKind.Outlook.mayHeal, .needsOtherNode])
    func `a crash of the predecessor does not change the attempts of a change`(outlook: FailureKind.Outlook) throws {
        var world = try Self.oneDecode.world()
        world.give(try #require(Change.lastRole.order(in: world, Strategy())))
        world.run(for: .seconds(200))
        let new = try #require(world.state.current(of: Role.decode.group(0)))
        let old = try #require(world.state.servingPredecessor(of: new.name))
        let kind = try #require(FailureKind.all.first { $0.role == .cause && $0.outlook == outlook && !$0.isGuess })
        var cause = Fixture.cause(.failure)
        cause.diagnosis = FailureDiagnosis(kind, of: RankPlace(.master, on: new.nodes[0]), at: world.stamp.wall)
        var (state, leader, reconciler) = (world.state, world.leader, Reconciler())
        state.end(new.id, cause, world.stamp)
        state.end(old.id, Fixture.cause(.failure), world.stamp)
        let seen = leader.observe(world)
        for _ in 0..<5 { state = reconciler.reconcile(state, seen, at: world.stamp).next ?? state }
        #expect(state.revision == (outlook == .needsOtherNode ? 2 : 3))
    }

    @Test func `a change that fails in all groups but the first is rolled back`() throws {
        var world = try Layout(shape: "mixed", nodes: 6, groups: [.mixed: 3, .router: 2]).world()
        let good = world.state.deployment
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        for _ in 0..<60 {
            for new in world.state.current where new.role.isEngine && new.assignment.index > 0 && new.revision == 2 {
                guard let start = world.engines[new.id]?.startedAt else { continue }
                world.engines[new.id]?.death = (start + .seconds(200), nil)
            }
            world.run(for: .seconds(60))
        }
        #expect(world.state.deployment == good && world.client.isServed, "\(world.story)")
    }

    @Test(arguments: [4, 6, 8])
    func `a lost node does not make its group the second one that fails`(secondsAfterFirst: Int) throws {
        var world = try Layout(shape: "mixed", nodes: 6, groups: [.mixed: 3, .router: 2]).world()
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        func changed() -> [Instance] { world.state.current.filter { $0.role.isEngine && $0.revision == 2 } }
        for _ in 0..<100 where changed().count < 3 { world.run(for: .seconds(30)) }
        try #require(world.state.hasTrial && changed().count == 3)
        let (first, second) = (changed()[1], changed()[2])
        world.inject(.kill(first.nodes[0]))
        world.run(for: .seconds(secondsAfterFirst))
        world.inject(.kill(second.nodes[0]))
        world.later(.seconds(1)) { $0.inject(.lose(second.nodes[1], for: .seconds(60))) }
        world.run(for: .seconds(30))
        #expect(world.state.revision == 2, "\(world.story)")
    }

    @Test func `a change tells what it waits for, also just after a failure`() throws {
        var world = try Layout(shape: "1P1D", nodes: 4).world()
        world.give(try #require(Change.lastRole.order(in: world, Strategy(mayInterrupt: false))))
        world.run(for: .seconds(60))
        let router = try #require(world.state.current.last { $0.role == .router })
        let death = (world.now, Optional(router.nodes[0]))
        world.engines[router.id]?.death = death
        for _ in 0..<20 {
            world.run(for: .seconds(1))
            try #require(!world.held.isEmpty, "\(world.story)")
        }
    }

    @Test func `the failures of earlier changes do not roll back a good one`() throws {
        var world = try Self.oneDecode.world()
        let first = world.state.deployment
        for _ in 0..<5 {
            world.give(try #require(Change.brokenRole.order(in: world, Strategy(mayInterrupt: false))))
            world.run(for: .seconds(1800))
        }
        try change(stops: 1, in: &world)
        let isKept = world.state.deployment != first && !world.state.hasTrial
        #expect(isKept, "\(world.story)")
    }
}
