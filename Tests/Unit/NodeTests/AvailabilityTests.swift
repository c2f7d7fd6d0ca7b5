// Tests the status of groups that are unreachable, hang or wait.

import Base
import ClusterState
import Consensus
import Diagnosis
import Node
import Supervision
import Testing

@testable import Simulation

@Suite struct AvailabilityTests {
    private func settled(_ shape: Shape = .onePrefill, nodes: Int = 4, hangChance: Double? = nil) throws -> Cluster {
        var cluster = try Cluster(shape, nodes: nodes) {
            if let hangChance { $0.hangChance = hangChance }
        }
        cluster.settle()
        return cluster
    }

    @Test func `the status says that everything serves`() throws {
        var cluster = try settled()
        cluster.pass(.seconds(3))
        for index in cluster.indices {
            let status = try cluster.status(index)
            #expect(status.serving == true)
            #expect(status.groups.allSatisfy { $0.availability.serving == true })
            #expect(
                status.groups.allSatisfy {
                    !$0.availability.isStale && $0.availability.ageSeconds != nil
                })
        }
    }

    @Test(arguments: [[0], [1], [2], [3], [0, 1, 2, 3]])
    func `a restarted agent never reports a serving engine as down`(agents: [Int]) throws {
        var cluster = try settled()
        cluster.pass(.seconds(3))
        for agent in agents { cluster.simulation.crashAgent(agent) }
        for agent in agents { cluster.simulation.startAgent(agent) }
        var said: Set<Bool?> = []
        for _ in 0..<1500 {
            for agent in agents {
                let status = try cluster.status(agent)
                said.insert(status.serving)
                #expect(status.serving != false, "\(status.reasons)")
                #expect(!status.reasons.contains { $0.contains("has yet to agree") })
            }
            cluster.pass(.milliseconds(10))
        }
        #expect(said == [nil, true], "it is not known first, and then it is")
    }

    @Test func `with an absent agent the cluster serves but is not ready`() throws {
        var cluster = try settled()
        let away = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.crashAgent(away)
        let asked = try #require(cluster.indices.first { $0 != away })
        cluster.wait { (try? $0.group("decode-0", by: asked).state) == .degraded }
        let status = try cluster.status(asked)
        #expect(!status.ready && status.serving == true)
        #expect(try cluster.group("decode-0", by: asked).availability.serving == true)
        #expect(status.reasons.contains { $0.hasPrefix("decode-0 serves, but is degraded") })
    }

    @Test func `without a leader no other node claims that an engine answers`() throws {
        var cluster = try settled()
        let last = try cluster.nodes(of: "prefill-0")[0]
        for index in cluster.indices where index != last { cluster.simulation.crashAgent(index) }
        cluster.pass(.seconds(20))
        let status = try cluster.status(last)
        let decode = try cluster.group("decode-0", by: last)
        #expect(status.serving == nil && decode.availability.serving == nil)
        #expect(decode.availability.isStale && decode.availability.ageSeconds ?? 0 >= 10)
        #expect(!decode.why.contains("the engine answers"), "\(decode.why)")
        #expect(decode.why.contains(" ago, not checked now"), "\(decode.why)")
        let own = try cluster.group("prefill-0", by: last)
        #expect(own.availability.serving == true, "its rank 0 is here, and is asked by its own agent")
    }

    @Test func `every node shows a rank without an agent as unwatched, even without a quorum`() throws {
        var cluster = try settled(nodes: 5)
        let decode = try cluster.nodes(of: "decode-0")
        let left = try [cluster.nodes(of: "prefill-0")[0], decode[0]]
        // The leader notices the absence before the quorum is lost, so no node has a report of this agent.
        cluster.simulation.crashAgent(decode[1])
        cluster.pass(.seconds(8))
        for index in cluster.indices where index != decode[1] && !left.contains(index) {
            cluster.simulation.crashAgent(index)
        }
        cluster.pass(.seconds(20))
        for index in left {
            #expect(try !cluster.status(index).quorum.ok)
            let ranks = try cluster.group("decode-0", by: index).ranks
            #expect(ranks.map(\.state) == [.ready, .unwatched], "\(ranks)")
            #expect(ranks[1].why == "the agent of \(cluster.name(decode[1])) is out of reach")
            let other = try cluster.group("prefill-0", by: index).ranks
            #expect(other.map(\.state) == [.ready, .unwatched], "\(other)")
        }
    }

    @Test func `a restarted agent reports since when its engine serves`() throws {
        var cluster = try settled()
        let node = try cluster.nodes(of: "decode-0")[0]
        let before = try cluster.group("decode-0", by: node).ranks[0].since
        cluster.pass(.seconds(60))
        cluster.simulation.crashAgent(node)
        cluster.pass(.seconds(2))
        cluster.simulation.startAgent(node)
        cluster.settle()
        let after = try cluster.group("decode-0", by: node).ranks[0].since
        let earlier = try #require(before)
        let now = try #require(after)
        #expect(now - earlier < .seconds(5), "\(earlier) \(now)")
    }

    @Test func `no rank of a group that stops is shown as loading`() throws {
        var cluster = try settled()
        #expect(try cluster.ask(0, .propose(.stop(GroupName("decode-0"), Strategy()))).isAccepted)
        for _ in 0..<300 {
            try #require(try !cluster.group("decode-0", by: 0).ranks.contains { $0.state == .loading })
            cluster.pass(.milliseconds(10))
        }
    }

    @Test func `the end of a generation names the rank whose process is stopped`() throws {
        var cluster = try settled()
        let processes = cluster.processes(of: "decode-0")
        let master = try #require(processes.first { $0.shard.rank == .master })
        let other = try #require(processes.first { $0.shard.rank.value == 1 })
        cluster.simulation.wedge(cluster.index(master.node), master.shard)
        let seen = SchedulerReport(
            expected: 16, running: 16, ended: [], endedAt: nil, blocked: BlockedProcesses(stopped: [.init(77)]))
        cluster.simulation.give(.shard(other.shard, .schedulers(seen)), to: cluster.index(other.node))
        cluster.wait(.seconds(120)) { (try? $0.group("decode-0", by: 0).lastFailure) != nil }
        let failure = try #require(cluster.group("decode-0", by: 0).lastFailure)
        #expect(failure.rank == 1 && failure.node == other.node)
        #expect(failure.why.hasPrefix("rank 1 on \(other.node): the main process (process 77) is"))
        #expect(failure.diagnosis?.kind == "process-stopped")
        #expect(failure.diagnosis?.rank == NodeRank(1))
    }

    @Test func `a new leader does not use old observations of an earlier leader`() throws {
        var roles: Set<RaftRole> = []
        for seed in 1...60 as ClosedRange<UInt64> where seed <= 8 || roles.count < 2 {
            var cluster = try Cluster(.onePrefill, nodes: 4, seed: seed)
            cluster.settle()
            cluster.pass(.seconds(3))
            let groups = ["decode-0", "prefill-0"]
            let group = try #require(groups.first { try cluster.nodes(of: $0)[0] != cluster.leader })
            let last = try cluster.nodes(of: group)[0]
            let others = cluster.indices.filter { $0 != last }
            for index in others { cluster.simulation.crashAgent(index) }
            cluster.pass(.seconds(12))
            try cluster.killShard(group, rank: 0)
            for index in others { cluster.simulation.startAgent(index) }
            // This is the first moment with a leader, which has not sent its view yet.
            let limit = cluster.simulation.now + .seconds(20)
            while try cluster.machine(last).consensus.leader == nil, cluster.simulation.now < limit {
                cluster.pass(.microseconds(200))
            }
            roles.insert(try cluster.machine(last).consensus.role)
            let status = try cluster.status(last)
            #expect(!status.ready && status.serving != true, "seed \(seed)")
        }
        #expect(roles == [.leader, .follower], "it leads itself, or follows another")
    }

    @Test func `a leader that leaves does not report its own engines as unreachable`() throws {
        var cluster = try settled()
        let leader = try #require(cluster.leader)
        cluster.pass(.seconds(3))
        cluster.simulation.give(.leave, to: leader)
        cluster.simulation.give(.tick, to: leader)
        let status = try cluster.status(leader)
        let name = cluster.name(leader)
        #expect(status.groups.contains { $0.ranks.contains { $0.node == name } })
        #expect(!status.groups.contains { $0.why.contains("\(name) is out of reach") })
        #expect(status.groups.allSatisfy { $0.state == .ready }, "\(status.groups.map(\.why))")
    }

    @Test func `a lost scheduler and a lost node are explained with a remedy`() throws {
        // The remaining ranks log nothing about the loss.
        var cluster = try settled(hangChance: 1)
        let other = try #require(cluster.processes(of: "prefill-0").first { $0.shard.rank.value == 1 })
        let index = cluster.index(other.node)
        let wall = cluster.simulation.wall(of: index)
        let seen = SchedulerReport(
            expected: 16, running: 15, ended: [SchedulerID("TP19", die: 3)], endedAt: EndTime(wall))
        cluster.simulation.invariants.engineFailed(other.shard)
        cluster.simulation.give(.shard(other.shard, .schedulers(seen)), to: index)
        cluster.wait { (try? $0.group("prefill-0", by: 0).lastFailure) != nil }
        let failure = try #require(cluster.group("prefill-0", by: 0).lastFailure)
        #expect(failure.diagnosis?.kind == "scheduler-lost" && failure.rank == 1)
        cluster.settle()

        let lost = try cluster.nodes(of: "decode-0")[1]
        let asked = try #require(cluster.indices.first { $0 != lost })
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(60)) {
            (try? $0.group("decode-0", by: asked).lastFailure?.kind) == .nodeLost
        }
        let loss = try #require(cluster.group("decode-0", by: asked).lastFailure)
        #expect(loss.diagnosis?.kind == "node-lost")
        #expect(loss.diagnosis?.node.name == cluster.name(lost))
    }

    @Test func `the explanation of an ended process uses only its exit status`() {
        let ends: [(status: Supervision.ExitStatus, title: String)] = [
            (.code(1), "the process ended by itself"), (.code(255), "the process ended by itself"),
            (.code(137), "the process was killed"), (.signal(9), "the process was killed"),
            (.signal(15), "the process was killed"), (.signal(11), "the process crashed"),
            (.signal(7), "the process crashed with a bus error"),
            (.unknown, "the process ended, and the reason is unknown"),
        ]
        for end in ends {
            let kind = end.status.failureKind
            #expect(FailureKind.ends.contains(kind.id) && kind.title == end.title, "\(end.status)")
            // Only a bus error proves a problem with memory.
            if end.status == .signal(7) { continue }
            #expect(!(kind.meaning + kind.remedy).contains("memory"), "nobody has seen that")
        }
    }

    @Test func `the status shows the time of the next launch after a failure`() throws {
        var cluster = try settled()
        try cluster.killShard("decode-0", rank: 1)
        cluster.wait { (try? $0.group("decode-0", by: 0).state) == .backoff }
        for index in cluster.indices {
            cluster.wait { (try? $0.group("decode-0", by: index).availability.nextLaunch) != nil }
            #expect(try cluster.group("decode-0", by: index).availability.serving == false)
            let reasons = try cluster.status(index).reasons
            #expect(reasons.contains { $0.hasPrefix("decode-0 is down until its next launch") })
        }
    }

    @Test func `while a group waits for a lost node, the status names the spare for its rank`() throws {
        var cluster = try settled(nodes: 5, hangChance: 1)
        let spare = cluster.spare
        let lost = try cluster.nodes(of: "decode-0")[0]
        cluster.simulation.crashHost(lost)
        let text = " at most; then \(cluster.name(spare)) takes rank 0"
        cluster.wait { (try? $0.group("decode-0", by: spare).why.hasSuffix(text)) == true }
        cluster.wait { (try? $0.nodes(of: "decode-0")[0]) == spare }
    }

    @Test func `if no rank runs any more, the status says when the spare takes over`() throws {
        var cluster = try settled(nodes: 5, hangChance: 1)
        let spare = cluster.spare
        let lost = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(2))
        try cluster.killShard("decode-0", rank: 0)
        let text = "which holds rank 1; \(cluster.name(spare)) takes rank 1 at "
        cluster.wait { (try? $0.group("decode-0", by: spare).why.contains(text)) == true }
    }

    @Test func `the status says if no other node can take the rank`() throws {
        var cluster = try settled()
        let lost = try cluster.nodes(of: "decode-0")[1]
        let asked = try #require(cluster.indices.first { $0 != lost })
        // If the other rank hangs, the generation ends only when the plan has given up the node.
        cluster.simulation.configuration.hangChance = 0
        cluster.simulation.crashHost(lost)
        let text = "which holds rank 1; no other node can take it"
        cluster.wait { (try? $0.group("decode-0", by: asked).why.contains(text)) == true }
    }

    @Test func `a restart because of the transfer store is not shown as a failure`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        try cluster.killShard("prefill-0", rank: 1)
        cluster.wait(.seconds(60)) { (try? $0.group("decode-0", by: 0).generation) == 2 }
        let group = try cluster.group("decode-0", by: 0)
        #expect(group.lastFailure == nil)
        #expect(group.lastRestart?.cause == .dependency)
    }
}
