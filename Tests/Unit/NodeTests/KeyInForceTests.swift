// Where the routers run while the nodes have different API keys.

import Base
import ClusterState
import Node
import Planning
import Profiles
import Testing
import WireProtocol

@testable import Simulation

@Suite struct KeyInForceTests {
    @Test func `one of two nodes cannot choose the key`() throws {
        var cluster = try Cluster(.mixed, nodes: 2) {
            $0.deployment.profile = $0.deployment.profile.demandingKey(in: "/k").scaled(to: [.router: 2])
        }
        cluster.settleAndRest()
        let (first, second) = (cluster.processes(of: "router"), try #require(cluster.processes(of: "router-1").first))
        var stale = AgentReport.Keys(inFile: .init(plain: "o"))
        stale.ofRouters[second.shard.id] = .init(plain: "o")
        cluster.simulation.give(.keysRead(.init(inFile: .init(plain: "n"))), to: 0)
        cluster.simulation.give(.keysRead(stale), to: 1)
        let file = FileFingerprint(settings: [NamedValue("api_key", "n")], keyFile: "/k")
        #expect(try cluster.ask(0, .propose(.recordFile(AppliedFile(file)))).isAccepted)
        cluster.pass(.seconds(30))
        #expect(cluster.processes(of: "router") == first && cluster.processes(of: "router-1") == [second])
    }

    @Test func `a router that restarts does not wait for the stopped agent of an engine`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settleAndRest()
        cluster.simulation.crashAgent(0)
        cluster.pass(.seconds(10))
        #expect(try cluster.ask(1, .propose(.restart(GroupName("router"), .atOnce))).isAccepted)
        cluster.wait { $0.processes(of: "router").contains { $0.shard.generation.value == 2 } }
    }

    /// `f` has the secret and a forged tag, `h` has the secret, and `t` has only a token. The router runs on the first
    /// node with an earlier key. The last node records its own key.
    @Test(arguments: [("hhhf", false, [true]), ("httf", false, [false]), ("httth", true, [])])
    func `nodes that cannot compare a key neither choose nor block it, and status names a forger`(
        kinds: String, isReplaced: Bool, namesAuthor: [Bool]
    ) throws {
        var cluster = try Cluster(.onePrefill, nodes: kinds.count) {
            $0.deployment.profile = $0.deployment.profile.demandingKey(in: "/k")
        }
        cluster.settleAndRest()
        let router = try #require(cluster.processes(of: "router").first)
        let keyed = kinds.map { ["h": "kaaa-new", "f": "kfff-own"][$0] }
        for (index, key) in keyed.enumerated() {
            var keys = AgentReport.Keys(inFile: .init(plain: "new", keyed: key))
            if index == 0 { keys.ofRouters[router.shard.id] = .init(plain: "old", keyed: "kaaa-old") }
            cluster.simulation.give(.keysRead(keys), to: index)
        }
        let author = kinds.count - 1
        let file = FileFingerprint(settings: [NamedValue("api_key", try #require(keyed[author]))], keyFile: "/k")
        let applied = AppliedFile(file, former: FileFingerprint(settings: [], keyFile: nil))
        cluster.simulation.invariants.operatorTouched(router.shard.group)
        #expect(try cluster.ask(author, .propose(.recordFile(applied))).isAccepted)
        cluster.pass(.seconds(30))
        #expect(cluster.processes(of: "router").map(\.shard.generation.value) == [isReplaced ? 2 : 1])
        let notes = try cluster.status(1).notes.filter { $0.trouble == "file" }.map(\.text)
        #expect(notes.allSatisfy { $0.contains("secret_file") }, "\(notes)")
        #expect(notes.map { $0.hasSuffix("distrust \(cluster.name(author))") } == namesAuthor, "\(notes)")
    }

    /// The router runs on the first node. Each letter of `files` is the key of one node, and `n` has replaced `r`.
    @Test(arguments: [
        ("nnnn", "n", 0, false), ("onnn", "n", 0, false), ("nnnn", "o", 0, true), ("onnn", "o", 2, true),
        ("onon", "o", 0, false), ("ooon", "o", 0, false), ("rrrn", "r", 0, false),
    ])
    func `a router with another key is replaced on a node with the right one, if most nodes have that`(
        files: String, ofRouter: String, node: Int, isReplaced: Bool
    ) throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.deployment.profile = $0.deployment.profile.demandingKey(in: "/etc/glm-agent/api-key")
        }
        cluster.settleAndRest()
        let engines = cluster.processes(outside: "router")
        let router = try #require(cluster.processes(of: "router").first)
        for (index, key) in files.enumerated() {
            var keys = AgentReport.Keys(inFile: .init(plain: String(key)))
            if index == 0 { keys.ofRouters[router.shard.id] = .init(plain: ofRouter) }
            cluster.simulation.give(.keysRead(keys), to: index)
        }
        let file = { FileFingerprint(settings: [NamedValue("api_key", $0)], keyFile: "/etc/glm-agent/api-key") }
        let applied = AppliedFile(file("n"), former: file("r"))
        cluster.simulation.invariants.operatorTouched(router.shard.group)
        #expect(try cluster.ask(cluster.follower, .propose(.recordFile(applied))).isAccepted)
        cluster.pass(.seconds(30))
        #expect(cluster.processes(of: "router").map(\.node) == [cluster.name(node)])
        #expect(cluster.processes(of: "router").map(\.shard.generation.value) == [isReplaced ? 2 : 1])
        #expect(cluster.processes(outside: "router") == engines)
        let isDoubted = try cluster.status(cluster.follower).notes.contains { $0.text.contains("does not count") }
        #expect(isDoubted == (files.count { $0 != "n" } >= 2))
        let named = try cluster.status(cluster.follower).notes.filter { $0.trouble == "file" }.flatMap(\.nodes)
        #expect(named == zip(cluster.indices, files).filter { $1 != "n" }.map { cluster.name($0.0) })
    }
}
