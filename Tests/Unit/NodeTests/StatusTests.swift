// Tests the quorum, the differences between files, the notes and their order in the status.

import Base
import ClusterState
import Supervision
@testable import Node
import Planning
import Profiles
import Testing
import WireProtocol

@testable import Simulation

@Suite struct StatusTests {
    @Test
    func `a new leader counts only the voters that are present`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let first = try #require(cluster.leader)
        let gone = try #require(cluster.indices.last { $0 != first })
        cluster.simulation.crashHost(gone)
        cluster.pass(.seconds(10))
        cluster.simulation.crashHost(first)
        cluster.wait { $0.leader != nil && $0.leader != first }
        let quorum = try cluster.status(try #require(cluster.leader)).quorum
        #expect(quorum.have < 5 && quorum.voters == 5 && quorum.need == 3)
        #expect(quorum.missing.contains(cluster.name(gone)))
        cluster.pass(.seconds(10))
        for index in cluster.indices where index != gone && index != first {
            let quorum = try cluster.status(index).quorum
            #expect(quorum.have == 3 && quorum.ok)
            #expect(quorum.missing == [gone, first].sorted().map(cluster.name))
        }
    }

    @Test func `without a quorum the status names the missing voters and the needed number`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        for index in 2..<5 { cluster.simulation.crashHost(index) }
        cluster.pass(.seconds(20))
        let missing = (2..<5).map(cluster.name).joined(separator: ", ")
        #expect(
            try cluster.status(0).reasons.first
                == "no quorum: 2 of 5 voters are here, 3 are needed, missing: \(missing); "
                + "engines continue to run, and nothing is restarted")
    }

    /// All reasons that the nodes report while enough voters are present and there is no leader.
    private func reasonsWithoutLeader(
        _ cluster: inout Cluster, for limit: Duration, every step: Duration
    ) throws -> Set<String> {
        var reasons: Set<String> = []
        let end = cluster.simulation.now + limit
        while cluster.simulation.now < end {
            cluster.pass(step)
            for index in cluster.indices where cluster.simulation.machines[index] != nil {
                let quorum = try cluster.status(index).quorum
                #expect(quorum.ok == (quorum.why == nil))
                #expect(quorum.why?.hasSuffix(" ") != true, "the list of names is empty")
                if !quorum.ok, quorum.have >= quorum.need { reasons.insert(quorum.why ?? "") }
            }
        }
        return reasons
    }

    @Test func `during an election the status says that the nodes elect a leader`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        cluster.simulation.crashHost(try #require(cluster.leader))
        let reasons = try reasonsWithoutLeader(&cluster, for: .seconds(10), every: .milliseconds(10))
        #expect(
            reasons.contains {
                $0.hasSuffix("; they are electing a leader, which takes a few seconds")
            })
    }

    @Test func `the status names a voter on probation if it prevents an election`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        for index in 0..<3 { cluster.simulation.crashHost(index) }
        cluster.simulation.loseDisk(2)
        cluster.simulation.repair { $0.boot(2) }
        let reasons = try reasonsWithoutLeader(&cluster, for: .seconds(40), every: .milliseconds(200))
        #expect(cluster.leader == nil)
        #expect(
            reasons.contains(
                "an election needs 3 voters with an intact Raft log. Intact: node-4, node-5. New or copied disk: "
                    + "node-3. Unreachable: node-1, node-2. Start the agent on one unreachable node"
            ), "\(reasons)")
        let notes = try cluster.status(2).noteTexts
        #expect(notes.contains { $0.contains("knows again what is agreed. Leave") }, "\(notes)")
    }

    @Test func `the status marks the spares, and shows each taint with its cause and its end`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 7)
        cluster.settle()
        #expect(try cluster.ask(0, .propose(.cordon(NodeID("node-7"), .cordon))).isAccepted)
        for generation in UInt64(2)...3 {
            try cluster.killShard("decode-0", rank: 1)
            cluster.wait { (try? $0.group("decode-0", by: 0).generation) == generation }
            cluster.settle()
        }
        let members = try cluster.status(cluster.follower).members
        #expect(members.filter(\.isSpare).map(\.node) == ["node-4", "node-6"])
        let crash = try #require(cluster.group("decode-0", by: 0).lastFailure)
        // The wall clock and the clock of the log are each rounded to milliseconds.
        let until = try #require(members[3].taints.first?.until)
        #expect(abs((until - crash.time - Limits.failureMemory).inSeconds) < 0.002)
        let taints: [ClusterStatus.Taint] = [
            .init(
                cause: .failures, effect: .preferNoSchedule,
                why: "the failures of decode-0 point to it",
                until: until),
            .init(cause: .order, effect: .noSchedule, why: "an operator has cordoned it", until: nil),
        ]
        #expect(members.map(\.taints) == [[], [], [], [taints[0]], [], [], [taints[1]]])
    }

    @Test func `a reason does not introduce an empty list of names`() {
        #expect([NodeID]().names(after: "; missing: ").isEmpty)
        #expect([NodeID("a")].names(after: "; missing: ") == "; missing: a")
    }

    @Test func `reasons that need an operator come before temporary ones`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.restartBudget = 1
            $0.failsAtStart = { $0.group.name == "decode-0" }
        }
        cluster.wait { (try? $0.group("decode-0", by: 1).state) == .failed }
        #expect(try cluster.ask(1, .propose(.restart(GroupName("prefill-0")))).isAccepted)
        cluster.wait { (try? $0.group("prefill-0", by: 1).state) == .starting }
        let reasons = try cluster.status(1).reasons
        #expect(reasons.first?.contains("an operator must restart") == true, "\(reasons)")
        #expect(reasons.dropFirst().first?.hasPrefix("prefill-0 ") == true)
        #expect(!reasons.contains { $0.contains("its log ends") })
    }

    @Test func `a note of several nodes appears once, and a warning stands above it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        for index in [0, 2, 3] {
            cluster.simulation.give(.noted([.untuned(setting: "swap is on", wasTried: false)]), to: index)
        }
        cluster.simulation.give(.noted([.missingScript(path: "/a.sh")]), to: 1)
        cluster.pass(.seconds(5))
        let nodes = [0, 2, 3].map(cluster.name).joined(separator: ", ")
        #expect(
            try cluster.status(1).noteTexts
                == [
                    "\(cluster.name(1)): /a.sh does not exist; engines start without it",
                    "\(nodes): swap is on",
                ])
    }

    @Test func `files that allow no engine are one error, which comes first`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        cluster.simulation.give(.noted([.untuned(setting: "swap is on", wasTried: false)]), to: 0)
        for index in 1...3 {
            let node = NodeID("node-\(index + 1)")
            cluster.simulation.give(.noted([.notAllowed(.unlisted("/data/next", in: .settings, on: node))]), to: index)
        }
        cluster.pass(.seconds(5))
        let notes = try cluster.status(0).notes
        #expect(notes.map(\.severity) == [.error, .info])
        #expect(notes.first?.nodes == ["node-2", "node-3", "node-4"])
    }

    @Test func `files with a deployment that was never applied are one note, until it is applied`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        var new = try cluster.machine(0).configuration.deployment
        new.policy.timing.settleAfter = .seconds(77)
        for index in 0..<2 { cluster.simulation.replaceFile(of: index, by: new) }
        cluster.pass(.seconds(10))
        let status = try cluster.status(3)
        #expect(
            status.noteTexts == [
                "the deployment in the file of node-1, node-2 was never applied. It differs from "
                    + "revision 1 on node-1 in timing.settle_after. To compare them, run there: "
                    + "glm-agent apply --dry-run agent.yaml"
            ])
        #expect(status.members.allSatisfy { $0.fileDifferences == nil })
        #expect(try cluster.ask(0, .propose(.apply(new))).isAccepted)
        cluster.pass(.seconds(10))
        #expect(try cluster.status(0).noteTexts == [], "the other files have revision 1")
    }

    @Test func `without a leader the status says that the plan waits for the leader`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4, starts: false)
        cluster.simulation.repair { $0.boot(0) }
        cluster.pass(.seconds(10))
        let machine = try cluster.machine(0)
        let missing = "1 of 4 voters are here, 3 are needed, missing: node-2, node-3, node-4"
        #expect(machine.planNotes == ["only a leader can plan, and there is none: \(missing)"])
        let status = try cluster.status(0)
        #expect(status.profile == nil)
        #expect(status.noteTexts.first?.contains(Shape.onePrefill.rawValue) == true, "\(status.noteTexts)")
        #expect(status.quorum.why == missing)
        #expect(status.reasons.count == 1, "the plan waits for the leader alone: \(status.reasons)")
    }
}
