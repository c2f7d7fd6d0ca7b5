// Tests that the rows and a snapshot contain the complete state.

import Base
import CBOR
import ClusterState
import Planning
import StateStore
import Supervision
import Testing
import WireProtocol

@Suite struct SnapshotTests {
    @Test func `every kind of row is read as it was written`() throws {
        for (name, state) in Sample.states + [("every document", Sample.everyDocument)] {
            let replica = Replica(try StateStore(decoding: state.encoded))
            #expect(replica.unusable == [:], "\(name)")
            #expect(replica.state == state, "\(name)")
        }
    }

    @Test(arguments: UInt64(0)..<4)
    func `a snapshot restores the state after many transactions`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        var (replica, state) = (Replica(), ReplicatedState())
        for step in 0..<300 {
            Self.change(&state, Stamp(Sample.time + .seconds(step)), using: &generator)
            replica.apply(try Transaction(decoding: replica.transaction(to: state).encoded))
            guard step % 50 == 49 else { continue }
            let restored = Replica(try StateStore(decoding: replica.store.encoded))
            #expect(replica.state == state, "seed \(seed), step \(step)")
            #expect(restored.state == state, "seed \(seed), step \(step)")
            #expect(restored.store.digest == replica.store.digest, "seed \(seed), step \(step)")
            replica = restored
        }
        #expect(state.events.count > 100, "seed \(seed): too little happened")
    }

    private static func change(_ state: inout ReplicatedState, _ stamp: Stamp, using generator: inout SeededGenerator) {
        let number = Int.random(in: 0..<5, using: &generator)
        let node = NodeID("node-\(number)")
        let group = Assignment(
            name: GroupName("decode-\(number)"), role: .decode, index: number,
            ranks: [PlannedRank(node: node, address: "10.0.0.\(number)")],
            distInit: nil, http: Endpoint(host: "10.0.0.\(number)", port: 8000), bootstrap: nil,
            store: nil)
        guard state.plan?.group(group.name) == group else {
            let groups = (state.plan?.groups ?? []) + [group]
            return state.replan(Plan(epoch: state.epoch.next, groups: groups, spares: []), stamp)
        }
        guard let current = state.current(of: group.name) else { return state.launch(group, stamp) }
        let crash = RankProblem(RankPlace(.master, on: node), .exited, .launchFailed("🙂"))
        switch Int.random(in: 0..<5, using: &generator) {
        case 0: state.loaded(current.id, stamp)
        case 1: state.settle(current.id, stamp)
        case 2: state.apply(.restart(group.name), stamp)
        default:
            state.end(current.id, EndCause(.rankFailed(crash), logTail: ["one", "two"]), stamp)
        }
    }
}
