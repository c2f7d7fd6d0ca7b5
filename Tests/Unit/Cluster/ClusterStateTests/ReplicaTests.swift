// The state as rows of the store.

import Base
import CBOR
import ClusterState
import Planning
import StateStore
import Supervision
import Testing

@Suite struct ReplicaTests {
    @Test func `a replica follows the leader in every table, and its snapshot restores it`() throws {
        var (state, replica) = (Fixture.planned, Replica())
        func commit(
            sourceLocation: SourceLocation = #_sourceLocation, _ change: (inout ReplicatedState) -> Void
        ) throws {
            change(&state)
            replica.apply(replica.transaction(to: state))
            try #require(replica.state == state, sourceLocation: sourceLocation)
        }
        // Neither these names nor numbers with two digits sort like the others.
        let nodes = (1...24).map {
            ConfiguredNode(node: NodeID("node-\($0)"), address: "10.0.0.\($0)")
        }
        try commit { $0.initializeRoster(nodes) }
        try commit { $0.notePresence(joined: [nodes[0].node], Fixture.stamp) }
        try commit { $0.elected(nodes[0].node, term: 2, unasked: [nodes[1].node], Fixture.stamp) }
        try commit { $0.recordService(Service(.full), [], since: Fixture.time, Fixture.stamp) }
        for round in 0..<12 {
            try commit { $0.take(.apply(Fixture.deployment("\(round)"))) }
            try commit { $0.take(.cordon(nodes[round].node, .drain)) }
            try commit { $0.take(.members(.remove(nodes[12 + round].node, isForced: false))) }
            for name in ["router-1", "prefill-2", "router", "prefill-10", "prefill-1", "prefill-0"] {
                try commit { $0.launch(name) }
                try commit { $0.load(name) }
                try commit { $0.end(name) }
            }
        }
        try commit { $0.take(.members(.remove(nodes[4].node, isForced: false))) }
        try commit { $0.take(.stop(nil)) }
        #expect(Set(replica.store.rows.keys.map { $0.prefix { $0 != "/" } }).count == 18)
        let restored = Replica(try StateStore(decoding: replica.store.encoded))
        #expect(restored.state == state && restored.store == replica.store && restored.unusable.isEmpty)
        #expect(restored.transaction(to: state).writes == [])
    }

    private static func plan(_ groups: Assignment...) -> Write {
        Write("plan", Optional(Plan(epoch: Epoch(1), groups: groups, spares: [])).encoded)
    }

    private static func group(_ key: String, generation: UInt64) -> Write {
        var record = GroupRecord(name: GroupName("decode-0"))
        record.generation = Generation(generation)
        return Write(key, record.encoded)
    }

    @Test(
        arguments: [
            (Write("plan", [0xff]), .unreadable),
            (Write("instance/router a1", []), .unreadable),
            (plan(Fixture.group("router", nodes: [])), .invalidRanks),
            (plan(Fixture.group("router", nodes: ["node-1", "node-1"])), .invalidRanks),
            (plan(Fixture.group("../etc", nodes: ["node-1"])), .invalidGroupName),
            (group("group/decode-0", generation: 1 << 62), .counterTooHigh),
            (group("group/decode-1", generation: 1), .wrongKey),
            (Write("table-of-a-later-version/a1", [0xff]), nil),
        ] as [(Write, ValidationError?)])
    func `a row that cannot be used stays in the store, and is missing in the state`(
        row: Write, error: ValidationError?
    ) {
        var (replica, store) = (Replica(), StateStore())
        let transaction = Transaction(basedOn: 0, writes: [row])
        replica.apply(transaction)
        store.apply(transaction)
        #expect(replica.store.digest == store.digest && replica.store.contents == [row])
        for reader in [replica, Replica(store)] {
            #expect(reader.state == ReplicatedState() && reader.unusable[row.key] == error)
        }
        replica.apply(replica.transaction(to: Fixture.planned))
        #expect(replica.state == Fixture.planned)
        // The next decision is made without an unusable row, so it deletes the row.
        #expect(replica.unusable.isEmpty && (replica.store.rows[row.key] == row.value) == (error == nil))
    }

    @Test func `a row that becomes unreadable leaves the state, and its neighbours stay`() {
        var (state, replica) = (Fixture.planned, Replica())
        for name in Fixture.groups { state.launch(name) }
        replica.apply(replica.transaction(to: state))
        replica.apply(Transaction(basedOn: 1, writes: [Write("group/prefill-0", [0xff])]))
        #expect(replica.state.groups.map(\.name.name) == ["decode-0", "router"])
    }
}
