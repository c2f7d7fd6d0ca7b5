// Samples of rosters in messages, orders, commands and snapshots.

import Base
@testable import ClusterState
import Consensus
import WireProtocol

extension Sample {
    private static let first = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.1")
    private static let second = ConfiguredNode(
        node: NodeID("节点-2"), address: "fd00::2", superPod: "super-pod-1")

    private static let key = NodeKey(String(repeating: "0f", count: 32))
    private static let token = {
        var generator = SeededGenerator(seed: 1)
        return JoinToken(using: &generator, expires: time)
    }()

    private static let withKeys = {
        var update = RosterUpdate(serial: 2, nodes: [first], fences: [])
        update.credentials = [
            first.node: Credential(key: key), second.node: Credential(isRevoked: true),
        ]
        return update
    }()

    private static let withToken = {
        var state = ReplicatedState()
        let actions: [Command.Action] = [
            .initializeRoster([first]), .invite(first, token),
            .identify([KeyedNode(first.node, key: key)]),
            .admit(ConfiguredNode(node: NodeID("node-3"), address: "10.0.0.3")),
            .revoke(NodeID("node-3")), .admit(second),
        ]
        for action in actions { state.apply(Command(action, at: time)) }
        return state
    }()

    static let logSummary: [Sample] = [
        Sample(
            "log summary with a cluster",
            .logSummary(
                LogSummary(
                    cluster: ClusterNumber(.max), lastTerm: Term(7), lastIndex: LogIndex(largest),
                    disk: DiskID(1), voterCount: 5, leader: NodeID("node-1")))),
        Sample(
            "log summary without a cluster",
            .logSummary(
                LogSummary(
                    cluster: nil, lastTerm: .zero, lastIndex: .zero, disk: DiskID(.max),
                    voterCount: 3, leader: nil))),
    ]

    static let roster: [Sample] =
        [
            Sample(
                "roster that is not agreed on",
                .roster(RosterUpdate(serial: 0, nodes: [], fences: []))),
            Sample(
                "roster of two nodes",
                .roster(RosterUpdate(serial: largest, nodes: [first, second], fences: []))),
            Sample(
                "roster for a node that was removed",
                .roster(
                    RosterUpdate(
                        serial: 3, nodes: [first],
                        fences: [
                            .init(group: GroupName("prefill-0"), generation: Generation(largest)),
                            .init(group: GroupName("decode-0"), generation: .none),
                        ]))),
            Sample("request to add a node", .request(RequestID(1), .members(.add(second)))),
            Sample(
                "request to remove a node",
                .request(RequestID(1), .members(.remove(first.node, isForced: false)))),
            Sample(
                "request to remove a node by force",
                .request(RequestID(largest), .members(.remove(first.node, isForced: true)))),
            Sample(
                "request to promote a node", .request(RequestID(1), .members(.promote(first.node)))),
            Sample(
                "request to demote a node", .request(RequestID(1), .members(.demote(first.node)))),
            Sample("request to lead", .request(RequestID(1), .members(.lead(first.node)))),
            Sample(
                "answer: unsafe", .answer(RequestID(2), .refused(.state(.lastNode(first.node))))),
            Sample("a first roster of two nodes", .initializeRoster([first, second])),
            Sample("an empty first roster", .initializeRoster([])),
            Sample("admit a node", .admit(second)),
            Sample("remove a node", .removeNode(first.node)),
            Sample("let a node vote", .setVoter(first.node, mayVote: true)),
            Sample("let a node learn only", .setVoter(first.node, mayVote: false)),
            Sample("recover alone", .recoverAlone(first)),
            Sample("state with a roster", withRoster),
            Sample("roster with keys", .roster(withKeys)),
            Sample("shut a node out", .revoke(first.node)),
            Sample(
                "request to invite a node", .request(RequestID(1), .members(.invite(second, token)))
            ),
            Sample(
                "request to revoke a node", .request(RequestID(1), .members(.revoke(first.node)))),
            Sample("identify a node", .identify([KeyedNode(first.node, key: key)])),
            Sample("invite a node", .invite(second, token)),
            Sample("withdraw a token", Command.Action.uninvite(second.node)),
            Sample(
                "request to withdraw a token",
                .request(RequestID(1), .members(.uninvite(second.node)))),
            Sample(
                "record the service",
                .service(
                    Service(.reduced, because: .noNodes),
                    [RoleCapacity(.prefill, serving: 3, wanted: 4)], since: time)),
            Sample("revoke a key", Command.Action.revoke(first.node)),
            Sample("state with keys and a token", withToken),
        ]
        + [Service.Cause.nodeLost, .fallback, .change, .firstStart].map {
            (cause: Service.Cause) -> Sample in
            Sample(
                "record an outage with the cause \(cause.rawValue)",
                Command.Action.service(Service(.notServing, because: cause), [], since: time))
        }

    private static let withRoster: ReplicatedState = {
        return ReplicatedState(
            revisions: [], isWanted: true, plan: nil, epoch: .none,
            groups: [],
            ledger: [], nextSequence: 7, electedTerm: 1, present: [first.node],
            strategy: .atOnce,
            roster: Roster(
                serial: 7, entries: [.init(first), .init(second, mayVote: false)],
                departures: [
                    .init(
                        ConfiguredNode(node: NodeID("node-3"), address: "10.0.0.3"), serial: 6)
                ]))
    }()
}
