// Samples of rosters in messages and orders.

import Base
import ClusterState
import Consensus
import WireProtocol

extension Sample {
    static let first = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.1")
    static let second = ConfiguredNode(node: NodeID("节点-2"), address: "fd00::2", superPod: "super-pod-1")

    static let key = NodeKey(String(repeating: "0f", count: 32))
    static let token = {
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
                    cluster: nil, lastTerm: .zero, lastIndex: .zero, disk: DiskID(.max), voterCount: 3, leader: nil))),
    ]

    static let roster: [Sample] =
        [
            Sample("roster that is not agreed on", .roster(RosterUpdate(serial: 0, nodes: [], fences: []))),
            Sample("roster of two nodes", .roster(RosterUpdate(serial: largest, nodes: [first, second], fences: []))),
            Sample(
                "roster for a node that was removed",
                .roster(
                    RosterUpdate(
                        serial: 3, nodes: [first],
                        fences: [
                            .init(group: GroupName("prefill-0"), generation: Generation(largest)),
                            .init(group: GroupName("decode-0"), generation: .none),
                        ]))),
            Sample("roster with keys", .roster(withKeys)),
            Sample("shut a node out", .revoke(first.node)),
            Sample("add a node", order: .members(.add(second))),
            Sample("remove a node", order: .members(.remove(first.node, isForced: false))),
            Sample("remove a node by force", order: .members(.remove(first.node, isForced: true))),
            Sample("promote a node", order: .members(.promote(first.node))),
            Sample("demote a node", order: .members(.demote(first.node))),
            Sample("let a node lead", order: .members(.lead(first.node))),
            Sample("invite a node", order: .members(.invite(second, token))),
            Sample("revoke a node", order: .members(.revoke(first.node))),
            Sample("withdraw a token", order: .members(.uninvite(second.node))),
            Sample("answer: unsafe", .answer(RequestID(2), .refused(.state(.lastNode(first.node))))),
        ]
}
