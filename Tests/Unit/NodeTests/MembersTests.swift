// Tests changes of the nodes while the cluster serves.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct MembersTests {
    /// A 1P1D cluster with this number of nodes, and additional servers that run nothing.
    private func cluster(_ nodes: Int, newcomers: Int = 0, seed: UInt64 = 1) throws -> Cluster {
        var cluster = try Cluster(.onePrefill, nodes: nodes, seed: seed) {
            $0.newcomerCount = newcomers
        }
        cluster.settle()
        cluster.wait { (try? $0.roster().isAgreed) == true }
        return cluster
    }

    @Test func `the first leader commits the nodes, and later the files no longer matter`() throws {
        let cluster = try cluster(4)
        let machine = try cluster.machine(cluster.follower)
        #expect(machine.state.roster.nodes == cluster.simulation.nodes)
        #expect(machine.state.roster.serial == 1)
        #expect(machine.consensus.hasRecordedParticipants)
    }

    @Test func `a cluster grows from four to six nodes and shrinks again without a restart`() throws {
        var cluster = try cluster(4, newcomers: 2)
        let before = cluster.processes
        for index in [4, 5] {
            cluster.simulation.addNode(index)
            cluster.wait { (try? $0.role(of: index)) == (index == 4 ? .voter : .learner) }
            cluster.wait { (try? $0.status(index).ready) == true }
        }
        #expect(try cluster.status(5).members.map(\.role).filter { $0 == .voter }.count == 5)
        let asked = cluster.follower
        for index in [5, 4] {
            let answer = try cluster.ask(asked, .members(.remove(NodeID(cluster.name(index)), isForced: false)))
            #expect(answer.isAccepted, "\(answer)")
            cluster.wait { (try? $0.status(asked).members.count) == index }
            cluster.wait { (try? $0.machine(index).isRemoved) == true }
            let status = try cluster.status(index)
            #expect(!status.ready)
            #expect(status.reasons.first?.contains("was removed from the cluster") == true)
        }
        cluster.pass(.seconds(5))
        #expect(cluster.processes == before)
        #expect(try cluster.machine(asked).consensus.participants.all.count == 4)
    }

    @Test func `a group with a rank on a revoked node ends, although no spare can take the rank`() throws {
        var cluster = try cluster(4)
        let leader = try #require(cluster.leader)
        let group = try #require(
            cluster.machine(leader).state.plan?.groups.first {
                $0.role.isEngine && $0.ranks[0].node.name != cluster.name(leader)
            })
        let answer = try cluster.ask(leader, .members(.revoke(group.ranks[0].node)))
        #expect(answer.isAccepted, "\(answer)")
        cluster.pass(.seconds(2))
        let reason = try cluster.machine(leader).state.record(of: group.name).lastEnd
        #expect(reason?.text.hasSuffix("is revoked") == true, "\(cluster.story)")
    }

    @Test func `a removed node follows a new leader when it is added again`() throws {
        var cluster = try cluster(7)
        let old = try #require(cluster.leader)
        let next = NodeID(cluster.name((old + 1) % 5))
        let node = cluster.simulation.nodes[6]
        #expect(try cluster.ask(old, .members(.remove(node.node, isForced: false))).isAccepted)
        cluster.wait { (try? $0.machine(6).isRemoved) == true }
        #expect(try cluster.ask(old, .members(.lead(next))).isAccepted)
        cluster.pass(.seconds(10))
        #expect(try cluster.ask(old, .members(.add(node))).isAccepted)
        cluster.wait { (try? $0.machine(6).consensus.leader) == next }
    }

    @Test func `a node that was removed during its absence learns of it when it returns`() throws {
        var cluster = try cluster(5)
        let gone = cluster.spare
        cluster.simulation.crashAgent(gone)
        cluster.pass(.seconds(3))
        let asked = try #require(cluster.leader)
        let order = MembersOrder.remove(NodeID(cluster.name(gone)), isForced: false)
        #expect(try cluster.ask(asked, .members(order)).isAccepted)
        cluster.wait { (try? $0.machine(asked).consensus.participants.all.count) == 4 }
        let term = try cluster.machine(asked).consensus.term
        cluster.simulation.startAgent(gone)
        cluster.wait { (try? $0.machine(gone).isRemoved) == true }
        cluster.pass(.seconds(10))
        // Voters compare logs, and the log of this node may be the longest.
        cluster.wait { (try? $0.machine(gone).consensus.role) == .preCandidate }
        #expect(try cluster.machine(asked).consensus.term == term, "it deposes nobody")
        #expect(try cluster.status(asked).members.count == 4)
        let add = MembersOrder.add(cluster.simulation.nodes[gone])
        #expect(try cluster.ask(asked, .members(add)).isAccepted)
        cluster.wait { (try? $0.role(of: gone)) == .voter }
        cluster.wait { (try? $0.status(gone).ready) == true }
    }

    @Test func `a present spare gets a rank, and a node whose agent never ran does not`() throws {
        var cluster = try cluster(4, newcomers: 2)
        cluster.simulation.addNode(5)
        cluster.wait { (try? $0.status(5).ready) == true }
        // An unfinished change of the voters would block the next order.
        cluster.wait { (try? $0.role(of: 5)) == .voter }
        let leader = try #require(cluster.leader)
        let absent = cluster.simulation.nodes[4]
        #expect(try cluster.ask(leader, .members(.add(absent))).isAccepted)
        let holder = try #require(cluster.indices.first { $0 < 4 && $0 != leader })
        let remove = MembersOrder.remove(NodeID(cluster.name(holder)), isForced: true)
        #expect(try cluster.ask(leader, .members(remove)).isAccepted)
        cluster.wait {
            (try? $0.machine(leader).state.ranks(of: $0.simulation.nodes[5].node).isEmpty) == false
        }
        #expect(try cluster.machine(leader).state.ranks(of: absent.node).isEmpty)
    }

    @Test func `a running node that was removed and added again can be cordoned`() throws {
        var cluster = try cluster(5)
        let gone = cluster.spare
        let node = NodeID(cluster.name(gone))
        let asked = try #require(cluster.leader)
        #expect(try cluster.ask(asked, .members(.remove(node, isForced: false))).isAccepted)
        cluster.wait { (try? $0.machine(asked).consensus.participants.all.count) == 4 }
        let add = MembersOrder.add(cluster.simulation.nodes[gone])
        #expect(try cluster.ask(asked, .members(add)).isAccepted)
        cluster.wait { (try? $0.role(of: gone)) == .voter }
        let cordon = try cluster.ask(asked, .propose(.cordon(node, .cordon)))
        #expect(cordon.isAccepted, "\(cordon)")
    }

    /// A cluster with an unreachable node whose rank the spare has taken, while the engine of the unreachable node
    /// still runs. The seed decides whether such an engine ends or hangs, so several seeds are tried.
    private func clusterWithLostEngine() throws -> (Cluster, victim: Int) {
        for seed in UInt64(1)...30 {
            var cluster = try cluster(5, seed: seed)
            let victim = try #require(try cluster.nodes(of: "decode-0").first)
            let spare = cluster.spare
            cluster.simulation.isolate(victim)
            cluster.wait(.seconds(60)) {
                (try? $0.nodes(of: "decode-0").contains(spare)) == true
            }
            cluster.wait { (try? $0.group("decode-0", by: spare).state) == .ready }
            if !cluster.simulation.hosts[victim].engines.isEmpty { return (cluster, victim) }
        }
        throw NoLostEngine()
    }

    private struct NoLostEngine: Error {}

    @Test func `a removed node ends its engines of old generations when it returns`() throws {
        var (cluster, victim) = try clusterWithLostEngine()
        let prefill = cluster.processes(of: "prefill-0")
        let asked = try #require(
            cluster.indices.first {
                $0 != victim && cluster.simulation.machines[$0]?.consensus.role == .leader
            })
        let order = MembersOrder.remove(NodeID(cluster.name(victim)), isForced: false)
        #expect(try cluster.ask(asked, .members(order)).isAccepted)
        cluster.wait { (try? $0.machine(asked).consensus.participants.all.count) == 4 }
        // Its agent restarts in the meantime, so it knows only what is on its disk.
        cluster.simulation.crashAgent(victim)
        cluster.simulation.startAgent(victim)
        cluster.simulation.repair { $0.network.heal() }
        cluster.wait { $0.simulation.hosts[victim].engines.isEmpty }
        #expect(cluster.processes(of: "prefill-0") == prefill)
        cluster.wait { (try? $0.status(asked).ready) == true }
    }

    @Test func `an unsafe change is refused with the reason and the remedy`() throws {
        var cluster = try cluster(4)
        let leader = try #require(cluster.leader)
        let asked = cluster.follower
        let holder = try #require(try cluster.nodes(of: "prefill-0").first)
        let node = NodeID(cluster.name(holder))
        let held = try cluster.ask(asked, .members(.remove(node, isForced: false)))
        #expect(held.refusal == .unsafe)
        #expect(held.text.contains("rank 0 of prefill-0"))
        #expect(held.text.contains("--force"))
        let misspelt = try cluster.ask(asked, .members(.promote(NodeID("nod-1"))))
        #expect(misspelt.refusal == .notFound)
        #expect(misspelt.text.contains("did you mean \"node-1\""))
        let elsewhere = ConfiguredNode(node: node, address: "10.9.9.9")
        let known = try cluster.ask(asked, .members(.add(elsewhere)))
        #expect(known.refusal == .unsafe)
        #expect(known.text.contains("is a node of the cluster already, at "))
        // Two of four nodes are absent. Without a third node, nothing could be committed.
        let away = try #require(cluster.indices.first { $0 != leader && $0 != asked })
        cluster.simulation.crashHost(away)
        cluster.pass(.seconds(3))
        let last = try cluster.ask(leader, .members(.remove(NodeID(cluster.name(asked)), isForced: true)))
        #expect(last.isAccepted, "two of three answer then: \(last.text)")
        let more = try cluster.ask(leader, .members(.remove(NodeID(cluster.name(leader)), isForced: true)))
        #expect(!more.isAccepted)
    }

    @Test func `an order that changes nothing is accepted, and the answer says so`() throws {
        var cluster = try cluster(4)
        let leader = NodeID(cluster.name(try #require(cluster.leader)))
        let asked = cluster.follower
        let node = NodeID(cluster.name(asked))
        #expect(try cluster.ask(asked, .members(.demote(node))).isAccepted)
        cluster.wait { (try? $0.role(of: asked)) == .learner }
        let serial = try cluster.roster().serial
        let orders: [MembersOrder] = [
            .add(cluster.simulation.nodes[asked]), .promote(leader), .demote(node), .lead(leader),
        ]
        for order in orders {
            let answer = try cluster.ask(asked, .members(order))
            #expect(answer.isAccepted && answer.text.contains("nothing changes"), "\(answer)")
        }
        #expect(try cluster.roster().serial == serial)
    }

    @Test func `the leader can be removed, and it leaves after the removal is committed`() throws {
        var cluster = try cluster(5)
        let leader = try #require(cluster.leader)
        let before = cluster.processes
        let isSpare = leader == cluster.spare
        let order = MembersOrder.remove(NodeID(cluster.name(leader)), isForced: true)
        #expect(try cluster.ask(cluster.follower, .members(order)).isAccepted)
        cluster.wait(.seconds(60)) { (try? $0.machine(leader).isRemoved) == true }
        let next = try #require(
            cluster.indices.first {
                $0 != leader && cluster.simulation.machines[$0]?.consensus.role == .leader
            })
        cluster.wait(.seconds(60)) { (try? $0.status(next).ready) == true }
        if isSpare { #expect(cluster.processes == before) }
        #expect(try cluster.status(next).members.count == 4)
    }

    @Test func `a spare takes the rank of a removed node, and no other group restarts`() throws {
        var cluster = try cluster(5)
        let victim = try #require(try cluster.nodes(of: "decode-0").last)
        let spare = cluster.spare
        let prefill = cluster.processes(of: "prefill-0")
        let order = MembersOrder.remove(NodeID(cluster.name(victim)), isForced: true)
        #expect(try cluster.ask(cluster.follower, .members(order)).isAccepted)
        cluster.wait { (try? $0.nodes(of: "decode-0").contains(spare)) == true }
        cluster.wait { (try? $0.group("decode-0", by: spare).state) == .ready }
        cluster.wait { $0.simulation.hosts[victim].engines.isEmpty }
        #expect(cluster.processes(of: "prefill-0") == prefill)
    }

    @Test func `a group stays on a removed node that is back, if its successors fail`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 6) { $0.breaksLoneRestarts = true }
        cluster.settleAndRest()
        let leader = try #require(cluster.leader)
        let removed = cluster.simulation.nodes[try #require(cluster.nodes(of: "decode-0").first { $0 != leader })]
        let before = cluster.processes
        #expect(try cluster.ask(leader, .members(.remove(removed.node, isForced: true))).isAccepted)
        cluster.wait { $0.processes != before }
        #expect(try cluster.ask(leader, .members(.add(removed))).isAccepted)
        cluster.settle(within: .seconds(120))
        #expect(cluster.processes == before)
    }

    @Test func `an operator can move the leadership and the votes`() throws {
        var cluster = try cluster(5)
        let leader = try #require(cluster.leader)
        let other = cluster.follower
        let node = NodeID(cluster.name(other))
        #expect(try cluster.ask(leader, .members(.lead(node))).isAccepted)
        cluster.wait { $0.leader == other }
        let demoted = NodeID(cluster.name(leader))
        #expect(try cluster.ask(other, .members(.demote(demoted))).isAccepted)
        cluster.wait { (try? $0.role(of: leader)) == .learner }
        let lead = try cluster.ask(other, .members(.lead(demoted)))
        #expect(lead.refusal == .unsafe)
        #expect(try cluster.ask(other, .members(.promote(demoted))).isAccepted)
        cluster.wait { (try? $0.role(of: leader)) == .voter }
    }

    @Test func `a file with other nodes is reported and has no effect`() throws {
        var cluster = try cluster(5)
        let index = cluster.spare
        let nonMember = ConfiguredNode(node: NodeID("node-9"), address: "10.0.0.9")
        cluster.simulation.hosts[index].listed = [cluster.simulation.nodes[index], nonMember]
        cluster.simulation.crashAgent(index)
        cluster.simulation.startAgent(index)
        let asked = try #require(cluster.indices.first { $0 != index })
        cluster.wait {
            (try? $0.status(asked).members[index].fileDifferences?.contains("node-9")) == true
        }
        #expect(
            try cluster.status(asked).noteTexts.contains {
                $0.contains("lacks node-1") || index == 0
            })
        #expect(try cluster.machine(index).members == cluster.simulation.nodes)
    }

    @Test func `a file with another super pod is reported`() throws {
        var cluster = try cluster(5)
        let index = cluster.spare
        cluster.simulation.hosts[index].listed = cluster.simulation.nodes.map {
            ConfiguredNode(node: $0.node, address: $0.address, superPod: "pod-7")
        }
        cluster.simulation.crashAgent(index)
        cluster.simulation.startAgent(index)
        let asked = try #require(cluster.indices.first { $0 != index })
        cluster.wait {
            (try? $0.status(asked).members[index].fileDifferences?
                .contains("has super_pod pod-7 for node-1, and none is agreed")) == true
        }
    }

    @Test func `a file with other settings than the leader's file is reported`() throws {
        var cluster = try cluster(5)
        let index = cluster.spare
        for each in cluster.indices {
            cluster.simulation.hosts[each].settings = [
                FileSetting("notify", each == index ? "off" : "checksum 1"),
                FileSetting("preflight", "off"),
            ]
            cluster.simulation.crashAgent(each)
            cluster.simulation.startAgent(each)
        }
        cluster.wait { $0.leader != nil }
        if cluster.leader == index {
            let other = NodeID(cluster.name((index + 1) % 5))
            cluster.pass(.seconds(5))
            #expect(try cluster.ask(index, .members(.lead(other))).isAccepted)
            cluster.wait { $0.leader != nil && $0.leader != index }
        }
        let leader = cluster.name(try #require(cluster.leader))
        let text =
            "its file has other settings than that of \(leader), which leads: notify is off "
            + "here and checksum 1 there; "
        let asked = try #require(cluster.indices.first { $0 != index })
        cluster.wait {
            (try? $0.status(asked).members[index].fileDifferences?.hasPrefix(text)) == true
        }
        let notes = try cluster.status(asked).noteTexts.filter { $0.contains("other settings") }
        #expect(notes.count == 1 && notes.first?.hasPrefix(cluster.name(index)) == true)
        // All files are compared with the leader's file. If this node leads, all others differ.
        let lead = MembersOrder.lead(NodeID(cluster.name(index)))
        #expect(try cluster.ask(asked, .members(lead)).isAccepted)
        cluster.wait { cluster in
            cluster.leader == index
                && cluster.indices.allSatisfy { each in
                    let told = try? cluster.status(each).members[each].fileDifferences
                    let differs = told?.contains("checksum 1 here and off there") == true
                    return differs == (each != index)
                }
        }
    }

    @Test
    func `a node finds nodes that were added during its absence and are not in its file`() throws {
        var cluster = try cluster(5, newcomers: 1)
        let away = cluster.spare
        cluster.simulation.crashAgent(away)
        cluster.simulation.addNode(5)
        cluster.wait { (try? $0.machine($0.leader ?? 0).consensus.participants.all.count) == 6 }
        // The new node gets the vote of the absent node, and then it becomes the leader.
        cluster.wait {
            (try? $0.machine($0.leader ?? 0).consensus.quorum.contains(NodeID("node-6"))) == true
        }
        let asked = try #require(cluster.leader)
        #expect(try cluster.ask(asked, .members(.lead(NodeID("node-6")))).isAccepted)
        cluster.wait { $0.leader == 5 }
        cluster.simulation.startAgent(away)
        cluster.wait { (try? $0.machine(away).consensus.leader) == NodeID("node-6") }
        cluster.wait { (try? $0.status(away).ready) == true }
    }
}

extension Cluster {
    fileprivate func roster() throws -> Roster {
        try machine(leader ?? 0).state.roster
    }

    /// The role of a node in the status of the leader.
    fileprivate func role(of index: Int) throws -> ClusterStatus.Member.Role? {
        try status(leader ?? 0).members.first { $0.node == name(index) }?.role
    }
}
