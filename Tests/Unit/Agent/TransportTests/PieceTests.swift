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
            refusal: Hello.Refusal(isDuplicate: true, reason: "no"))

        @Test func `a hello is decoded, and additional fields of newer versions are ignored`() throws {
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
            let expected = #"[2, "glm-5.1", "node-ä", "b", 18446744073709551615, 2, 3, 4, 5, "no", true, []]"#
            #expect(try CBORValue(decoding: Self.hello.encoded).description == expected)
        }
    }
}
