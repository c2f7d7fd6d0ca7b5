// Tests that all ranks of a group get their arguments for the one version of SGLang that their nodes have.

import Ascend
import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing

@testable import Simulation

@Suite struct InstalledSGLangTests {
    private static let translated = "with arguments translated for"

    private func cluster(
        _ engine: EngineKind = .sglang, version: String, hasGate: Bool = true
    ) throws -> Cluster {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.deployment.engine = engine
            $0.restartBudget = 1
            if !hasGate { $0.deployment.policy.launchGate = .off }
        }
        install(version, on: &cluster)
        return cluster
    }

    private func install(_ version: String, on cluster: inout Cluster) {
        for index in cluster.indices { cluster.simulation.hosts[index].sglang = .known(version) }
    }

    private func lines(_ cluster: Cluster, with text: String) -> [String] {
        cluster.simulation.transcript.filter { $0.contains(text) }
    }

    @Test(arguments: [true, false])
    func `the arguments are translated for a newer version`(hasGate: Bool) throws {
        var cluster = try cluster(version: "0.5.20", hasGate: hasGate)
        cluster.settle()
        let told = lines(cluster, with: "\(Self.translated) SGLang 0.5.20: ")
        #expect(told.count == 4 && told.contains { $0.contains("--cuda-graph-bs-decode") })
    }

    @Test func `a version in the profile's own range gets the arguments unchanged`() throws {
        var cluster = try cluster(version: "0.5.12.post1")
        cluster.settle()
        #expect(lines(cluster, with: Self.translated).isEmpty)
    }

    @Test func `a build from git gets the arguments of the neighbouring versions`() throws {
        var cluster = try cluster(version: "0.5.23.dev1+gabc1234")
        cluster.settle()
        let told = lines(cluster, with: "\(Self.translated) SGLang 0.5.23.dev1+gabc1234: ")
        #expect(told.count == 4 && told.contains { $0.contains("--attn-dp-size") }, "\(told)")
    }

    @Test func `a group waits with the reason if the profile refuses its version`() throws {
        var cluster = try cluster(version: "0.5.8")
        cluster.pass(.seconds(30))
        #expect(try cluster.group("prefill-0", by: 0).why.contains("0.5.8 is older"))
        #expect(cluster.launches == 0)
    }

    @Test(
        arguments: [
            (
                Fact.known("main-a3"),
                "node-4: cannot tell its version of SGLang: Python says \"main-a3\""
            ),
            (
                .unknown(Gap(.timedOut, "python3", "no answer")),
                "version of SGLang: python3: no answer"
            ),
            (.known("0.5.18"), "sglang: 0.5.20 on node-3, 0.5.18 on node-4"),
        ], [true, false])
    func `a group waits and says so while one node has no version or another one`(
        node: (sglang: Fact<String>, why: String), hasGate: Bool
    ) throws {
        var cluster = try cluster(version: "0.5.20", hasGate: hasGate)
        cluster.simulation.hosts[3].sglang = node.sglang
        cluster.pass(.seconds(30))
        let group = try cluster.group("decode-0", by: 0)
        #expect(group.state == .waiting && group.generation == 0)
        #expect(group.why.contains(node.why), "\(group.why)")
        install("0.5.20", on: &cluster)
        cluster.settle()
    }

    @Test(arguments: [Fact.known("0.5.20"), .unknown(Gap(.timedOut, "python3", "no answer"))])
    func `a version that changes after the gate starts no rank and is no failure`(
        sglang: Fact<String>
    ) throws {
        var cluster = try cluster(version: "0.5.18")
        let decode = GroupName("decode-0")
        cluster.simulation.invariants.operatorTouched(decode)
        let end = cluster.simulation.now + .seconds(30)
        func isLaunched(_ machine: NodeMachine?) -> Bool {
            machine?.state.current(of: decode) != nil
        }
        while !cluster.simulation.machines.contains(where: isLaunched), cluster.simulation.now < end
        {
            cluster.pass(.microseconds(100))
        }
        let late = cluster.leader == 3 ? 2 : 3
        cluster.simulation.hosts[late].sglang = sglang
        cluster.pass(.seconds(20))
        #expect(lines(cluster, with: "\(cluster.name(late)) launches decode-0").isEmpty)
        let record = try cluster.machine(0).state.record(of: decode)
        #expect(record.generation == Generation(1) && !record.hasCurrent && record.failures == 0)
        install("0.5.20", on: &cluster)
        cluster.settle()
    }

    @Test func `other engines ignore the version of SGLang`() throws {
        var cluster = try cluster(.rehearsal, version: "0.5.8")
        cluster.settle()
    }

    @Test func `the next launch uses a version that was installed in the meantime`() throws {
        var cluster = try cluster(version: "0.5.12.post1")
        cluster.settle()
        install("0.5.20", on: &cluster)
        #expect(try cluster.ask(0, .propose(.restart(GroupName("decode-0")))).isAccepted)
        cluster.pass(.seconds(3))
        cluster.settle()
        let told = lines(cluster, with: "\(Self.translated) SGLang 0.5.20: ")
        #expect(told.count == 2 && told.allSatisfy { $0.contains("decode-0.g2") }, "\(told)")
    }
}
