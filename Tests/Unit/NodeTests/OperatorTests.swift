// Tests the requests of operators and the answers of any node.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct OperatorTests {
    @Test func `an answer to a request from before a restart is ignored`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let asked = cluster.follower
        let numbers = try (1...2).map { _ in
            var life = try cluster.machine(asked)
            cluster.simulation.crashAgent(asked)
            cluster.simulation.startAgent(asked)
            cluster.settle()
            var actions: [NodeAction] = []
            life.step(
                .operate(RequestID(1), .confirm), at: cluster.simulation.now,
                wall: cluster.simulation.wall(of: asked), into: &actions)
            let requests = actions.compactMap { action -> RequestID? in
                guard case .send(let frame, _) = action,
                    case .request(let number, _, _)? = try? WireMessage(frame: frame)
                else { return nil }
                return number
            }
            return try #require(requests.first)
        }
        #expect(numbers[0] != numbers[1])
    }

    @Test func `an event names the node that sent the order, and its user in one line`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let (leader, sender) = (try #require(cluster.leader), cluster.follower)
        let message = WireMessage.request(RequestID(1), .propose(.start(nil)), by: "user\nbob")
        cluster.simulation.give(.frame(message.frame, from: NodeID(cluster.name(sender))), to: leader)
        cluster.pass(.seconds(5))
        let asked = try cluster.machine(sender).state.events.compactMap(\.askedBy)
        #expect(asked == [Requester(name: "user bob", node: NodeID(cluster.name(sender)))])
    }

    @Test func `an operator can stop, start and restart a group through any node`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { $0.sharesStore() }
        cluster.settle()
        let group = GroupName("decode-0")
        let prefill = cluster.processes(of: "prefill-0")
        for index in cluster.indices {
            #expect(try cluster.ask(index, .propose(.stop(group))).isAccepted)
            cluster.wait { $0.processes(of: "decode-0").isEmpty }
            cluster.wait { (try? $0.group("decode-0", by: index).state) == .stopped }
            #expect(try cluster.ask(index, .propose(.start(group))).isAccepted)
            cluster.settle()
            let before = try cluster.group("decode-0", by: index).generation
            #expect(try cluster.ask(index, .propose(.restart(group))).isAccepted)
            cluster.wait { (try? $0.group("decode-0", by: index).generation) == before + 1 }
            cluster.settle()
        }
        #expect(cluster.processes(of: "prefill-0") == prefill)
    }

    @Test func `a stopped group does not serve, and the cluster is not ready`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        let steps: [(Order, String)] = [
            (.stop(GroupName("prefill-1")), "prefill-1 is stopped by the operator"),
            (.stop(GroupName("decode-0")), "decode-0 is stopped by the operator; no decode group serves"),
        ]
        var expected: [String] = []
        for (order, reason) in steps {
            #expect(try cluster.ask(1, .propose(order)).isAccepted)
            expected.append(reason)
            cluster.wait { (try? $0.status(2).reasons) == expected }
            #expect(try !cluster.status(2).ready)
        }
        #expect(try cluster.ask(1, .propose(.stop(nil))).isAccepted)
        cluster.wait { $0.processes.isEmpty }
        #expect(try cluster.status(2).reasons == ["the deployment is stopped by the operator"])
        #expect(try !cluster.status(2).ready)
        #expect(try cluster.ask(1, .propose(.start(nil))).isAccepted)
        cluster.settle()
        #expect(try cluster.status(2).groups.allSatisfy { $0.restarts == 0 })
    }

    @Test func `every node answers an order with its consequences`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        for index in cluster.indices {
            let generation = try cluster.group("decode-0", by: index).generation
            let answer = try cluster.ask(index, .propose(.restart(GroupName("decode-0"))))
            #expect(answer.text == "decode-0: restart agreed. Watch: glm-agent status")

            cluster.wait { (try? $0.group("decode-0", by: index).generation) == generation + 1 }
            cluster.settle()
        }
    }

    @Test func `an operator can stop and start the whole deployment`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        #expect(try cluster.ask(2, .propose(.stop(nil))).isAccepted)
        cluster.wait { $0.processes.isEmpty }
        #expect(try cluster.status(1).wanted == .stopped)
        cluster.pass(.seconds(10))
        #expect(cluster.processes.isEmpty)
        #expect(try cluster.ask(3, .propose(.start(nil))).isAccepted)
        cluster.settle()
    }

    @Test func `an operator can restart a group that has failed too often`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.restartBudget = 1
            $0.failsAtStart = { $0.group.name == "decode-0" && $0.generation.value == 1 }
        }
        cluster.wait { (try? $0.group("decode-0", by: 1).state) == .failed }
        cluster.pass(.seconds(10))
        #expect(try cluster.group("decode-0", by: 1).generation == 1)
        #expect(try cluster.ask(1, .propose(.restart(GroupName("decode-0")))).isAccepted)
        cluster.settle()
        #expect(try cluster.group("decode-0", by: 1).generation == 2)
    }

    @Test func `an order for an unknown group is refused`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let group = GroupName("decode-9")
        #expect(try cluster.ask(0, .propose(.stop(group))).refusal == .notFound)
        #expect(try cluster.ask(1, .propose(.restart(group))).refusal == .notFound)
        let log = OperatorRequest.log(shard: "decode-9/0", lastLines: 1, from: nil)
        #expect(try cluster.ask(2, log).refusal == .notFound)
    }

    @Test func `the answer to a misspelt group or shard lists similar and all names`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        #expect(
            try cluster.ask(0, .propose(.restart(GroupName("prefil-0")))).text
                == "there is no group \"prefil-0\"; did you mean \"prefill-0\"? "
                + "There are: prefill-0, decode-0, router")
        #expect(
            try cluster.ask(1, .log(shard: "decod-0/1", lastLines: 1, from: nil)).text
                == "there is no shard \"decod-0/1\"; did you mean \"decode-0/1\"? There are: "
                + "prefill-0/0, prefill-0/1, decode-0/0, decode-0/1, router/0")
    }

    @Test func `any node can explain the place of each rank`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        for index in cluster.indices {
            let explanation = try #require(try cluster.machine(index).planExplanation)
            #expect(explanation.ranks[0].reason == .configuredOrder)
            #expect(explanation.unplaced.isEmpty)
            #expect(explanation.idle.map(\.isSpare) == [true])
        }
    }

    @Test func `without a leader a request is refused, and the shards keep running`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let before = cluster.processes
        let second = try ["prefill-0", "decode-0"].map { try cluster.nodes(of: $0)[1] }
        let alone = try #require(second.first { $0 != cluster.leader })
        cluster.simulation.isolate(alone)
        cluster.pass(.seconds(20))
        let answer = try cluster.ask(alone, .propose(.stop(nil)))
        #expect(answer.refusal == .unavailable)
        #expect(cluster.processes == before)
        let status = try cluster.status(alone)
        #expect(!status.quorum.ok && status.leader == nil)
        #expect(status.reasons.first?.contains("no quorum") == true)
    }

    @Test func `a request that a lost leader never answers fails within the time limit`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let leader = try #require(cluster.leader)
        cluster.simulation.isolate(leader)
        let answer = try cluster.ask(leader, .propose(.stop(nil)))
        #expect(answer.refusal == .timedOut || answer.refusal == .unavailable)
    }

    @Test(arguments: [true, false])
    func `the answer to an unconfirmed order says that it may still be carried out`(asksLeader: Bool) throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settleAndRest()
        let leader = try #require(cluster.leader)
        let asked = asksLeader ? leader : cluster.follower
        // The leader has not noticed yet that the other nodes are unreachable.
        for index in cluster.indices where index != asked { cluster.simulation.isolate(index) }
        let answer = try cluster.ask(asked, .propose(.restart(GroupName("decode-0"))))
        #expect(answer.refusal == .timedOut)
        let text = answer.text
        #expect(text.contains("; it may still be done"), "\(text)")
        #expect(text.contains("did not answer") == !asksLeader, "\(text)")
    }

    @Test func `a proposal is forgotten when a snapshot replaces its log entry`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5) { configuration in
            (configuration.logLimit, configuration.tailEntriesLimit) = (8, 0)
        }
        cluster.settleAndRest()
        let old = try #require(cluster.leader)
        cluster.simulation.isolate(old)
        let id = cluster.simulation.ask(old, .propose(.start(nil)))
        #expect(try cluster.openProposals(of: old) > 0)
        let others = cluster.indices.filter { $0 != old }
        cluster.wait { cluster in
            others.contains { cluster.simulation.machines[$0]?.consensus.role == .leader }
        }
        let asked = try #require(others.first { cluster.simulation.machines[$0]?.consensus.role == .leader })
        for _ in 0..<20 { #expect(try cluster.ask(asked, .propose(.start(nil))).isAccepted) }
        cluster.simulation.repair { $0.network.heal() }
        cluster.settle()
        cluster.wait { $0.simulation.answers[id] != nil }
        #expect(try cluster.openProposals(of: old) == 0)
    }

    @Test func `a node confirms a read after it has applied all committed entries`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        for index in cluster.indices {
            let other = (index + 1) % 4
            #expect(try cluster.ask(other, .propose(.stop(nil))).isAccepted)
            let agreed = try cluster.machine(other).appliedIndex
            guard case .confirmed(let known) = try cluster.ask(index, .confirm) else {
                Issue.record("node \(index) confirms nothing")
                continue
            }
            #expect(known >= agreed)
            #expect(try cluster.machine(index).appliedIndex >= agreed)
        }
    }

    @Test func `a leader that was replaced without knowing it confirms no read`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let old = try #require(cluster.leader)
        cluster.simulation.isolate(old)
        #expect(try cluster.machine(old).consensus.role == .leader, "for a moment still")
        #expect(try cluster.ask(old, .confirm).refusal != nil)
    }

    @Test func `the log of a shard is read on the node that wrote it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        for index in cluster.indices {
            for name in ["prefill-0/1", "prefill-0.g1.r1"] {
                let request = OperatorRequest.log(shard: name, lastLines: 5, from: nil)
                let answer = try cluster.ask(index, request)
                #expect(answer == .log(text: "log of prefill-0.g1.r1\n", next: 1))
            }
        }
    }

    @Test func `every node shows all shards and the age of its data`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        cluster.pass(.seconds(3))
        let follower = cluster.follower
        let status = try cluster.status(follower)
        #expect(try #require(status.ageSeconds) < 2)
        #expect(status.groups.flatMap(\.ranks).allSatisfy { $0.state == .ready && $0.pid != nil })
        cluster.simulation.isolate(follower)
        cluster.pass(.seconds(12))
        #expect(try #require(try cluster.status(follower).ageSeconds) > 10)
    }

    @Test func `a changed file has no effect, even if every node has it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let before = cluster.processes
        var new = cluster.simulation.configuration.deployment
        new.modelPath = "/models/another"
        for index in cluster.indices { cluster.simulation.replaceFile(of: index, by: new) }
        cluster.pass(.seconds(60))
        #expect(try cluster.machine(0).state.revision == 1)
        #expect(cluster.processes == before)
    }
}
