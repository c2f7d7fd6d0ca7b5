// The launch gate examines the nodes for the agreed deployment, and does so before a serving group ends for it.

import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing

@testable import Simulation

@Suite struct GatedRolloutTests {
    private static let path = "/models/new"
    private var cluster: Cluster
    private let old: Deployment
    private var new: Deployment

    init() throws {
        cluster = try Cluster(.onePrefill, nodes: 4) { $0.deployment.engine = .sglang }
        cluster.settleAndRest()
        old = try #require(try cluster.machine(0).state.deployment)
        new = old
        new.modelPath = Self.path
    }

    private mutating func apply(_ deployment: Deployment, atOnce: Bool = false) throws {
        #expect(try cluster.ask(0, .propose(.apply(deployment, Strategy(isAtOnce: atOnce)))).isAccepted)
    }

    private mutating func waitForNewEngines() {
        cluster.wait(.seconds(120)) { cluster in
            let engines = cluster.processes(of: "prefill-0").union(cluster.processes(of: "decode-0"))
            return engines.count == 4 && engines.allSatisfy { $0.shard.generation.value > 1 }
                && (try? cluster.status(0).ready) == true
        }
    }

    @Test(arguments: [false, true], [[0, 1, 2, 3], [3]])
    mutating func `weights that a node lacks end no serving group, and the status names them`(
        atOnce: Bool, lacking: [Int]
    ) throws {
        let running = cluster.processes
        for index in lacking { cluster.simulation.hosts[index].missingWeights = [Self.path] }
        try apply(new, atOnce: atOnce)
        cluster.pass(.seconds(40))
        #expect(cluster.processes == running)
        let missing = "the directory of the weights is missing: \(Self.path)"
        for index in cluster.indices {
            #expect(try cluster.status(index).rollout?.waits?.contains(missing) == true)
            let group = try cluster.group("prefill-0", by: index)
            #expect(group.state == .ready && group.why.contains(missing), "\(group.why)")
        }

        for index in lacking { cluster.simulation.hosts[index].missingWeights = [] }
        waitForNewEngines()
    }

    @Test mutating func `the previous deployment ends the wait without a restart`() throws {
        let running = cluster.processes
        cluster.simulation.hosts[3].missingWeights = [Self.path]
        try apply(new)
        cluster.pass(.seconds(10))
        try apply(old)
        cluster.pass(.seconds(10))
        #expect(cluster.processes == running)
        #expect(try cluster.status(0).rollout == nil)
        #expect(try cluster.group("decode-0", by: 0).gate.isEmpty)
    }

    @Test mutating func `a group that the new profile lacks serves until its successor can start`() throws {
        let running = cluster.processes
        new.profile = try SimulationConfiguration.scenario(
            seed: 1, profileName: "glm-5.1-w4a8-16p-in3k5-out1k5-50ms", asPublished: true
        ).deployment.profile
        for index in cluster.indices {
            cluster.simulation.hosts[index].missingWeights = [Self.path]
        }
        try apply(new)
        cluster.pass(.seconds(40))
        #expect(cluster.processes == running)
        #expect(try cluster.group("mixed-0", by: 0).why.contains(Self.path))

        for index in cluster.indices { cluster.simulation.hosts[index].missingWeights = [] }
        cluster.wait(.seconds(120)) { (try? $0.group("mixed-0", by: 0).state) == .ready }
    }

    @Test mutating func `missing old weights do not keep the groups from starting on the new ones`() throws {
        for index in cluster.indices {
            cluster.simulation.hosts[index].missingWeights = [old.modelPath]
        }
        try apply(new)
        waitForNewEngines()
    }

    @Test mutating func `dies that are busy while the old engines run do not hold up the change`() throws {
        cluster.simulation.configuration.obstacleChance = 2
        let running = cluster.processes(of: "prefill-0")
        try apply(new)
        cluster.wait { $0.processes.isDisjoint(with: running) }
    }

    @Test mutating func `a change that waits for its weights is rolled back if a group must restart`() throws {
        let prefill = cluster.processes(of: "prefill-0")
        for index in cluster.indices {
            cluster.simulation.hosts[index].missingWeights = [Self.path]
        }
        try apply(new)
        cluster.pass(.seconds(10))
        try cluster.killShard("decode-0", rank: 1)
        cluster.pass(.seconds(5))
        cluster.settle()
        #expect(try cluster.machine(0).state.deployment == old)
        #expect(try cluster.status(0).undone?.why.contains(Self.path) == true)
        #expect(cluster.processes(of: "prefill-0") == prefill)
    }
}
