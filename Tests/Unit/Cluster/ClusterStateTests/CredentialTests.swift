// Which key may speak as a node, and how the roster records keys, tokens and revocations.

import Base
import CBOR
import Testing

@testable import ClusterState

@Suite struct CredentialTests {
    private static let (old, new) = (NodeKey("old"), NodeKey("new"))
    private let node = ConfiguredNode(node: NodeID("node-2"), address: "10.0.0.2")
    private var state = ReplicatedState()

    init() {
        state.initializeRoster(Array(Fixture.nodes.prefix(2)))
    }

    private func token(lasting lifetime: Duration = .seconds(60)) -> JoinToken {
        var generator = SeededGenerator(seed: state.roster.serial)
        return JoinToken(using: &generator, expires: Fixture.time + lifetime)
    }

    private func refusal(to key: NodeKey, secret: Bool = false, token: Bool = false) -> Credential.Refusal? {
        state.roster.credentials[node.node, default: Credential()]
            .refusal(to: key, knowsSecret: secret, knowsToken: token, at: Fixture.time)
    }

    private mutating func join(with key: NodeKey) {
        state.identify([KeyedNode(node.node, key: key)], Fixture.stamp)
    }

    @Test mutating func `the secret lets a node join once, and then only its key counts`() {
        #expect(refusal(to: Self.old) == .unknownSecret)
        #expect(refusal(to: Self.old, secret: true) == nil)
        join(with: Self.old)
        #expect(refusal(to: Self.old) == nil)
        #expect(refusal(to: Self.new, secret: true) == .otherKey)
        join(with: Self.new)
        #expect(state.roster.credentials[node.node]?.key == Self.old)
    }

    @Test mutating func `a token replaces a key once, and only until it expires`() {
        join(with: Self.old)
        state.take(.members(.invite(node, token(lasting: .zero))))
        #expect(refusal(to: Self.new, token: true) == .expiredToken)
        state.take(.members(.invite(node, token())))
        #expect(refusal(to: Self.old) == nil)
        #expect(refusal(to: Self.new, secret: true) == .unknownToken)
        #expect(refusal(to: Self.new, token: true) == nil)
        join(with: Self.new)
        #expect(refusal(to: Self.old, secret: true, token: true) == .otherKey)
    }

    @Test mutating func `a revoked key never counts again, and its node needs a token`() {
        join(with: Self.old)
        state.take(.members(.revoke(node.node)))
        #expect(!state.roster.contains(node.node))
        #expect(refusal(to: Self.new, secret: true) == .revoked)
        #expect(state.refusal(.members(.add(node))) == .revoked(node.node))
        state.take(.members(.invite(node, token())))
        #expect(refusal(to: Self.old, token: true) == .revokedKey)
        #expect(refusal(to: Self.new, token: true) == nil)
    }

    @Test mutating func `a revocation ends the unused tokens of all nodes`() {
        state.take(.members(.invite(node, token())))
        state.take(.members(.revoke(NodeID("node-1"))))
        #expect(refusal(to: Self.new, token: true) == .expiredToken)
    }

    @Test(arguments: [false, true])
    mutating func `a withdrawn token admits nobody, and neither does the secret`(isRemoved: Bool) {
        state.take(.members(.invite(node, token())))
        if isRemoved { state.take(.members(.remove(node.node, isForced: false))) }
        state.take(.members(.uninvite(node.node)))
        #expect(state.events.last?.kind == .uninvited)
        #expect(refusal(to: Self.new, token: true) == .expiredToken)
        #expect(refusal(to: Self.new, secret: true) == .unknownToken)
        #expect(state.refusal(.members(.uninvite(node.node))) == .redundant)
    }

    @Test mutating func `no event contains a token`() {
        let token = token()
        state.take(.members(.invite(node, token)))
        #expect(state.events.last?.kind == .invited)
        #expect(!"\(state.events) \(token)".contains(token.text.suffix(16)))
    }

    @Test func `an order with an invalid address is refused`() {
        let new = ConfiguredNode(node: NodeID("node-9"), address: "--privileged")
        #expect(state.refusal(.members(.add(new))) == .invalid(.invalidAddress))
    }
}
