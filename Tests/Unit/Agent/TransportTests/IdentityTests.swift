import Base
import COpenSSL
import ClusterState
import EventLoop
import Glibc
import Testing

@testable import Transport

extension TransportTests {
    @Suite struct Identities {
        @Test func `a known key needs no secret`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            try a.start(loop, peers: [b], secret: 1) { $0.credentials = b.credential }
            try b.start(loop, peers: [a], secret: 2) { $0.credentials = a.credential }
            #expect(loop.run(within: timeout) { a.isConnected(to: b) && b.isConnected(to: a) })
            #expect(a.transport?.key(of: b.node) == b.identity.key)
        }

        @Test func `the secret does not let another key speak as a known node`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            let thief = try Agent(b.node, at: b.endpoint)
            try a.start(loop, peers: [b]) { $0.credentials = b.credential }
            try thief.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { a.failed.count >= 3 && thief.failed.count >= 3 })
            #expect(a.opened.isEmpty && thief.opened.isEmpty)
            for agent in [a, thief] {
                #expect(agent.transport?.distrust.first?.contains("b has another key") == true)
            }
        }

        @Test func `a node cannot speak as another node with its own key`() throws {
            let loop = try Loop()
            let three = try agents(3, on: loop)
            let (a, b, c) = (three[0], three[1], three[2])
            try a.start(loop, peers: [b, c]) {
                $0.credentials = b.credential.merging(c.credential) { first, _ in first }
            }
            try b.start(loop, peers: [a]) { $0.identity = c.identity }
            #expect(loop.run(within: timeout) { b.failed.count >= 3 })
            #expect(a.opened.isEmpty)
        }

        @Test func `a revocation closes the stream at once`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            try a.start(loop, peers: [b])
            try b.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { a.isConnected(to: b) })
            a.transport?.setCredentials([b.node: Credential(key: b.identity.key, isRevoked: true)])
            #expect(!a.isConnected(to: b))
            #expect(loop.run(within: timeout) { b.transport?.distrust == ["b is revoked"] })
        }

        private func context(_ name: String) throws -> TLSContext {
            try TLSContext(
                TransportConfiguration(
                    node: NodeID(name), cluster: "c", key: key(5), identity: NodeIdentity(),
                    listen: Endpoint(host: "127.0.0.1", port: 0), peers: [:]))
        }

        private func connect(_ context: TLSContext, day: Int = 0) throws -> [TLSSession] {
            let time = WallTime(millisecondsSinceEpoch: 0) + .seconds(day * 86_400)
            let client = try TLSSession(self.context("client"), .client, at: time)
            let server = try TLSSession(context, .server, at: time)
            try client.handshake()
            _ = try pump(client, server)
            return [client, server]
        }

        @Test func `two sessions know each other's names, and a changed byte ends them`() throws {
            let pair = try connect(context("server"))
            let (client, server) = (pair[0], pair[1])
            #expect(client.peer?.node.name == "server" && server.peer?.node.name == "client")
            try client.seal(Array("secret".utf8))
            #expect(try pump(client, server) == Array("secret".utf8))
            client.sayGoodbye()
            _ = try pump(client, server)
            #expect(server.peerSaidGoodbye && !client.peerSaidGoodbye)
            try server.seal(Array("rest".utf8))
            var record = server.takeOutput()
            record[record.count - 1] ^= 1
            #expect(throws: PlainError.self) { try client.open(record) }
        }

        @Test func `a proof of the secret is valid for one session and one direction`() throws {
            let server = try context("server")
            let (first, second) = (try connect(server), try connect(server))
            let proof = first[0].proof(of: [1], byPeer: false)
            #expect(proof == first[1].proof(of: [1], byPeer: true))
            #expect(proof != first[1].proof(of: [2], byPeer: true))
            #expect(proof != first[0].proof(of: [1], byPeer: true))
            #expect(proof != second[1].proof(of: [1], byPeer: true))
        }

        @Test func `the certificate is renewed before it expires, and keeps its key`() throws {
            let server = try context("server")
            var keys: Set<NodeKey?> = []
            for day in [20_000, 20_029, 20_400, 100] {
                keys.insert(try connect(server, day: day)[0].peer?.key)
                let certificate = SSL_CTX_get0_certificate(server.raw)
                let (now, later) = (day * 86_400, (day + 28) * 86_400)
                #expect(ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), now) < 0)
                #expect(ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), later) > 0)
            }
            #expect(keys.count == 1)
        }

        @Test func `a key is read from its file, and other text is refused`() throws {
            let identity = try NodeIdentity()
            #expect(try NodeIdentity(pem: identity.pem).key == identity.key)
            #expect(throws: PlainError.self) {
                try NodeIdentity(pem: Array(identity.pem.prefix(60)))
            }
        }
    }
}

/// Exchanges encrypted bytes between two sessions until neither has more to send.
private func pump(_ one: TLSSession, _ other: TLSSession) throws -> [UInt8] {
    var received: [UInt8] = []
    while true {
        let forth = one.takeOutput()
        if !forth.isEmpty { received += try other.open(forth) }
        let back = other.takeOutput()
        if !back.isEmpty { received += try one.open(back) }
        if forth.isEmpty && back.isEmpty { return received }
    }
}
