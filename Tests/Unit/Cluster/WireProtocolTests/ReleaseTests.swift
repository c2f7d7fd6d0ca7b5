// Tests what an agent does with the messages of earlier releases. Tests/System/Releases/releases.py records them.

import Base
import CBOR
import Testing
import WireProtocol

@Suite struct ReleaseTests {
    @Test func `no kind of frame of version 1 is read`() throws {
        let vectors = try VectorFile(release: "1.0.0").vectors()
        #expect(!vectors.isEmpty)
        for vector in vectors {
            let digits = Array(vector.hex)
            let bytes = try stride(from: 0, to: digits.count, by: 2).map {
                try #require(UInt8(String(digits[$0...$0 + 1]), radix: 16))
            }
            #expect(throws: (any Error).self, "\(vector.name)") { try WireMessage(frame: bytes) }
        }
    }
}
