import Ascend
import Base
import ClusterState
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

/// Tests the inventories and notes of nodes in the status of every agent.
@Suite struct InventoryTests {
    private func digest(of index: Int, ill: [DieID] = []) -> InventoryDigest {
        InventoryDigest(
            superPodID: 0, serverIndex: index, dieCount: 16, unhealthyDies: ill, heldDies: [],
            software: "0123456789abcdef", kernel: "fedcba9876543210",
            weights: "0011223344556677", environment: "8899aabbccddeeff")
    }

    @Test func `every agent shows the inventory of every member, even without a leader`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        #expect(try cluster.status(0).members.allSatisfy { $0.inventory == nil })
        for index in cluster.indices {
            cluster.simulation.give(.inventoried(digest(of: index)), to: index)
        }
        cluster.pass(.seconds(2))
        for index in cluster.indices {
            let told = try cluster.status(index).members.map(\.inventory)
            #expect(told == (0..<4).map { digest(of: $0) })
        }
        // Two of four nodes can communicate, so there is no leader.
        let (one, other) = (0, 1)
        for far in 2..<4 {
            for near in [one, other] {
                cluster.simulation.cut(from: near, to: far)
                cluster.simulation.cut(from: far, to: near)
            }
        }
        cluster.pass(.seconds(12))
        cluster.simulation.give(.inventoried(digest(of: other, ill: [DieID(5)])), to: other)
        cluster.pass(.seconds(2))
        let status = try cluster.status(one)
        #expect(!status.quorum.ok)
        #expect(status.members[other].inventory?.unhealthyDies == [DieID(5)])
        #expect(status.members[3].inventory == digest(of: 3), "what it told before")
    }

    private func document(_ number: Int) -> Document { Document(["inventory": ["n": number]]) }

    /// The number in the inventory that the leader has of a node. Nil if it has none.
    private func ask(_ cluster: inout Cluster, _ index: Int, of node: Int) throws -> Int64? {
        let answer = try cluster.ask(index, .inventory(NodeID(cluster.name(node))))
        guard case .document(let document) = answer else { return nil }
        return try document.value(as: InventoryAnswer.self).inventory["n"]?.integerValue
    }

    @Test func `the leader knows the inventory of every node, whichever node leads`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        for index in cluster.indices {
            cluster.simulation.give(.inventoried(digest(of: index), document: document(index)), to: index)
        }
        cluster.pass(.seconds(2))
        for asked in cluster.indices {
            #expect(try ask(&cluster, asked, of: 3) == 3)
        }
        let leader = try #require(cluster.leader)
        cluster.simulation.crashAgent(leader)
        cluster.wait { $0.leader != nil && $0.leader != leader }
        cluster.pass(ReportSender.inventoryInterval + .seconds(2))
        let next = try #require(cluster.leader)
        for index in cluster.indices where index != leader {
            #expect(try ask(&cluster, next, of: index) == Int64(index))
        }
        let gone = NodeID(cluster.name(leader))
        #expect(
            try cluster.ask(next, .inventory(gone)) == .refused(.noInventory(gone, leader: NodeID(cluster.name(next)))))
    }

    @Test func `the last inventory of an absent node stays available`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let other = cluster.follower
        cluster.simulation.give(.inventoried(digest(of: 1), document: document(1)), to: other)
        cluster.pass(.seconds(1))
        cluster.simulation.crashAgent(other)
        cluster.pass(.seconds(5))
        let leader = try #require(cluster.leader)
        #expect(try ask(&cluster, leader, of: other) == 1)
    }

    @Test func `a node does not send its inventory too often`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let other = cluster.follower
        var told: [Int64?] = []
        for (ill, document) in [
            ([], document(1)), ([], document(2)), ([DieID(3)], document(3)),
            ([DieID(4)], Document(String(repeating: "x", count: 600 << 10))),
        ] as [([DieID], Document)] {
            cluster.simulation.give(.inventoried(digest(of: 1, ill: ill), document: document), to: other)
            cluster.pass(.seconds(1))
            told.append(try ask(&cluster, other, of: other))
        }
        #expect(told == [1, 1, 1, 1])
        cluster.pass(ReportSender.inventoryInterval)
        #expect(try ask(&cluster, other, of: other) == 3)
        #expect(cluster.simulation.transcript.contains { $0.contains("too long to be sent") })
    }

    @Test func `every status shows a node's note until the node withdraws it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let note = "vm.swappiness=0: /proc/sys/vm/swappiness is 60"
        let untuned = { NodeNote.untuned(setting: $0, wasTried: false) }
        cluster.simulation.give(.noted([untuned(note)]), to: 2)
        cluster.pass(.seconds(5))
        for index in cluster.indices {
            let status = try cluster.status(index)
            #expect(status.noteTexts == ["\(cluster.name(2)): \(note)"])
            #expect(status.ready)
        }
        cluster.simulation.give(.noted(["another", note].map(untuned)), to: 3)
        cluster.pass(.seconds(5))
        for index in cluster.indices {
            let (two, three) = (cluster.name(2), cluster.name(3))
            let notes = try cluster.status(index).noteTexts
            #expect(notes == ["\(two), \(three): \(note)", "\(three): another"])
        }
        for index in 2...3 { cluster.simulation.give(.noted([]), to: index) }
        cluster.pass(.seconds(5))
        #expect(try cluster.indices.allSatisfy { try cluster.status($0).noteTexts.isEmpty })
    }
}
