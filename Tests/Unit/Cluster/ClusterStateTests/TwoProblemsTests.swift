// Tests `reconcile` when a fault meets an order or another fault. The months of ReconcileTests have found these cases.

import Base
import ClusterState
@testable import Worlds
import Planning
import Profiles
import Supervision
import Testing

@Suite struct TwoProblemsTests {
    private func give(_ change: Change, _ world: inout World) throws {
        world.give(try #require(change.order(in: world, Strategy(mayInterrupt: false))))
    }

    private func expectService(_ world: World, sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(
            world.client.complaint == nil && world.client.isServed,
            "\(world.client.complaint ?? "")\n\(world.story)", sourceLocation: sourceLocation)
    }

    @Test func `a change without its weights is rolled back also after its fallback has begun`() throws {
        var world = try Layout(shape: "1P1D", nodes: 4, hasFallback: true).world()
        try give(.missingWeights, &world)
        world.inject(.lose(NodeID("n1"), for: .seconds(200)))
        world.run(for: .seconds(3600))
        expectService(world)
    }

    @Test func `a failed start of the fallback does not roll back a change that has no part in it`() throws {
        var world = try Layout(shape: "1P1D", nodes: 4, hasFallback: true).world()
        try give(.lastRole, &world)
        world.inject(.lose(NodeID("n1"), for: .forever))
        world.run(for: .seconds(120))
        world.inject(.kill(try #require(world.state.current(of: Role.mixed.group(0))).nodes[0]))
        world.run(for: .seconds(3600))
        expectService(world)
        #expect(world.state.wantedRevision?.number == 2, "\(world.story)")
    }

    @Test func `a decode successor that always fails costs a limited number of loads`() throws {
        var world = try Layout(shape: "2P1D", nodes: 6).world()
        let loads = world.loads
        try give(.restartLast, &world)
        for _ in 0..<2000 {
            world.run(for: .seconds(5))
            for new in world.state.current where new.role == .decode && new.stage == .testing {
                world.inject(.kill(new.nodes[0]))
            }
        }
        expectService(world)
        #expect(world.loads - loads <= 3, "\(world.story)")
    }

    @Test func `a change that was rolled back during a fallback is not wanted any more`() throws {
        var world = try Layout(shape: "1P1D", nodes: 4, hasFallback: true).world()
        world.inject(.lose(NodeID("n4"), for: .seconds(1800)))
        world.run(for: .seconds(3600))
        world.client.acceptsInterruption = true
        // The history is shorter than these revisions.
        for _ in 1...ReplicatedState.historyLimit {
            world.give(try #require(Change.brokenRole.order(in: world, Strategy())))
            world.run(for: .seconds(3600))
        }
        expectService(world)
        #expect(world.state.wantedRevision?.deployment == world.client.wanted)
    }

    @Test(arguments: [
        ("1P1D", Fault.defect(NodeID("n6"), .nonsense)),
        ("4P1D", .lose(NodeID("n4"), for: .forever)),
    ])
    func `a second decode successor does not end the last prefill group without consent`(
        shape: String, fault: Fault
    ) throws {
        var world = try Layout(shape: shape, nodes: 6).world()
        try give(.restartLast, &world)
        var tested: World?
        if shape == "1P1D" { world.inject(fault) }
        world.run(for: .seconds(7200)) {
            if tested == nil, $0.state.current.contains(where: { $0.stage == .testing }) {
                tested = $0
            }
        }
        if shape == "4P1D" {
            world = try #require(tested)
            world.inject(fault)
            world.run(for: .seconds(7200))
        }
        expectService(world)
    }

    @Test func `the plan stays when an idle group takes the node of an obsolete one`() throws {
        var world = try Layout(shape: "4P1D", nodes: 6).world()
        for node in ["n3", "n4"] {
            world.inject(.defect(NodeID(node), .failsLoads(isBlamed: true)))
        }
        world.run(for: .seconds(3600))
        try give(.weights, &world)
        world.run(for: .seconds(600))
        expectService(world)
    }

    @Test func `the last group of a role is not removed without consent`() throws {
        var world = try Layout(shape: "2P1D", nodes: 6, memfabric: "1.1.3").world()
        world.inject(.defect(NodeID("n1"), .failsLoads(isBlamed: true)))
        for change in [Change.weights, .fewerGroups] {
            world.run(for: .seconds(3600))
            try give(change, &world)
        }
        world.run(for: .seconds(3600))
        expectService(world)
    }

    @Test(
        arguments: [
            ("1P1D", 6, ["n2": .nonsense, "n5": .nonsense]),
            ("mixed", 4, ["n1": .crashes(after: .seconds(330)), "n2": .failsLoads(isBlamed: false)]),
            ("2P1D", 6, ["n2": .nonsense, "n4": .crashes(after: .seconds(40))]),
            ("2P1D", 6, ["n1": .cutOff, "n4": .hungDriver]),
            ("2P1D", 6, ["n2": .nonsense, "n4": .otherDriver]),
        ] as [(String, Int, [String: World.Defect])])
    func `the healthy nodes are found beside two defective ones`(
        shape: String, nodes: Int, defects: [String: World.Defect]
    ) throws {
        var world = try Layout(shape: shape, nodes: nodes, memfabric: "1.1.3").world(load: .seconds(1800))
        for (node, defect) in defects.sorted(by: { $0.key < $1.key }) {
            world.inject(.defect(NodeID(node), defect))
            world.run(for: .seconds(900))
        }
        world.run(for: .seconds(86_400))
        expectService(world)
    }

    @Test func `a node that fails each load stays a suspect`() throws {
        var world = try Layout(shape: "4P1D", nodes: 6).world()
        world.inject(.defect(NodeID("n2"), .failsLoads(isBlamed: true)))
        world.run(for: Limits.failureMemory * 2)
        #expect(!world.state.taints(of: NodeID("n2"), at: world.stamp.time).isEmpty, "\(world.story)")
    }
}
