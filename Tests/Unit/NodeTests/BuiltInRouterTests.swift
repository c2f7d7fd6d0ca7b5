// Tests which router is launched if the published one is installed, missing or not detectable.

import Base
import ClusterState
import Node
import Planning
import Profiles
import Supervision
import Testing

@testable import Simulation

@Suite struct BuiltInRouterTests {
    private static let router = GroupName("router")

    private func cluster(
        _ finding: RouterFinding?, engine: EngineKind = .sglang
    ) throws -> Cluster {
        try Cluster(.onePrefill, nodes: 4) { configuration in
            let old = configuration.deployment
            configuration.deployment = Deployment(
                profile: old.profile,
                modelPath: old.modelPath, engine: engine, policy: old.policy)
            configuration.routerFinding = finding
        }
    }

    private func note(_ node: String) -> String {
        "router: built-in, since sglang_router is not installed on \(node); pip install "
            + "sglang-router==0.3.2, then `glm-agent restart router`"
    }

    private func tells(_ cluster: Cluster, _ text: String) -> Bool {
        cluster.simulation.transcript.contains { $0.contains(text) }
    }

    private func count(_ cluster: Cluster, _ text: String) -> Int {
        cluster.simulation.transcript.filter { $0.contains(text) }.count
    }

    /// A cluster in which the router's node is still checking whether the published router is installed.
    private func searching() throws -> (cluster: Cluster, node: Int, shard: ShardID) {
        var cluster = try cluster(nil)
        cluster.wait(.seconds(60)) { tells($0, "looks for the router of router.g1.r0") }
        let node = try cluster.nodes(of: "router")[0]
        let shard = ShardID(group: Self.router, generation: Generation(1), rank: .master)
        return (cluster, node, shard)
    }

    @Test func `the built-in router replaces a missing router, and every node reports it`() throws {
        var cluster = try cluster(.missing)
        cluster.settle()
        #expect(tells(cluster, "router.g1.r0 is launched as rehearsal"), "\(cluster.story)")
        let node = cluster.name(try cluster.nodes(of: "router")[0])
        cluster.pass(.seconds(3))
        for index in cluster.indices {
            #expect(try cluster.status(index).notes == ["\(node): \(note(node))"])
            let events = try cluster.machine(index).state.ledger
            let ready = events.first { $0.kind == .ready && $0.group == Self.router }
            #expect(ready?.text.hasSuffix("s after its launch; \(note(node))") == true)
        }
        #expect(tells(cluster, "\(node): \(note(node))"), "the log of its agent")
    }

    @Test func `the built-in router does not replace a router that demands a key`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { configuration in
            let old = configuration.deployment
            var profile = old.profile
            profile.router?.arguments.append(Argument("--api-key", ["key"]))
            configuration.deployment = Deployment(
                profile: profile,
                modelPath: old.modelPath, engine: .sglang, policy: old.policy)
            configuration.routerFinding = .missing
        }
        cluster.settle()
        #expect(tells(cluster, "router.g1.r0 is launched as sglang"), "\(cluster.story)")
    }

    @Test func `the next launch uses a router that was installed later`() throws {
        var cluster = try cluster(.missing)
        cluster.settle()
        cluster.simulation.configuration.routerFinding = .published
        cluster.pass(.seconds(10))
        #expect(cluster.launches == cluster.processes.count, "what runs is not switched")
        #expect(try cluster.ask(0, .propose(.restart(Self.router))).isAccepted)
        cluster.wait { $0.processes(of: "router").contains { $0.shard.generation.value == 2 } }
        cluster.settle()
        cluster.pass(.seconds(3))
        #expect(tells(cluster, "router.g2.r0 is launched as sglang"), "\(cluster.story)")
        for index in cluster.indices { #expect(try cluster.status(index).notes == []) }
        let events = try cluster.machine(0).state.ledger
        let ready = events.last { $0.kind == .ready && $0.group == Self.router }
        #expect(ready?.generation == Generation(2) && ready?.text.contains("built-in") == false)
    }

    @Test func `a serving worker that sgl-router has not registered is named`() throws {
        var (cluster, node, shard) = try searching()
        cluster.simulation.give(.routerFound(shard, .installed(["/bin/sgl-router"])), to: node)
        cluster.settle()
        #expect(tells(cluster, "arguments translated for /bin/sgl-router"))
        cluster.simulation.give(.routerAnswered(shard, .fixed(admits: [:])), to: node)
        #expect(tells(cluster, "router: decode-0 serves at"), "\(cluster.story)")
    }

    @Test func `an installed router is launched without a note`() throws {
        var cluster = try cluster(.published)
        cluster.settle()
        cluster.pass(.seconds(3))
        #expect(tells(cluster, "router.g1.r0 is launched as sglang"), "\(cluster.story)")
        #expect(!tells(cluster, "router: "))
        #expect(try cluster.status(0).notes == [])
    }

    @Test func `the published router is launched if the check for it fails`() throws {
        var cluster = try cluster(.unknown("python exited with code 127"))
        cluster.settle()
        #expect(tells(cluster, "router.g1.r0 is launched as sglang"), "\(cluster.story)")
        #expect(tells(cluster, "it is launched as published: python exited with code 127"))
        #expect(!tells(cluster, "built-in"))
    }

    @Test func `other engines launch the router without a check for the published one`() throws {
        var cluster = try cluster(.missing, engine: .rehearsal)
        cluster.settle()
        #expect(!tells(cluster, "looks for the router"))
        #expect(try cluster.status(0).notes == [])
    }

    @Test func `a router that is stopped during the check can be launched later`() throws {
        var (cluster, node, shard) = try searching()
        #expect(try cluster.ask(node, .propose(.stop(Self.router))).isAccepted)
        cluster.wait { (try? $0.status(node).router?.state) == .stopped }
        // This answer arrives too late and must have no effect.
        cluster.simulation.give(.routerFound(shard, .missing), to: node)
        cluster.pass(.seconds(2))
        #expect(cluster.processes(of: "router").isEmpty && !tells(cluster, "is launched as"))
        cluster.simulation.configuration.routerFinding = .published
        #expect(try cluster.ask(node, .propose(.start(Self.router))).isAccepted)
        cluster.settle()
        #expect(tells(cluster, "router.g2.r0 is launched as sglang"), "\(cluster.story)")
        #expect(!tells(cluster, "built-in"))
    }

    @Test func `a second answer to the check does not launch another router`() throws {
        var (cluster, node, shard) = try searching()
        cluster.simulation.give(.routerFound(shard, .missing), to: node)
        cluster.simulation.give(.routerFound(shard, .published), to: node)
        cluster.settle()
        #expect(count(cluster, "router.g1.r0 is launched as") == 1, "\(cluster.story)")
    }

    @Test func `a restarted agent still reports the built-in router`() throws {
        var cluster = try cluster(.missing)
        cluster.settle()
        let node = try cluster.nodes(of: "router")[0]
        let name = cluster.name(node)
        cluster.simulation.crashAgent(node)
        cluster.simulation.startAgent(node)
        let shard = ShardID(group: Self.router, generation: Generation(1), rank: .master)
        cluster.simulation.give(.inherited(shard, by: nil, isBuiltInRouter: true), to: node)
        cluster.settle()
        cluster.pass(.seconds(3))
        for index in cluster.indices {
            #expect(try cluster.status(index).notes == ["\(name): \(note(name))"])
        }
    }
}

extension RouterFinding {
    fileprivate static let published = installed(["python3", "-m", "sglang_router.launch_router"])
}
