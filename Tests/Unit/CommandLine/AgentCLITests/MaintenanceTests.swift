// Tests the order of a maintenance against the real scheduler and rollout, and the record of its progress.

import Base
import ClusterState
import Planning
import Profiles
import Testing

@testable import AgentCLI

@Suite struct MaintenanceTests {
    static let narrow = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"
    static let wide = "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms"
    static let mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"

    /// A cluster in which all groups and two routers serve, after these orders.
    func cluster(
        _ name: String = narrow, groups: Int = 3, nodes count: Int = 6, memfabric: String = "1.3.0",
        after orders: [Order] = []
    ) throws -> ReplicatedState {
        let profile = try ProfileCatalog.profile(named: name)
            .scaled(to: [.prefill: groups, .mixed: groups, .router: 2])
        let deployment = Deployment(profile: profile, modelPath: "/model", engine: .sglang)
        let nodes = (1...count).map { ConfiguredNode(node: node($0), address: "10.0.0.\($0)") }
        var plan = Scheduler.schedule(deployment, on: nodes.map { $0.candidate() })
        plan.revision = 1
        let rule = TransferRule(try #require(Version(memfabric)))
        var (state, stamp) = (ReplicatedState(), Stamp(WallTime(millisecondsSinceEpoch: 0)))
        state.initializeRoster(nodes)
        state.seed(deployment, from: node(1), stamp)
        state.replan(plan, stamp)
        for group in plan.groups {
            state.launch(
                group, transfer: [.prefill, .decode].contains(group.role) ? rule : nil, stamp)
        }
        for instance in state.instances { state.loaded(instance.id, stamp) }
        for order in orders { try #require(state.apply(order, stamp) == nil) }
        return state
    }

    func node(_ number: Int) -> NodeID { NodeID("node-\(number)") }

    func plan(_ state: ReplicatedState, only: [Int]? = nil, holder: NodeID? = nil)
        -> MaintenancePlan
    {
        let nodes = only?.map(node) ?? state.roster.nodes.map(\.node)
        let plan = MaintenancePlanner(nodes: nodes, holder: holder)
            .plan(from: MaintenanceRecord(id: "a-1"), in: state)
        #expect(
            plan.steps.compactMap(\.node).sorted() == nodes.sorted(), "\(plan.steps.map(\.text))")
        #expect(plan.preview.stuck.isEmpty && plan.preview.servesAtEnd)
        return plan
    }

    @Test(arguments: [
        (narrow, 3, 6, 4, false), (narrow, 3, 7, 4, false), (narrow, 3, 5, 4, false),
        (narrow, 4, 6, 5, false), (narrow, 2, 5, 3, false), (narrow, 2, 4, 3, true),
        (narrow, 1, 4, 2, true), (narrow, 1, 5, 2, false), (wide, 2, 6, 3, false),
        (wide, 2, 7, 3, false), (wide, 1, 4, 2, true), (wide, 1, 6, 2, false),
        (mixed, 1, 2, 1, true), (mixed, 1, 4, 1, false), (mixed, 2, 4, 2, false),
    ])
    func `each group loads once, and only a layout without room is interrupted`(
        profile: String, groups: Int, nodes: Int, loads: Int, interrupts: Bool
    ) throws {
        let plan = plan(try cluster(profile, groups: groups, nodes: nodes))
        #expect(plan.preview.loads == loads, "\(plan.steps.map(\.text))")
        #expect(plan.preview.interrupts == interrupts, "\(plan.steps.map(\.text))")
        #expect(plan.preview.loadsWithoutAnswer == (interrupts ? 1 : 0))
        #expect(plan.preview.final.allSatisfy { $0.serving == $0.wanted })
        #expect(plan.end.taints.isEmpty)
    }

    @Test(arguments: [1, 2])
    func `the node with the floating address comes last`(holder: Int) throws {
        let plan = plan(try cluster(), holder: node(holder))
        #expect(plan.steps.compactMap(\.node).last == node(holder))
        #expect(plan.addressMoves == 1 && plan.preview.loads == 4)
        #expect(plan.preview.lowest.map(\.serving) == [2, 1])
    }

    @Test(arguments: [([6], 0), ([3], 1), ([4, 5], 2)])
    func `some nodes need only some loads`(nodes: [Int], loads: Int) throws {
        let plan = plan(try cluster(), only: nodes)
        #expect(
            plan.preview.loads == loads && !plan.preview.interrupts, "\(plan.steps.map(\.text))")
    }

    @Test func `the cordons and the stops of the operator stay`() throws {
        let stopped = GroupName("prefill-2")
        let state = try cluster(
            nodes: 7, after: [.cordon(node(6), .cordon), .cordon(node(7), .drain), .stop(stopped)])
        let plan = plan(state)
        #expect(plan.end.taints == state.taints)
        #expect(plan.end.groups.filter(\.isStoppedByOperator).map(\.name) == [stopped])
        #expect(plan.preview.loads == 3 && !plan.preview.interrupts, "\(plan.steps.map(\.text))")
    }

    @Test func `a shared transfer store makes an interruption necessary`() throws {
        #expect(plan(try cluster(memfabric: "1.0.8")).preview.interrupts)
    }

    @Test
    func `only the same command continues, but any command takes over the drain and the stops`()
        throws
    {
        let last = MaintenanceRecord(
            id: "a-1", done: [node(6)], stopped: [GroupName("prefill-2")], node: node(3),
            formerCordon: .cordon, formerErrors: [])
        let written = Order.record(.external(last.text))
        func begin(_ checksum: String, _ orders: [Order]) throws -> MaintenanceRecord {
            MaintenanceRecord(
                checksum: checksum, nodes: (1...6).map(node), in: try cluster(after: orders),
                startsOver: false)
        }
        let orders = [written, .stop(last.stopped[0]), .cordon(node(3), .drain)]
        #expect(try begin("a", orders) == last)
        let other = try begin("b", orders)
        #expect(other.done.isEmpty && other.node == last.node && other.stopped == last.stopped)
        #expect(try begin("a", [written]) == MaintenanceRecord(id: "a-1", done: last.done))
        let finished = MaintenanceRecord(id: "a-1", done: last.done, isFinished: true)
        let next = try begin("a", [.record(.external(finished.text))])
        #expect(next.done.isEmpty && next.id != finished.id && !next.isFinished)
    }
}
