// Tests nodes whose store differs from the leader's, or has a row that they cannot read.

import Base
import CBOR
import ClusterState
import Consensus
import Node
import Planning
import StateStore
import Testing

@testable import Simulation

@Suite struct StateRepairTests {
    private var cluster: Cluster

    /// Every node writes a snapshot after each entry.
    init() throws {
        cluster = try Cluster(.onePrefill, nodes: 4) { $0.logLimit = 1 }
        cluster.settle()
        cluster.pass(.seconds(5))
    }

    /// Restarts the agents of these nodes from changed snapshots.
    private mutating func restart(_ nodes: [Int], from change: ([UInt8]) throws -> [UInt8]) throws {
        for index in nodes {
            cluster.simulation.crashAgent(index)
            let old = try #require(cluster.simulation.hosts[index].disk.snapshot)
            cluster.simulation.hosts[index].disk.snapshot = Snapshot(
                index: old.index, term: old.term, state: try change(old.state), participants: old.participants)
        }
        for index in nodes { cluster.simulation.startAgent(index) }
        cluster.pass(.seconds(10))
    }

    @Test mutating func `a follower whose store differs says so, and keeps the leader's snapshot`() throws {
        let (follower, running) = (cluster.follower, cluster.processes)
        let path = Array(cluster.simulation.configuration.deployment.modelPath.utf8)
        try restart([follower]) { $0.replacing(path, with: path.dropLast() + [UInt8(ascii: "#")]) }
        let agreed = try cluster.machine(#require(cluster.leader)).state
        #expect(try cluster.machine(follower).state == agreed)
        #expect(try cluster.ask(follower, .propose(.start(nil))).isAccepted)
        cluster.pass(.seconds(5))
        #expect(Replica(on: cluster.simulation.hosts[follower].disk).state.deployment == agreed.deployment)
        let told = cluster.simulation.transcript.filter { $0.contains("the agreed state differed") }
        #expect(told.count == 1 && told[0].contains("\(cluster.name(follower)): "), "\(told)")
        let notes = try cluster.status(follower).noteTexts
        #expect(notes == [])
        #expect(cluster.processes == running)
    }

    @Test mutating func `a row that the nodes cannot read is a note, and the cluster goes on`() throws {
        try restart(Array(cluster.indices)) {
            var store = try StateStore(decoding: $0)
            store.apply(Transaction(basedOn: store.version, writes: [Write("event/new", [0xFF])]))
            return store.encoded
        }
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.group("decode-0", by: 0).generation) == 2 }
        cluster.settle()
        let note = "cannot use 1 of the agreed rows, such as event/new: it cannot be decoded"
        #expect(try cluster.status(0).noteTexts.contains { $0.contains(note) })
    }

    @Test
    mutating func
        `an instance that no node can read keeps serving while they look for a leader that can`()
        throws
    {
        let running = cluster.processes
        try restart(Array(cluster.indices)) {
            var store = try StateStore(decoding: $0)
            store.apply(Transaction(basedOn: store.version, writes: [Write("instance/decode-0 a1", [0xFF])]))
            return store.encoded
        }
        #expect(cluster.processes == running)
        #expect(cluster.simulation.transcript.contains { $0.contains("cannot read all agreed rows") })
    }
}
