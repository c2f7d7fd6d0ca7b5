// Tests that the cluster serves with the nodes that are left, and what happens when nodes return.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import Testing

@testable import Node
@testable import Simulation

@Suite struct LostNodeTests {
    private func serving(_ cluster: Cluster) -> [String] {
        ((try? cluster.status(1))?.groups ?? []).filter { $0.state == .ready }.map(\.name)
    }

    private func fourPrefills() throws -> Cluster {
        var cluster = try Cluster(.fourPrefills, nodes: 6) {
            $0.deployment.policy.timing.returnHold = .seconds(20)
        }
        cluster.settle()
        return cluster
    }

    @Test
    func
        `decode takes the node of a prefill group, which starts again when the lost node has stayed`()
        throws
    {
        var cluster = try fourPrefills()
        let untouched = cluster.processes.filter {
            !["decode-0", "prefill-3"].contains($0.shard.group.name)
        }
        cluster.simulation.crashHost(5)
        cluster.wait(.seconds(60)) {
            serving($0) == ["prefill-0", "prefill-1", "prefill-2", "decode-0"]
        }
        let ended = try cluster.machine(0).state.record(of: GroupName("prefill-3")).lastEnd
        #expect(ended == .preempted(by: GroupName("decode-0")))
        let reduced = cluster.processes
        #expect(untouched.isSubset(of: reduced))
        cluster.simulation.boot(5)
        cluster.pass(.seconds(18))
        #expect(cluster.processes == reduced)
        #expect(try cluster.group("prefill-3", by: 1).why.contains("node-6 has just returned"))
        cluster.settle()
        #expect(reduced.isSubset(of: cluster.processes))
    }

    @Test func `the loss of the node of prefill-0 restarts no other engine`() throws {
        var cluster = try fourPrefills()
        let others = cluster.processes.filter { $0.node != "node-1" }
        cluster.simulation.crashHost(0)
        cluster.wait(.seconds(60)) {
            (try? $0.status(1).routers.first?.node) == "node-2" && (try? $0.status(1).serving) == true
        }
        cluster.pass(.seconds(20))
        #expect(others.isSubset(of: cluster.processes))
    }

    @Test func `a node that flaps gets two more loads, and then must stay longer`() throws {
        var cluster = try fourPrefills()
        for _ in 1...5 {
            cluster.simulation.crashHost(3)
            cluster.pass(.seconds(15))
            cluster.simulation.boot(3)
            cluster.pass(.seconds(45))
        }
        #expect(try cluster.group("prefill-3", by: 0).generation == 3)
        // The operator knows that the node is repaired.
        #expect(try cluster.ask(0, .propose(.uncordon(NodeID("node-4")))).isAccepted)
        cluster.settle(within: .seconds(20))
    }

    @Test func `a group with a dead node is down within seconds, and leaves the routers`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) {
            $0.hangChance = 1
            $0.deployment.policy.timing.stableView = .seconds(15)
            $0.deployment.policy.timing.unresponsiveAfter = .seconds(60)
        }
        cluster.settle()
        cluster.simulation.crashHost(3)
        cluster.wait(.seconds(8)) { (try? $0.group("prefill-1", by: 0).state) == .down }
        #expect(try cluster.group("prefill-1", by: 0).availability.serving == false)
        cluster.wait(.seconds(2)) { $0.engine("router", rank: 0)?.workers.count == 2 }
        cluster.wait(.seconds(20)) {
            (try? $0.machine(0).state.record(of: GroupName("prefill-1")).hasCurrent) == false
        }
    }

    @Test(arguments: [4, 5])
    func `the plan comes to rest while a router runs on without its agent`(nodes: Int) throws {
        var cluster = try Cluster(.onePrefill, nodes: nodes)
        cluster.settle()
        cluster.simulation.crashAgent(0)
        try cluster.killShard("prefill-0", rank: 1)
        cluster.pass(.seconds(40))
        let plan = try #require(cluster.machine(1).state.plan)
        cluster.pass(.seconds(5))
        #expect(try cluster.machine(1).state.plan?.epoch == plan.epoch)
        let kept = plan.groups.filter { $0.rank(of: NodeID("node-1")) != nil }
        #expect(kept.allSatisfy { $0.role == .router })
        #expect(plan.groups.contains { $0.role == .router })
        cluster.simulation.startAgent(0)
        cluster.settle(within: .seconds(180))
    }

    private func withFallback() throws -> Cluster {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.hasFallback = true
            $0.restartBudget = 3
            $0.deployment.engine = .sglang
        }
        cluster.settle()
        return cluster
    }

    @Test func `four nodes serve after two losses in a row`() throws {
        var cluster = try withFallback()
        for lost in [3, 0] {
            cluster.simulation.crashHost(lost)
            cluster.pass(.seconds(90))
            #expect(cluster.simulation.serves, "\(cluster.story)")
        }
    }

    @Test func `the fallback runs if a decode node has an error`() throws {
        var cluster = try withFallback()
        cluster.simulation.invariants.maintenance.everClosed = [NodeID("node-4")]
        cluster.simulation.hosts[3].defect = LaunchGateTests.holdsDie

        try cluster.killShard("decode-0", rank: 1)
        cluster.wait(.seconds(90)) { serving($0) == ["mixed-0"] }

        cluster.simulation.hosts[3].defect = nil
        let wanted = try #require(cluster.machine(0).state.wantedRevision?.deployment)
        #expect(try cluster.ask(0, .propose(.apply(wanted))).isAccepted)
        cluster.wait(.seconds(90)) { serving($0) == ["prefill-0", "decode-0"] }
    }

    @Test func `the load of a fallback after crashes counts as a failure`() throws {
        var cluster = try withFallback()
        for _ in 1...3 {
            cluster.settle(within: .seconds(90))
            try cluster.killShard("decode-0", rank: 1)
            cluster.pass(.seconds(1))
        }
        var causes = Set<Service.Cause?>()
        cluster.wait(.seconds(90)) {
            causes.insert(try? $0.status(0).service.cause)
            return serving($0) == ["mixed-0"]
        }
        #expect(causes.contains(.failure) && !causes.contains(.change), "\(cluster.story)")
    }

    @Test func `after a power cut, no fallback begins for a node that boots within the grace`() throws {
        let mixed = try ProfileCatalog.profile(named: Shape.mixed.rawValue)
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.deployment.fallbacks = [mixed]
            $0.deployment.policy.timing.planGrace = .seconds(40)
        }
        cluster.settle()
        for index in cluster.indices { cluster.simulation.crashHost(index) }
        for index in 0..<3 { cluster.simulation.boot(index) }
        cluster.pass(.seconds(35))
        cluster.simulation.boot(3)
        cluster.settle(within: .seconds(120))
        #expect(try cluster.machine(0).state.revision == 1)
    }

    @Test func `no fallback begins if the nodes that a change has borrowed suffice`() throws {
        let mixed = try ProfileCatalog.profile(named: Shape.mixed.rawValue).scaled(to: [.router: 1])
        var cluster = try Cluster(.fourPrefills, nodes: 5) {
            $0.deployment.profile = $0.deployment.profile.scaled(to: [.prefill: 3])
            $0.deployment.fallbacks = [mixed]
        }
        cluster.settle()
        #expect(try cluster.ask(0, .propose(.restart(GroupName("decode-0")))).isAccepted)
        cluster.wait(.seconds(30)) { (try? $0.machine(0))?.state.plan?.unplaced.count == 2 }
        let last = try #require(cluster.machine(0).state.plan?.groups.first { $0.role == .prefill })
        let lost = try #require(cluster.simulation.nodes.firstIndex { $0.node == last.nodes[0] })
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(90))
        #expect(try !cluster.machine(lost == 0 ? 1 : 0).state.isFallback)
    }

    @Test func `a node that reboots within seconds uses up no restart budget`() throws {
        var cluster = try Cluster(.fourPrefills, nodes: 6) {
            $0.deployment.policy.timing.stableView = .seconds(15)
        }
        cluster.settle()
        cluster.simulation.crashHost(3)
        cluster.pass(.seconds(8))
        cluster.simulation.boot(3)
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-3", by: 0).generation) == 2 }
        #expect(try cluster.group("prefill-3", by: 0).lastFailure?.kind == .nodeLost)
    }

    @Test(arguments: [false, true])
    func `a fallback runs only if it is written, and a manual one stays until the operator ends it`(
        hasFallback: Bool
    ) throws {
        let mixed = try ProfileCatalog.profile(named: Shape.mixed.rawValue).scaled(to: [.router: 1])
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.deployment.fallbacks = hasFallback ? [mixed] : []
            $0.deployment.policy.returnsFromFallback = false
        }
        cluster.settle()
        let wanted = try #require(cluster.machine(0).state.deployment)
        cluster.simulation.crashHost(3)
        cluster.pass(.seconds(40))
        #expect(serving(cluster) == [hasFallback ? "mixed-0" : "prefill-0"])
        guard hasFallback else { return }
        #expect(try cluster.ask(0, .propose(.apply(wanted))).refusal != nil)
        let running = cluster.processes
        cluster.simulation.boot(3)
        cluster.pass(.seconds(90))
        #expect(cluster.processes == running)
        let notes = try cluster.status(0).noteTexts
        #expect(notes.count == 1 && notes[0].contains("`glm-agent apply --revision 1`"), "\(notes)")
        #expect(try cluster.ask(0, .propose(.apply(wanted))).isAccepted)
        cluster.wait(.seconds(60)) { serving($0) == ["prefill-0", "decode-0"] }
        cluster.settle()
    }
}
