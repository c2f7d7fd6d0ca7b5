// What each order and each transition changes in the state.

import Base
@testable import ClusterState
import Diagnosis
import Planning
import Supervision
import Testing

@Suite struct ApplyTests {
    private static let prefill = GroupName("prefill-0")
    private static let failure = Fixture.cause(.failure)

    private enum Step {
        case launch, settle, giveUp
        case end(EndCause)
        case order(Order)

        static let fail = end(failure)

        func take(in state: inout ReplicatedState) {
            switch self {
            case .launch: state.launch()
            case .settle: state.settle(state.record(of: prefill).id, Fixture.stamp)
            case .giveUp: state.giveUp(prefill, Fixture.stamp)
            case .end(let cause): state.end(by: cause)
            case .order(let order): state.take(order)
            }
        }
    }

    /// The state after these steps of prefill-0.
    private static func state(_ steps: Step...) -> ReplicatedState {
        steps.reduce(into: Fixture.planned) { $1.take(in: &$0) }
    }

    /// Two starts have failed in the same way.
    private static let givenUp = state(.launch, .fail, .launch, .fail, .giveUp)

    private static let diagnosis = FailureDiagnosis(
        kind: "npu-memory", rank: NodeRank(1), node: NodeID("node-2"), worldRank: nil, die: 3,
        line: "NPU out of memory", time: TimeSpan(earliest: 0, latest: 0), accuser: nil,
        tiedRanks: [],
        otherFindings: [])

    @Test func `a diagnosis is added to the last failure and recorded as an event`() {
        var state = Self.state(.launch, .fail)
        state.amend(Self.prefill, Self.diagnosis, Fixture.stamp)
        #expect(state.record(of: Self.prefill).lastFailure?.cause.diagnosis == Self.diagnosis)
        #expect(state.events.last?.kind == .diagnosed)
        #expect(state.events.last?.text.contains("rank 1 on node-2, die 3") == true)
    }

    @Test func `an unknown generation that runs is adopted if its group is known, or ended`() {
        let group = Fixture.group("prefill-0")
        var state = Self.state()
        state.adopt(InstanceID(Self.prefill, Generation(5)), group, Fixture.stamp)
        #expect(state.current(of: Self.prefill)?.assignment == group)
        state.adopt(InstanceID(Self.prefill, Generation(6)), nil, Fixture.stamp)
        #expect(state.current(of: Self.prefill) == nil)
        state.launch()
        #expect(state.current(of: Self.prefill)?.generation == Generation(7))
        #expect(state.events.suffix(3).map(\.kind) == [.launched, .ended, .launched])
    }

    private static let unknown = GroupName("decode-7")

    @Test(arguments: [Order.stop(unknown), .start(unknown), .restart(unknown)])
    func `an order for an unknown group is refused`(order: Order) {
        #expect(Self.state().refusal(order) == .unknownGroup(Self.unknown))
    }

    @Test func `what the state knows already changes nothing`() {
        var before = Self.state(.launch)
        before.load()
        before.elected(NodeID("node-1"), term: 3, Fixture.stamp)
        before.notePresence(joined: [NodeID("node-1")], Fixture.stamp)
        var state = before
        state.seed(Fixture.deployment("b"), from: NodeID("node-2"), Fixture.stamp)
        state.load()
        for term in [2, 3] as [UInt64] {
            state.elected(NodeID("node-2"), term: term, Fixture.stamp)
        }
        state.notePresence(joined: [NodeID("node-1")], lost: [NodeID("node-2")], Fixture.stamp)
        #expect(state == before)
    }

    @Test func `a generation that has ended neither ends again nor serves`() {
        var state = Self.state(.launch, .fail, .fail)
        state.load()
        #expect(state == Self.state(.launch, .fail))
    }

    @Test
    func `a group is launched, ends and is launched again, and its record counts the restarts`() {
        var state = Self.state(.launch)
        #expect(state.current(of: Self.prefill)?.assignment == Fixture.group("prefill-0"))
        #expect(state.record(of: Self.prefill).restarts == 0)
        state.end()
        #expect(state.latest(of: Self.prefill)?.stage == .ended(Self.failure.reason))
        #expect(state.record(of: Self.prefill).failures == 1)
        state.launch()
        #expect(state.record(of: Self.prefill).restarts == 1)
        #expect(state.record(of: Self.prefill).failures == 1)
        Step.settle.take(in: &state)
        #expect(state.record(of: Self.prefill).failures == 0)
        #expect(
            state.events.map(\.kind) == [
                .deployed, .planned, .launched, .ended, .launched, .settled,
            ])
    }

    @Test(arguments: [
        (EndCause.Kind.failure, true), (.nodeLost, true), (.planChanged, true),
        (.byOperator, false),
    ])
    func `a launch that the operator ordered does not count as a restart`(kind: EndCause.Kind, counts: Bool) {
        let state = Self.state(.launch, .end(Fixture.cause(kind)), .launch)
        #expect(state.record(of: Self.prefill).restarts == (counts ? 1 : 0))
        let ordered = Self.state(.launch, .order(.restart(Self.prefill)), .launch)
        #expect(ordered.record(of: Self.prefill).restarts == 0)
    }

    @Test func `the last failure is kept until there is a newer one`() {
        let first = GroupFailure(generation: Generation(1), cause: Self.failure, time: Fixture.time)
        var state = Self.state(.launch)
        #expect(state.record(of: Self.prefill).lastFailure == nil)
        state.end()
        for step: Step in [
            .launch, .settle, .end(EndCause(.planChanged)), .launch, .order(.restart(Self.prefill)),
            .launch,
            .order(.stop(Self.prefill)),
        ] {
            step.take(in: &state)
            #expect(state.record(of: Self.prefill).lastFailure == first, "after \(step)")
        }
        let loss = Fixture.cause(.nodeLost)
        state.end(by: loss)
        #expect(state.record(of: Self.prefill).lastFailure?.cause == loss)
        #expect(state.record(of: Self.prefill).lastFailure?.generation == Generation(4))
    }

    @Test
    func `the first time that a generation serves is recorded with the time since its launch`() {
        var state = Self.state(.launch)
        state.load(at: Fixture.time + .milliseconds(61_250))
        #expect(state.events.last?.kind == .ready)
        #expect(state.events.last?.text == "prefill-0 serves, 61.2 s after its launch")
        state.end()
        state.launch()
        // The node's measurement counts, whatever the clocks of the leaders say.
        let prefill = GroupName("prefill-0")
        state.loaded(state.record(of: prefill).id, in: .seconds(12), Stamp(Fixture.time + .seconds(28_800)))
        #expect(state.expectedLoad(of: prefill) == .seconds(12))
    }

    @Test func `each arrival and each loss of a node is recorded once`() {
        let nodes = (1...3).map { NodeID("node-\($0)") }
        var state = Self.state()
        state.notePresence(joined: [nodes[2], nodes[0]], Fixture.stamp)
        #expect(state.present == [nodes[0], nodes[2]])
        #expect(state.events.last?.text == "in contact with the agents of node-1, node-3")
        state.notePresence(joined: nodes, Fixture.stamp)
        #expect(state.events.last?.node == nodes[1])
        state.notePresence(lost: [nodes[2], NodeID("node-9")], Fixture.stamp)
        #expect(state.present == [nodes[0], nodes[1]])
        #expect(state.events.last?.text == "no contact with the agent of node-3")
        #expect(state.events.last?.kind == .lost)
    }

    @Test func `frequent changes of the leader do not remove other events`() {
        var state = Self.state(.launch)
        for term in 1...2000 {
            state.elected(NodeID("node-\(term % 3)"), term: UInt64(term), Fixture.stamp)
            state.notePresence(joined: state.present.isEmpty ? [NodeID("a")] : [], lost: state.present, Fixture.stamp)
        }
        let kinds = state.events.map(\.kind)
        #expect(kinds.prefix(3) == [.deployed, .planned, .launched])
        #expect(kinds.count { $0 == .elected } == ReplicatedState.frequentEventLimit)
        #expect(state.events.last { $0.kind == .elected }?.text == "node-2 leads in term 2000")
    }

    /// An operator's command, the state before it, and the text that the operator reads.
    @Test(
        arguments: [
            (.restart(prefill), state(.launch), "prefill-0: restart agreed. Watch: glm-agent status"),
            (
                .stop(prefill), state(.launch),
                "prefill-0: stop agreed; it is not launched until: glm-agent start prefill-0"
            ),
            (
                .start(prefill), state(.order(.stop(nil))),
                "prefill-0: start agreed; the whole deployment is stopped, so it waits for: glm-agent start"
            ),
            (.start(nil), state(.order(.stop(nil))), "the deployment: start agreed. Watch: glm-agent status"),
        ] as [(Order, ReplicatedState, String)])
    func `an operator reads what was accepted and what happens next`(
        action: Order, state: ReplicatedState, text: String
    ) {
        #expect(state.consequence(of: action).text == text)
    }

    @Test(arguments: [
        (EndCause.Kind.failure, 1), (.nodeLost, 0), (.planChanged, 0), (.byOperator, 0),
    ])
    func `only failures of the engine are counted`(kind: EndCause.Kind, failures: Int) {
        let state = Self.state(.launch, .end(Fixture.cause(kind)))
        #expect(state.record(of: Self.prefill).failures == failures)
    }

    @Test
    func `a restart clears the failures, starts a stopped group and ends the running generation`() {
        let states = [
            Self.state(), Self.state(.launch), Self.state(.launch, .fail),
            Self.givenUp,
            Self.state(.order(.stop(Self.prefill))),
        ]
        for before in states {
            var state = before
            state.take(.restart(Self.prefill))
            let record = state.record(of: Self.prefill)
            #expect(record.failures == 0 && state.isWanted(Self.prefill))
            #expect(record.generation == before.record(of: Self.prefill).generation)
            #expect(record.lastEnd == (record.generation == .none ? nil : .restarted))
            #expect(!record.isGivenUp && state.current(of: Self.prefill) == nil)
        }
    }

    @Test func `a stop lasts until a start, and a start of everything cancels all stops`() {
        let decode = GroupName("decode-0")
        var state = Self.state(.order(.stop(Self.prefill)))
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
        #expect(Self.givenUp.record(of: Self.prefill).isGivenUp && !record.isGivenUp && record.failures == 0)
    }

    @Test func `a group that is not planned is not wanted`() {
        #expect(!Self.state().isWanted(GroupName("decode-7")))
        #expect(!ReplicatedState().isWanted(Self.prefill))
    }

    @Test func `a new deployment increases the serial number that each launch records`() {
        var state = Self.state(.launch)
        #expect(state.latest(of: Self.prefill)?.revision == state.revision)
        state.take(.apply(Fixture.deployment("b")))
        #expect(state.latest(of: Self.prefill)?.revision == state.revision - 1)
    }

    @Test func `records are sorted by name and remain after their groups are gone`() {
        var state = Self.state()
        for group in Fixture.groups { state.launch(group) }
        #expect(state.groups.map(\.name.name) == ["decode-0", "prefill-0", "router"])
        state.replan(Plan(epoch: Epoch(2), groups: [], spares: []), Fixture.stamp)
        #expect(state.record(of: Self.prefill).generation == Generation(1))
    }

    @Test func `the event list drops its oldest events and never reuses a number`() {
        var state = Self.state()
        for index in 0..<1200 { state.take(index % 2 == 0 ? .stop(nil) : .start(nil)) }
        #expect(state.events.count == ReplicatedState.eventLimit)
        let numbers = state.events.map(\.sequence)
        #expect(numbers == Array(703...1202))
        #expect(state.nextSequence == 1203)
    }

    @Test func `an event contains its node, group, generation and time`() {
        let state = Self.state(.launch, .fail)
        let event = state.events[3]
        #expect(event.content == .ended(Self.prefill, Generation(1), Self.failure))
        #expect(event.sequence == 4 && event.time == Fixture.time && event.kind == .ended)
        #expect(event.node == NodeID("node-2") && event.group == Self.prefill)
        #expect(event.generation == Generation(1))
        #expect(
            state.events[1].text
                == "plan of epoch 1: prefill-0 on node-1+node-2, decode-0 on node-3, "
                + "router on node-1")
    }
}
