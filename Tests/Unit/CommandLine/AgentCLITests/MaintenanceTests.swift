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
        hasFallback: Bool = false, after orders: [Order] = []
    ) throws -> ReplicatedState {
        let profile = try ProfileCatalog.profile(named: name).scaled(to: [.prefill: groups, .mixed: groups, .router: 2])
        var deployment = Deployment(profile: profile, modelPath: "/model", engine: .sglang)
        deployment.fallbacks =
            hasFallback
            ? [try ProfileCatalog.profile(named: Self.mixed).scaled(to: [.router: 2])] : []
        let nodes = (1...count).map { ConfiguredNode(node: node($0), address: "10.0.0.\($0)") }
        var plan = Scheduler.schedule(deployment, on: nodes.map { $0.candidate() })
        plan.revision = 1
        let rule = TransferRule(try #require(Version(memfabric)))
        var (state, stamp) = (ReplicatedState(), Stamp(WallTime(millisecondsSinceEpoch: 0)))
        state.initializeRoster(nodes)
        state.seed(deployment, from: node(1), stamp)
        state.replan(plan, stamp)
        for group in plan.groups {
            state.launch(group, transfer: [.prefill, .decode].contains(group.role) ? rule : nil, stamp)
        }
        for instance in state.instances { state.loaded(instance.id, stamp) }
        for order in orders { try #require(state.apply(order, stamp) == nil) }
        return state
    }

    func node(_ number: Int) -> NodeID { NodeID("node-\(number)") }

    func plan(_ state: ReplicatedState, only: [Int]? = nil, holder: NodeID? = nil) -> MaintenancePlan {
        let nodes = only?.map(node) ?? state.roster.nodes.map(\.node)
        let plan = MaintenancePlanner(nodes: nodes, holder: holder)
            .plan(from: Maintenance(id: "a-1", nodes: nodes), in: state)
        #expect(plan.steps.flatMap(\.nodes).sorted() == nodes.sorted(), "\(plan.steps.map(\.text))")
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
        #expect(plan.steps.flatMap(\.nodes).last == node(holder))
        #expect(plan.addressMoves == 1 && plan.preview.loads == 4)
        #expect(plan.preview.lowest.map(\.serving) == [2, 1])
    }

    @Test(arguments: [([6], 0), ([3], 1), ([4, 5], 2)])
    func `some nodes need only some loads`(nodes: [Int], loads: Int) throws {
        let plan = plan(try cluster(), only: nodes)
        #expect(plan.preview.loads == loads && !plan.preview.interrupts, "\(plan.steps.map(\.text))")
    }

    @Test func `the cordons and the stops of the operator stay`() throws {
        let stopped = GroupName("prefill-2")
        let state = try cluster(nodes: 7, after: [.cordon(node(6), .cordon), .cordon(node(7), .drain), .stop(stopped)])
        let plan = plan(state)
        #expect(plan.end.taints == state.taints)
        #expect(plan.end.groups.filter(\.isStoppedByOperator).map(\.name) == [stopped])
        #expect(plan.preview.loads == 3 && !plan.preview.interrupts, "\(plan.steps.map(\.text))")
    }

    @Test func `a shared transfer store makes an interruption necessary`() throws {
        #expect(plan(try cluster(memfabric: "1.0.8")).preview.interrupts)
    }

    @Test(arguments: [(4, false, true, 1, 1), (4, true, false, 2, 0), (6, true, false, 0, 0)])
    func `without room the fallback serves, or all nodes get the command at once`(
        nodes: Int, hasFallback: Bool, isAllAtOnce: Bool, loadsWithoutAnswer: Int, commandsWithoutAnswer: Int
    ) throws {
        let state = try cluster(Self.wide, groups: 1, nodes: nodes, hasFallback: hasFallback)
        var record = Maintenance(id: "a-1", nodes: (1...nodes).map(node))
        var planner = MaintenancePlanner(nodes: record.nodes)
        planner.choose(for: &record, in: state)
        let plan = planner.plan(from: record, in: state)
        #expect(planner.isAllAtOnce == isAllAtOnce, "\(plan.steps.map(\.text))")
        #expect(
            [plan.preview.loadsWithoutAnswer, plan.commandsWithoutAnswer] == [
                loadsWithoutAnswer, commandsWithoutAnswer,
            ])
        #expect(plan.steps.flatMap(\.nodes).sorted() == record.nodes)
        #expect(plan.preview.servesAtEnd && plan.end.taints.isEmpty && plan.end.maintenance == nil)
        #expect(plan.end.deployment == state.deployment)
    }

    /// A maintenance in the middle of its turn on node-3.
    private func underWay(done: [Int] = [6], then more: [Order] = []) throws -> ReplicatedState {
        var record = Maintenance(id: "a-1", nodes: (1...6).map(node))
        let step = MaintenanceStep(stop: [GroupName("prefill-2")], nodes: [node(3)])
        record.done = done.map(node)
        record.begin(step, in: try cluster())
        return try cluster(after: [.maintain(.save(record))] + step.orders + more)
    }

    @Test
    func `only the same command continues, but any command takes over the drain and the stops`() throws {
        let (state, nodes) = (try underWay(), (1...6).map(node))
        #expect(Maintenance(checksum: "a", nodes: nodes, in: state) == state.maintenance)
        let other = Maintenance(checksum: "b", nodes: nodes, in: state)
        #expect(other.done.isEmpty && other.turns.map(\.node) == [node(3)] && other.stopped.count == 1)
        let released = Maintenance(
            checksum: "a", nodes: nodes, in: try underWay(then: [.uncordon(node(3)), .start(nil)]))
        #expect(released.done == [node(6)] && released.turns.isEmpty && released.stopped.isEmpty)
    }

    @Test func `after a failure the groups start, and the node stays drained until the end`() throws {
        let suspended = try underWay(then: [.maintain(.suspend)])
        #expect(suspended.isWanted(GroupName("prefill-2")) && suspended.cordon(of: node(3)) == .drain)
        let ended = try underWay(then: [.maintain(.suspend), .maintain(.end)])
        #expect(ended.taints.isEmpty && ended.maintenance == nil)
    }

    @Test(arguments: [
        (60, false, false), (100, false, true), (1000, true, false), (2000, true, true),
    ])
    func
        `the cluster gives back what a command that is gone has taken, but waits for a node that boots`(
            seconds: Int, isBooting: Bool, isReleased: Bool
        ) throws
    {
        for done in [[6], [1, 2, 4, 5, 6]] {
            let state = try underWay(done: done)
            var (seen, reconciler) = (Observations(members: state.roster.nodes), Reconciler())
            seen.leadsFor = .seconds(seconds)
            if isBooting { seen.absences[node(3)] = Absence(for: .zero, hostAnswers: true) }
            let next =
                reconciler.reconcile(
                    state, seen, at: Stamp(WallTime(millisecondsSinceEpoch: 0) + .seconds(seconds))
                ).next ?? state
            #expect(
                (next.cordon(of: node(3)) == nil) == isReleased && next.isWanted(GroupName("prefill-2")) == isReleased)
            #expect((next.maintenance == nil) == (isReleased && done.count == 5))
        }
    }
}
