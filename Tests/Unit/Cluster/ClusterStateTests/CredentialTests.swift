// Which key may speak as a node, and how the roster records keys, tokens and revocations.

import Base
import CBOR
import Planning
import Testing

@testable import ClusterState

@Suite struct CredentialTests {
    private static let (old, new) = (NodeKey("old"), NodeKey("new"))
    private let node = ConfiguredNode(node: NodeID("node-2"), address: "10.0.0.2")
    private var state = ReplicatedState()

    init() {
        state.take(
            .initializeRoster([ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.1"), node]))
    }

    private func token(lasting lifetime: Duration = .seconds(60)) -> JoinToken {
        var generator = SeededGenerator(seed: state.roster.serial)
        return JoinToken(using: &generator, expires: Fixture.time + lifetime)
    }

    private func objection(
        to key: NodeKey, secret: Bool = false, token: Bool = false
    ) -> Credential.Objection? {
        state.roster.credentials[node.node, default: Credential()]
            .objection(to: key, knowsSecret: secret, knowsToken: token, at: Fixture.time)
    }

    private mutating func refusal(_ action: Command.Action) -> CommandRefusal? {
        state.apply(Command(action, at: Fixture.time))
    }

    @Test mutating func `the secret lets a node join once, and then only its key counts`() {
        #expect(objection(to: Self.old) == .unknownSecret)
        #expect(objection(to: Self.old, secret: true) == nil)
        state.take(.identify([KeyedNode(node.node, key: Self.old)]))
        #expect(objection(to: Self.old) == nil)
        #expect(objection(to: Self.new, secret: true) == .otherKey)
        #expect(refusal(.identify([KeyedNode(node.node, key: Self.new)])) != nil)
    }

    @Test mutating func `a token replaces a key once, and only until it expires`() {
        state.take(.identify([KeyedNode(node.node, key: Self.old)]))
        state.take(.invite(node, token(lasting: .zero)))
        #expect(objection(to: Self.new, token: true) == .expiredToken)
        state.take(.invite(node, token()))
        #expect(objection(to: Self.old) == nil)
        #expect(objection(to: Self.new, secret: true) == .unknownToken)
        #expect(objection(to: Self.new, token: true) == nil)
        state.take(.identify([KeyedNode(node.node, key: Self.new)]))
        #expect(objection(to: Self.old, secret: true, token: true) == .otherKey)
    }

    @Test mutating func `a revoked key never counts again, and its node needs a token`() {
        state.take(.identify([KeyedNode(node.node, key: Self.old)]))
        state.take(.revoke(node.node))
        #expect(!state.roster.contains(node.node))
        #expect(objection(to: Self.new, secret: true) == .revoked)
        #expect(refusal(.admit(node)) == .revoked(node.node))
        state.take(.invite(node, token()))
        #expect(objection(to: Self.old, token: true) == .revokedKey)
        #expect(objection(to: Self.new, token: true) == nil)
    }

    @Test mutating func `a revocation ends the unused tokens of all nodes`() {
        state.take(.invite(node, token()))
        state.take(.revoke(NodeID("node-1")))
        #expect(objection(to: Self.new, token: true) == .expiredToken)
    }

    @Test(arguments: [false, true])
    mutating func `a withdrawn token admits nobody, and neither does the secret`(isRemoved: Bool) {
        state.take(.invite(node, token()))
        if isRemoved { state.take(.removeNode(node.node)) }
        state.take(.uninvite(node.node))
        #expect(state.ledger.last?.kind == .uninvited)
        #expect(objection(to: Self.new, token: true) == .expiredToken)
        #expect(objection(to: Self.new, secret: true) == .unknownToken)
        #expect(refusal(.uninvite(node.node)) == .redundant)
    }

    @Test mutating func `no event contains a token`() {
        let token = token()
        state.take(.invite(node, token))
        #expect(state.ledger.last?.kind == .invited)
        #expect(!"\(state.ledger) \(token)".contains(token.text.suffix(16)))
    }

    private static let invalid: [Command.Action] = [
        .plan(Fixture.plan(1, nodes: [])),
        .plan(Fixture.plan(1, nodes: ["node-1", "node-1"])),
        .plan(
            Plan(epoch: Epoch(1), groups: [Fixture.group("../etc", nodes: ["node-1"])], spares: [])),
        .adopt(GroupName("decode-0"), Generation(1 << 62), nil),
        .admit(ConfiguredNode(node: NodeID("node-9"), address: "--privileged")),
    ]

    @Test(arguments: invalid)
    mutating func `an invalid command changes nothing, and leaves an event`(action: Command.Action)
    {
        var expected = state
        #expect(refusal(action) != nil)
        #expect(state.ledger.last?.kind == .skipped)
        (expected.ledger, expected.nextSequence) = (state.ledger, state.nextSequence)
        #expect(state == expected)
    }
}
