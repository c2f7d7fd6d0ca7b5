// Tests that the arguments of an engine match the SGLang version on its node.

import Base
import ClusterState
import Node
import Planning
import Profiles
import Supervision
import Testing

@testable import Simulation

@Suite struct InstalledSGLangTests {
    private func cluster(
        _ engine: EngineKind = .sglang, version: String
    ) throws -> Cluster {
        let version = try #require(Version(version))
        let cluster = try Cluster(.onePrefill, nodes: 4) { configuration in
            configuration.sglang = .version(version)
            let old = configuration.deployment
            configuration.deployment = Deployment(
                profile: old.profile,
                modelPath: old.modelPath, engine: engine, policy: old.policy)
        }
        return cluster
    }

    @Test func `the arguments are translated for a newer version`() throws {
        var cluster = try cluster(version: "0.5.20")
        cluster.settle()
        let told = cluster.simulation.transcript.filter {
            $0.contains("with arguments translated for SGLang 0.5.20: ")
        }
        #expect(told.count >= 4)
        #expect(told.contains { $0.contains("--cuda-graph-bs-decode") })
    }

    @Test func `a version in the profile's own range gets the arguments unchanged`() throws {
        var cluster = try cluster(version: "0.5.12.post1")
        cluster.settle()
        #expect(
            !cluster.simulation.transcript.contains { $0.contains("with arguments translated for") }
        )
    }

    @Test func `a shard fails with the reason if its version is refused`() throws {
        var cluster = try cluster(version: "0.5.8")
        // This test does not check the invariants, because they do not allow a group to end without a fault.
        cluster.simulation.advance(upTo: .seconds(60)) { simulation in
            simulation.transcript.contains { $0.contains("0.5.8 is older") }
        }
        #expect(
            cluster.simulation.transcript.contains { $0.contains("0.5.8 is older") },
            "\(cluster.story)")
        #expect(cluster.processes.isEmpty && cluster.launches == 0)
    }

    @Test func `a build from git gets the arguments of the neighbouring versions`() throws {
        var cluster = try cluster(version: "0.5.23.dev1+gabc1234")
        cluster.settle()
        let told = cluster.simulation.transcript.filter {
            $0.contains("with arguments translated for SGLang 0.5.23.dev1+gabc1234: ")
        }
        #expect(told.count >= 4 && told.contains { $0.contains("--attn-dp-size") }, "\(told)")
    }

    @Test func `a shard with an unreadable version is not started and reports the reason`() throws {
        var cluster = try cluster(version: "0.5.20")
        for index in cluster.indices {
            cluster.simulation.hosts[index].sglang = .unreadable("main-a3")
        }
        let why = "says that its SGLang is \"main-a3\", which is no version"
        // This test does not check the invariants, because they do not allow a group to end without a fault.
        cluster.simulation.advance(upTo: .seconds(60)) { simulation in
            simulation.transcript.contains { $0.contains(why) }
        }
        #expect(cluster.simulation.transcript.contains { $0.contains(why) }, "\(cluster.story)")
        #expect(cluster.processes.isEmpty && cluster.launches == 0)
    }

    @Test func `other engines ignore the version of SGLang`() throws {
        var cluster = try cluster(.rehearsal, version: "0.5.8")
        cluster.settle()
    }

    @Test func `the next launch uses a version that was installed in the meantime`() throws {
        var cluster = try cluster(version: "0.5.12.post1")
        cluster.settle()
        let version = try #require(Version("0.5.20"))
        for index in cluster.indices {
            cluster.simulation.hosts[index].sglang = .version(version)
        }
        try cluster.killShard("decode-0", rank: 0)
        cluster.pass(.seconds(3))
        cluster.settle()
        let told = cluster.simulation.transcript.filter {
            $0.contains("with arguments translated for SGLang 0.5.20: ")
        }
        #expect(told.count == 2 && told.allSatisfy { $0.contains("decode-0.g2") }, "\(told)")
    }

    @Test func `a failed version check does not delay the launch and is repeated later`() throws {
        var cluster = try cluster(version: "0.5.20")
        for index in cluster.indices {
            cluster.simulation.hosts[index].sglang = .unknown("gave no answer in 30 s")
        }
        cluster.settle()
        #expect(
            !cluster.simulation.transcript.contains { $0.contains("with arguments translated for") }
        )
        for index in cluster.indices { cluster.simulation.hosts[index].sglang = nil }
        try cluster.killShard("decode-0", rank: 0)
        cluster.pass(.seconds(3))
        cluster.settle()
        #expect(
            cluster.simulation.transcript.contains { $0.contains("with arguments translated for") })
    }

    @Test func `a shard that is stopped during the version check was never started`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { configuration in
            let old = configuration.deployment
            configuration.deployment = Deployment(
                profile: old.profile,
                modelPath: old.modelPath, engine: .sglang, policy: old.policy)
            configuration.sglang = nil
        }
        cluster.wait { tells($0, "looks for the SGLang of decode-0.g1.r0") }
        let decode = GroupName("decode-0")
        #expect(try cluster.ask(0, .propose(.stop(decode))).isAccepted)
        cluster.wait { (try? $0.group("decode-0", by: 0).state) == .stopped }
        #expect(cluster.processes(of: "decode-0").isEmpty)
        let late = ShardID(group: decode, generation: Generation(1), rank: .master)
        let node = try cluster.nodes(of: "decode-0")[0]
        cluster.simulation.give(.sglangFound(late, .unknown("late")), to: node)
        cluster.pass(.seconds(2))
        #expect(cluster.processes(of: "decode-0").isEmpty, "an answer too late starts nothing")
    }

    private func tells(_ cluster: Cluster, _ text: String) -> Bool {
        cluster.simulation.transcript.contains { $0.contains(text) }
    }
}
