// The numbers of groups and routers change while the cluster serves.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct GroupCountTests {
    private func scale(_ cluster: inout Cluster, _ counts: [Role: Int]) throws -> PeerAnswer {
        var new = try #require(try cluster.machine(0).state.deployment)
        new.profile = new.profile.scaled(to: counts)
        return try cluster.ask(0, .propose(.apply(new)))
    }

    private func wait(_ cluster: inout Cluster, for names: [String]) {
        cluster.wait(.seconds(120)) { cluster in
            let status = try? cluster.status(0)
            return status?.ready == true && status?.allGroups.map(\.name) == names
        }
        cluster.pass(.seconds(15))
    }

    @Test
    func
        `another number of prefill groups starts or ends only the difference, and the router follows`()
        throws
    {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        let others = cluster.processes(outside: "prefill-1")
        #expect(try cluster.ask(0, .propose(.scale([RoleCount(.prefill, groups: 1)]))).isAccepted)
        wait(&cluster, for: ["prefill-0", "decode-0", "router"])
        #expect(cluster.processes == others)
        #expect(cluster.engine("router", rank: 0)?.workers.count == 2)
        #expect(try scale(&cluster, [.prefill: 2]).isAccepted)
        wait(&cluster, for: ["prefill-0", "prefill-1", "decode-0", "router"])
        #expect(cluster.processes(outside: "prefill-1") == others)
        #expect(cluster.engine("router", rank: 0)?.workers.count == 3)
        #expect(try cluster.group("prefill-1", by: 0).restarts == 0)
    }

    @Test func `a number of groups that does not fit is refused, and nothing changes`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        #expect(
            try scale(&cluster, [.prefill: 3])
                == .refused(.doesNotFit(GroupName("prefill-2"), .notEnoughNodes(needed: 8, usable: 6))))
        #expect(try cluster.machine(0).state.revision == 1)
    }

    @Test
    func
        `a mixed deployment gets two routers without a restart, and serves while one of them is down`()
        throws
    {
        var cluster = try Cluster(.mixed, nodes: 2)
        cluster.settle()
        let engines = cluster.processes
        #expect(try scale(&cluster, [.router: 2]).isAccepted)
        wait(&cluster, for: ["mixed-0", "router", "router-1"])
        #expect(cluster.processes(of: "mixed-0") == engines)
        #expect(Set(try cluster.status(0).routers.map(\.node)).count == 2)
        #expect(try !cluster.preview([.stop(GroupName("router"))], at: 0).interrupts)
        #expect(try cluster.ask(0, .propose(.stop(GroupName("router")))).isAccepted)
        cluster.wait { $0.processes(of: "router").isEmpty }
        cluster.pass(.seconds(3))
        #expect(try cluster.status(0).serving == true)
    }

    @Test func `a serving group continues if the spare to which it was to move is lost`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5) { $0.deployment.engine = .sglang }
        cluster.settle()
        let (before, spare) = (cluster.processes, cluster.spare)
        let drained = NodeID(cluster.name(try cluster.nodes(of: "decode-0")[1]))
        cluster.simulation.hosts[spare].missingWeights = [
            cluster.simulation.configuration.deployment.modelPath
        ]
        #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(1))
        cluster.simulation.crashHost(spare)
        cluster.pass(.seconds(60))
        #expect(try cluster.machine(0).state.plan?.unplaced == [])
        #expect(cluster.processes == before)
    }

    @Test func `a group that loses a node without a spare has no assignment, and says why`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        let others = cluster.processes(outside: "prefill-1")
        let lost = try cluster.nodes(of: "prefill-1")[1]
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(120)) { (try? $0.machine(0).state.plan?.unplaced.isEmpty) == false }
        cluster.pass(.seconds(5))
        let why = try cluster.group("prefill-1", by: 0).why
        #expect(
            why.hasPrefix(
                "for nodes: the deployment needs 6 nodes, but 5 are usable; \(cluster.name(lost)) is out of reach"
            ))
        #expect(try cluster.status(0).serving == true && cluster.processes == others)
    }
}
