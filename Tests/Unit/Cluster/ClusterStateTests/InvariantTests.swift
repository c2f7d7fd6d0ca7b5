// The rules of the state hold after any sequence of orders and transitions, and a replica follows it.

import Base
import ClusterState
@testable import Worlds
import Planning
import Supervision
import Testing

@Suite struct InvariantTests {
    @Test(arguments: UInt64(0)..<12) func `no sequence of changes breaks a rule of the state`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        var (state, replica) = (Fixture.planned, Replica())
        for step in 0..<400 {
            let (before, place) = (state, "seed \(seed), step \(step)" as Comment)
            change(&state, using: &generator)
            check(state, after: before, place)
            replica.apply(replica.transaction(to: state))
            try #require(replica.state == state, place)
        }
        #expect(state.groups.allSatisfy { $0.generation.value > 2 }, "seed \(seed): too little happened")
    }

    private func check(_ state: ReplicatedState, after before: ReplicatedState, _ place: Comment) {
        #expect(state.groups.map(\.name) == Set(state.groups.map(\.name)).sorted(), place)
        #expect(state.current.map(\.id) == state.groups.filter(\.hasCurrent).map(\.id), place)
        for record in before.groups {
            let now = state.record(of: record.name)
            #expect([record.generation, record.generation.next].contains(now.generation), place)
            #expect(now.restarts >= record.restarts && now.failures >= 0, place)
        }
        let numbers = state.events.map(\.sequence)
        #expect(zip(numbers, numbers.dropFirst()).allSatisfy { $0 < $1 }, place)
        #expect(numbers.last == state.nextSequence - 1, place)
        #expect(state.electedTerm >= before.electedTerm, place)
        #expect(state.present == Set(state.present).sorted(), place)
    }

    private func change(_ state: inout ReplicatedState, using generator: inout SeededGenerator) {
        let (name, stamp) = (generator.pick(Fixture.groups), Fixture.stamp)
        let group = GroupName(name)
        let nodes = (1...4).map { NodeID("node-\($0)") }.filter { _ in generator.chance(0.3) }
        switch Int.random(in: 0..<20, using: &generator) {
        case 0: state.apply(.apply(Fixture.deployment(generator.pick(["a", "b"]))), stamp)
        case 1, 2:
            let nodes = generator.chance(0.3) ? ["node-4"] : nil
            state.replan(Fixture.plan(state.epoch.next.value, revision: state.revision, nodes: nodes), stamp)
        case 3...7: if state.current(of: group) == nil { state.launch(name) }
        case 8...11: state.end(name, by: Fixture.cause(generator.pick(EndCause.Kind.allCases)))
        case 12: state.settle(state.record(of: group).id, stamp)
        case 13:
            state.take(.stop(generator.pick([nil, group]), Strategy(isAtOnce: generator.chance(0.5))))
        case 14: state.take(.start(generator.pick([nil, group])))
        case 15: state.elected(NodeID("node-1"), term: generator.next() % 20, stamp)
        case 16: state.notePresence(joined: nodes, stamp)
        case 17: state.notePresence(lost: nodes, stamp)
        case 18: state.load(name)
        default: state.take(.restart(group))
        }
    }
}
