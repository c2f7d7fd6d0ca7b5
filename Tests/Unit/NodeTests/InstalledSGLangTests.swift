// Tests that each rank gets its arguments for the SGLang of its node, and that no version keeps a group waiting.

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

    private func cluster(_ engine: EngineKind = .sglang, version: String, hasGate: Bool = true) throws -> Cluster {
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

    @Test(
        arguments: [
            Fact.known("0.0.0.dev7+gabc1234"), .known("main-a3"),
            .unknown(Gap(.timedOut, "python3", "no answer")),
        ], [true, false])
    func `an SGLang that tells nothing gets the profile as it is written, with a warning`(
        sglang: Fact<String>, hasGate: Bool
    ) throws {
        var cluster = try cluster(version: "", hasGate: hasGate)
        for index in cluster.indices { cluster.simulation.hosts[index].sglang = sglang }
        cluster.settle()
        #expect(lines(cluster, with: Self.translated).isEmpty)
        #expect(lines(cluster, with: "so it gets them as the profile has them").count == 4)
    }

    @Test func `a version below the profile's range is launched`() throws {
        var cluster = try cluster(version: "0.5.8")
        cluster.settle()
    }

    @Test(arguments: [(Fact.known("0.5.18"), 3), (.unknown(Gap(.timedOut, "python3", "")), 4)])
    func `a node gets the arguments for its own version, or else for that of its group`(
        sglang: Fact<String>, translated: Int
    ) throws {
        var cluster = try cluster(version: "0.5.20")
        cluster.simulation.hosts[3].sglang = sglang
        cluster.settle()
        #expect(lines(cluster, with: "\(Self.translated) SGLang 0.5.20: ").count == translated)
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
