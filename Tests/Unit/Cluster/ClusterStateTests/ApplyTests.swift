// What each command changes, and when it is refused. These rules are the same on every node.

import Base
@testable import ClusterState
import Diagnosis
import Planning
import Supervision
import Testing

@Suite struct ApplyTests {
    private static let prefill = GroupName("prefill-0")
    private static let failure = Fixture.cause(.failure)

    /// A state after these commands. Each of them must be accepted.
    private static func state(_ actions: Command.Action...) -> ReplicatedState {
        var state = ReplicatedState()
        for action in [Fixture.seed, .plan(Fixture.plan(1))] + actions {
            let refusal = state.apply(Command(action, at: Fixture.time))
            precondition(refusal == nil, "\(action): \(String(describing: refusal))")
        }
        return state
    }

    private static func launch(_ generation: UInt64) -> Command.Action {
        .launch(Fixture.group("prefill-0"), Generation(generation))
    }

    private static func end(_ generation: UInt64) -> Command.Action {
        .end(prefill, Generation(generation), failure)
    }

    private static func giveUp(_ generation: UInt64) -> Command.Action {
        .giveUp(GenerationID(prefill, Generation(generation)))
    }

    /// Two starts have failed in the same way.
    private static let givenUp = state(launch(1), end(1), launch(2), end(2), giveUp(2))

    private static func newest(_ generation: UInt64) -> CommandRefusal {
        .wrongGeneration(prefill, Generation(generation))
    }

    struct Refusal: Sendable, CustomTestStringConvertible {
        let name: String
        let state: ReplicatedState
        let action: Command.Action
        let reason: CommandRefusal
        var testDescription: String { name }
    }

    private static let verdict = FailureDiagnosis(
        kind: "npu-memory", rank: NodeRank(1), node: NodeID("node-2"), worldRank: nil, die: 3,
        line: "NPU out of memory", time: TimeSpan(earliest: 0, latest: 0), accuser: nil,
        tiedRanks: [],
        otherFindings: [])

    @Test func `a diagnosis is added to the last failure and recorded as an event`() {
        var state = Self.state(Self.launch(1), Self.end(1))
        let amend = Command(.amend(Self.prefill, Generation(1), Self.verdict), at: Fixture.time)
        #expect(state.apply(amend) == nil)
        #expect(state.record(of: Self.prefill).lastFailure?.cause.diagnosis == Self.verdict)
        #expect(state.ledger.last?.kind == .diagnosed)
        #expect(state.ledger.last?.text.contains("rank 1 on node-2, die 3") == true)
        let before = state
        #expect(state.apply(amend) == .redundant)
        #expect(state == before)
    }

    @Test func `an unknown generation that runs is adopted if its group is known, or ended`() {
        let group = Fixture.group("prefill-0")
        var state = Self.state()
        let adopt = { (generation: UInt64, group: Assignment?) in
            Command(.adopt(Self.prefill, Generation(generation), group), at: Fixture.time)
        }
        #expect(state.apply(adopt(5, group)) == nil)
        #expect(state.record(of: Self.prefill).phase == .running)
        #expect(state.record(of: Self.prefill).launched == group)
        #expect(state.apply(adopt(5, group)) == Self.newest(5))
        #expect(state.apply(adopt(6, nil)) == nil)
        #expect(state.record(of: Self.prefill).phase != .running)
        #expect(state.apply(Command(Self.launch(7), at: Fixture.time)) == nil)
        #expect(state.ledger.suffix(3).map(\.kind) == [.launched, .ended, .launched])
    }

    static let refusals: [Refusal] = [
        Refusal(
            name: "a verdict on a generation that has not failed", state: state(launch(1)),
            action: .amend(prefill, Generation(1), verdict), reason: newest(1)),
        Refusal(
            name: "a verdict on an older generation", state: state(launch(1), end(1), launch(2)),
            action: .amend(prefill, Generation(1), verdict), reason: newest(2)),
        Refusal(
            name: "the deployment that is wanted already", state: state(),
            action: Fixture.seed, reason: .redundant),
        Refusal(
            name: "a plan of the same epoch", state: state(), action: .plan(Fixture.plan(1)),
            reason: .wrongPlan(Epoch(1))),
        Refusal(
            name: "a plan that skips an epoch", state: state(), action: .plan(Fixture.plan(3)),
            reason: .wrongPlan(Epoch(1))),
        Refusal(
            name: "a plan of no epoch", state: ReplicatedState(), action: .plan(Fixture.plan(0)),
            reason: .wrongPlan(.none)),
        Refusal(
            name: "a launch without a plan", state: ReplicatedState(), action: launch(1),
            reason: .wrongPlan(.none)),
        Refusal(
            name: "a launch on other nodes than planned", state: state(),
            action: .launch(
                Fixture.group("prefill-0", nodes: ["node-9"]), Generation(1)),
            reason: .wrongPlan(Epoch(1))),
        Refusal(
            name: "a launch of an old generation", state: state(launch(1), end(1)),
            action: launch(1), reason: newest(1)),
        Refusal(
            name: "a launch that skips a generation", state: state(), action: launch(2),
            reason: newest(0)),
        Refusal(
            name: "a launch of a group that runs", state: state(launch(1)), action: launch(2),
            reason: newest(1)),
        Refusal(
            name: "a launch of a group given up", state: givenUp, action: launch(3),
            reason: newest(2)),
        Refusal(
            name: "giving up a group that may heal", state: state(launch(1), end(1)),
            action: giveUp(1), reason: newest(1)),
        Refusal(
            name: "the end of a group never launched", state: state(), action: end(0),
            reason: newest(0)),
        Refusal(
            name: "the end of an older generation",
            state: state(launch(1), end(1), launch(2)), action: end(1), reason: newest(2)),
        Refusal(
            name: "the end of a generation to come", state: state(launch(1)), action: end(2),
            reason: newest(1)),
        Refusal(
            name: "a second end", state: state(launch(1), end(1)), action: end(1),
            reason: newest(1)),
        Refusal(
            name: "the settling of what has ended", state: state(launch(1), end(1)),
            action: .settle(prefill, Generation(1)), reason: newest(1)),
        Refusal(
            name: "the settling of an older generation",
            state: state(launch(1), end(1), launch(2)),
            action: .settle(prefill, Generation(1)), reason: newest(2)),
        Refusal(
            name: "a stop of an unknown group", state: state(),
            action: .stop(GroupName("decode-7")), reason: .unknownGroup(GroupName("decode-7"))),
        Refusal(
            name: "a start of an unknown group", state: state(),
            action: .start(GroupName("decode-7")), reason: .unknownGroup(GroupName("decode-7"))),
        Refusal(
            name: "a restart of an unknown group", state: state(),
            action: .restart(GroupName("decode-7")), reason: .unknownGroup(GroupName("decode-7"))),
        Refusal(
            name: "a second leader of a term", state: state(.elected(NodeID("node-1"), term: 3)),
            action: .elected(NodeID("node-2"), term: 3), reason: .redundant),
        Refusal(
            name: "a leader of an older term", state: state(.elected(NodeID("node-1"), term: 3)),
            action: .elected(NodeID("node-2"), term: 2), reason: .redundant),
        Refusal(
            name: "a node that is there already", state: state(.joined([NodeID("node-1")])),
            action: .joined([NodeID("node-1")]), reason: .redundant),
        Refusal(
            name: "the loss of a node that never came", state: state(),
            action: .lost([NodeID("node-1")]), reason: .redundant),
        Refusal(
            name: "that a group serves, a second time",
            state: state(launch(1), .serves(prefill, Generation(1))),
            action: .serves(prefill, Generation(1)), reason: .redundant),
        Refusal(
            name: "that a group serves that has ended", state: state(launch(1), end(1)),
            action: .serves(prefill, Generation(1)), reason: newest(1)),
    ]

    @Test(arguments: refusals) func `a refused command changes nothing`(row: Refusal) {
        var state = row.state
        let reason = state.apply(Command(row.action, at: Fixture.time))
        #expect(reason == row.reason)
        #expect(state == row.state)
    }

    @Test
    func `a group is launched, ends and is launched again, and its record counts the restarts`() {
        var state = Self.state(Self.launch(1))
        #expect(state.record(of: Self.prefill).phase == .running)
        #expect(state.record(of: Self.prefill).launched == Fixture.group("prefill-0"))
        #expect(state.record(of: Self.prefill).restarts == 0)
        state.take(Self.end(1))
        #expect(state.record(of: Self.prefill).phase == .ended(Self.failure))
        #expect(state.record(of: Self.prefill).failures == 1)
        state.take(Self.launch(2))
        #expect(state.record(of: Self.prefill).restarts == 1)
        #expect(state.record(of: Self.prefill).failures == 1)
        state.take(.settle(Self.prefill, Generation(2)))
        #expect(state.record(of: Self.prefill).failures == 0)
        #expect(
            state.ledger.map(\.kind) == [
                .deployed, .planned, .launched, .ended, .launched, .settled,
            ])
    }

    @Test(arguments: [
        (EndCause.Kind.failure, true), (.nodeLost, true), (.planChanged, true),
        (.byOperator, false),
    ])
    func `a launch that the operator ordered does not count as a restart`(
        kind: EndCause.Kind, counts: Bool
    ) {
        let end = Command.Action.end(
            Self.prefill, Generation(1), Fixture.cause(kind))
        let state = Self.state(Self.launch(1), end, Self.launch(2))
        #expect(state.record(of: Self.prefill).restarts == (counts ? 1 : 0))
        let ordered = Self.state(Self.launch(1), .restart(Self.prefill), Self.launch(2))
        #expect(ordered.record(of: Self.prefill).restarts == 0)
    }

    @Test func `the last failure is kept until there is a newer one`() {
        let first = GroupFailure(
            generation: Generation(1), cause: Self.failure, time: Fixture.time)
        var state = Self.state(Self.launch(1))
        #expect(state.record(of: Self.prefill).lastFailure == nil)
        state.take(Self.end(1))
        for action in [
            Self.launch(2), .settle(Self.prefill, Generation(2)),
            .end(
                Self.prefill, Generation(2), EndCause(.planChanged)),
            Self.launch(3), .restart(Self.prefill), Self.launch(4), .stop(Self.prefill),
        ] {
            state.take(action)
            #expect(state.record(of: Self.prefill).lastFailure == first, "after \(action)")
        }
        let loss = Fixture.cause(.nodeLost)
        state.take(.end(Self.prefill, Generation(4), loss))
        #expect(state.record(of: Self.prefill).lastFailure?.cause == loss)
        #expect(state.record(of: Self.prefill).lastFailure?.generation == Generation(4))
    }

    @Test
    func `the first time that a generation serves is recorded with the time since its launch`() {
        var state = Self.state(Self.launch(1))
        let later = WallTime(
            millisecondsSinceEpoch: Fixture.time.millisecondsSinceEpoch + 61_250)
        #expect(state.apply(Command(.serves(Self.prefill, Generation(1)), at: later)) == nil)
        #expect(state.ledger.last?.kind == .ready)
        #expect(state.ledger.last?.text == "prefill-0 serves, 61.2 s after its launch")
        state.take(Self.end(1))
        state.take(Self.launch(2))
        // Another leader's clock may be behind.
        let earlier = WallTime(millisecondsSinceEpoch: .min)
        #expect(state.apply(Command(.serves(Self.prefill, Generation(2)), at: earlier)) == nil)
        #expect(
            state.ledger.last?.text == "prefill-0 serves; restart of generation 1 (failure)")
    }

    @Test func `each arrival and each loss of a node is recorded once`() {
        let nodes = (1...3).map { NodeID("node-\($0)") }
        var state = Self.state(.joined([nodes[2], nodes[0]]))
        #expect(state.present == [nodes[0], nodes[2]])
        #expect(state.ledger.last?.text == "in contact with the agents of node-1, node-3")
        state.take(.joined(nodes))
        #expect(state.ledger.last?.node == nodes[1])
        state.take(.lost([nodes[2], NodeID("node-9")]))
        #expect(state.present == [nodes[0], nodes[1]])
        #expect(state.ledger.last?.text == "no contact with the agent of node-3")
        #expect(state.ledger.last?.kind == .lost)
    }

    @Test func `frequent changes of the leader do not remove other events`() {
        var state = Self.state(Self.launch(1))
        for term in 1...2000 {
            state.take(.elected(NodeID("node-\(term % 3)"), term: UInt64(term)))
            state.take(term % 2 == 0 ? .lost([NodeID("a")]) : .joined([NodeID("a")]))
        }
        let kinds = state.ledger.map(\.kind)
        #expect(kinds.prefix(3) == [.deployed, .planned, .launched])
        #expect(kinds.count { $0 == .elected } == ReplicatedState.frequentEventLimit)
        #expect(state.ledger.last { $0.kind == .elected }?.text == "node-2 leads in term 2000")
    }

    /// An operator's command, the state before it, and the text that the operator reads.
    @Test(
        arguments: [
            (
                .restart(prefill), state(launch(1)),
                "prefill-0: restart agreed. Watch: glm-agent status"
            ),
            (
                .stop(prefill), state(launch(1)),
                "prefill-0: stop agreed; it is not launched until: glm-agent start prefill-0"
            ),
            (
                .start(prefill), state(.stop(nil)),
                "prefill-0: start agreed; the whole deployment is stopped, so it waits for: glm-agent start"
            ),
            (
                .start(nil), state(.stop(nil)),
                "the deployment: start agreed. Watch: glm-agent status"
            ),

        ] as [(Command.Action, ReplicatedState, String)])
    func `an operator reads what was accepted and what happens next`(
        action: Command.Action, state: ReplicatedState, text: String
    ) {
        #expect(state.consequence(of: action).text == text)
    }

    @Test(arguments: [
        (EndCause.Kind.failure, 1), (.nodeLost, 0), (.planChanged, 0), (.byOperator, 0),
    ])
    func `only failures of the engine are counted`(kind: EndCause.Kind, failures: Int) {
        let cause = Fixture.cause(kind)
        let state = Self.state(
            Self.launch(1), .end(Self.prefill, Generation(1), cause))
        #expect(state.record(of: Self.prefill).failures == failures)
    }

    @Test
    func `a restart clears the failures, starts a stopped group and ends the running generation`() {
        let states = [
            Self.state(), Self.state(Self.launch(1)), Self.state(Self.launch(1), Self.end(1)),
            Self.givenUp,
            Self.state(.stop(Self.prefill)),
        ]
        for before in states {
            var state = before
            state.take(.restart(Self.prefill))
            let record = state.record(of: Self.prefill)
            #expect(record.failures == 0 && state.isWanted(Self.prefill))
            #expect(record.generation == before.record(of: Self.prefill).generation)
            if record.generation == .none {
                #expect(record.phase == .idle)
            } else {
                #expect(
                    record.phase
                        == .ended(EndCause(.restarted)))
            }
            state.take(
                .launch(Fixture.group("prefill-0"), record.generation.next))
        }
    }

    @Test func `a stop lasts until a start, and a start of everything cancels all stops`() {
        let decode = GroupName("decode-0")
        var state = Self.state(.stop(Self.prefill))
        #expect(!state.isWanted(Self.prefill) && state.isWanted(decode))
        state.take(.stop(nil))
        #expect(!state.isWanted(decode))
        state.take(.start(Self.prefill))
        #expect(!state.isWanted(Self.prefill), "everything is stopped still")
        state.take(.stop(decode))
        state.take(.start(nil))
        #expect(state.isWanted(Self.prefill) && state.isWanted(decode))
    }

    @Test(arguments: [nil, Self.prefill])
    func `a start launches a group again that had failed for good`(group: GroupName?) {
        var state = Self.givenUp
        state.take(.start(group))
        let record = state.record(of: Self.prefill)
        guard case .ended = record.phase, record.failures == 0 else {
            Issue.record("\(record.phase) after \(record.failures) failures")
            return
        }
    }

    @Test func `a group that is not planned is not wanted`() {
        #expect(!Self.state().isWanted(GroupName("decode-7")))
        #expect(!ReplicatedState().isWanted(Self.prefill))
    }

    @Test func `a new deployment increases the serial number that each launch records`() {
        var state = Self.state(Self.launch(1))
        #expect(state.record(of: Self.prefill).revision == state.revision)
        state.take(.apply(Fixture.deployment("b")))
        #expect(state.record(of: Self.prefill).revision + 1 == state.revision)
    }

    @Test func `records are sorted by name and remain after their groups are gone`() {
        var state = Self.state(
            .launch(Fixture.group("prefill-0"), Generation(1)),
            .launch(Fixture.group("decode-0"), Generation(1)),
            .launch(Fixture.group("router"), Generation(1)))
        #expect(state.groups.map(\.name.name) == ["decode-0", "prefill-0", "router"])
        state.take(.plan(Plan(epoch: Epoch(2), groups: [], spares: [])))
        #expect(state.record(of: Self.prefill).generation == Generation(1))
    }

    @Test func `the event ledger drops its oldest events and never reuses a number`() {
        var state = Self.state()
        for index in 0..<1200 { state.take(index % 2 == 0 ? .stop(nil) : .start(nil)) }
        #expect(state.ledger.count == ReplicatedState.ledgerLimit)
        let numbers = state.ledger.map(\.sequence)
        #expect(numbers == Array(703...1202))
        #expect(state.nextSequence == 1203)
    }

    @Test func `an event contains its node, group, generation and time`() {
        let state = Self.state(Self.launch(1), Self.end(1))
        let event = state.ledger[3]
        #expect(
            event.content == .ended(Self.prefill, Generation(1), Self.failure))
        #expect(event.sequence == 4 && event.time == Fixture.time && event.kind == .ended)
        #expect(event.node == NodeID("node-2") && event.group == Self.prefill)
        #expect(event.generation == Generation(1))
        #expect(
            state.ledger[1].text
                == "plan of epoch 1: prefill-0 on node-1+node-2, decode-0 on node-3, "
                + "router on node-1")
    }
}
