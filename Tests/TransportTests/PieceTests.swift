import Base
import CBOR
import Testing

@testable import Transport

extension TransportTests {
    @Suite struct Pieces {
        @Test(arguments: UInt64(0)..<20)
        func `frames are decoded correctly, however the stream is divided`(seed: UInt64) throws {
            var generator = SeededGenerator(seed: seed)
            let payloads = (0..<20).map { _ in
                (0..<Int.random(in: 0...300, using: &generator)).map { _ in
                    UInt8.random(in: 0...255, using: &generator)
                }
            }
            var stream = payloads.flatMap(Frame.encode)[...]
            var decoder = FrameDecoder(limitBytes: 300)
            var decoded: [[UInt8]] = []
            while !stream.isEmpty {
                let count = Int.random(in: 1...100, using: &generator)
                decoder.append(Array(stream.prefix(count)))
                stream = stream.dropFirst(count)
                while let payload = try decoder.next() { decoded.append(payload) }
            }
            #expect(decoded == payloads, "replay with seed \(seed)")
        }

        @Test func `a frame that is too long is refused as soon as its header arrives`() {
            var decoder = FrameDecoder(limitBytes: 10)
            decoder.append([0xFF, 0xFF, 0xFF, 0xFF])
            #expect(throws: PlainError("a frame of 4294967295 bytes, over 10")) {
                try decoder.next()
            }
        }

        private static let hello = Hello(
            cluster: "glm-5.1", node: NodeID("node-ä"), target: NodeID("b"), instance: .max,
            stream: 2, endedStream: 3, machine: 4, startedAt: WallTime(millisecondsSinceEpoch: 5),
            refusal: Hello.Refusal(isTwin: true, reason: "no"))

        @Test func `a hello is decoded, and additional fields of newer versions are ignored`()
            throws
        {
            let longer = try [CBORValue](decoding: Self.hello.encoded) + [.text("news")]
            #expect(try Hello(decoding: Self.hello.encoded) == Self.hello)
            #expect(try Hello(decoding: longer.encoded) == Self.hello)
        }

        @Test func `a shortened hello message is refused`() {
            let bytes = Self.hello.encoded
            for count in bytes.indices {
                #expect(throws: CBORError.self) { try Hello(decoding: Array(bytes[..<count])) }
            }
        }

        @Test func `the fields of a hello message match the documentation`() throws {
            let expected =
                #"[1, "glm-5.1", "node-ä", "b", 18446744073709551615, 2, 3, 4, 5, "no", true]"#
            #expect(try CBORValue(decoding: Self.hello.encoded).description == expected)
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

        @Test func `two sessions with the same key exchange data, and a changed byte ends them`()
            throws
        {
            let context = try TLSContext(cluster: "c", key: try key(5))
            let client = try TLSSession(context, .client)
            let server = try TLSSession(context, .server)
            try client.handshake()
            _ = try pump(client, server)
            #expect(client.isOpen && server.isOpen)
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

        @Test func `a session refuses an unknown key`() throws {
            let context = try TLSContext(cluster: "c", key: try key(5))
            let stranger = try TLSSession(TLSContext(cluster: "c", key: key(7)), .client)
            try stranger.handshake()
            let refusing = try TLSSession(context, .server)
            #expect(throws: PlainError.self) { try refusing.open(stranger.takeOutput()) }
            #expect(!refusing.isOpen && !stranger.isOpen)
        }
    }
}
