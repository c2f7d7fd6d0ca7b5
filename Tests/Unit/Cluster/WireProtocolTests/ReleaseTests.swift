// Tests that agents of all releases understand each other. Tests/System/Releases/releases.py records the messages.

import Base
import CBOR
import Testing

@Suite struct ReleaseTests {
    @Test(arguments: ["1.0.0"])
    func `each message of a release is read, and is written so that the release reads the same`(
        release: String
    ) throws {
        let vectors = try VectorFile(release: release).vectors()
        #expect(!vectors.isEmpty)
        for vector in vectors {
            let digits = Array(vector.hex)
            let bytes = try stride(from: 0, to: digits.count, by: 2).map {
                try #require(UInt8(String(digits[$0...$0 + 1]), radix: 16))
            }
            let reader = try #require(Sample.all.first { $0.rule == vector.rule })
            #expect(throws: Never.self, "\(vector.name)") {
                let written = try CBORValue(decoding: reader.read(bytes).bytes)
                #expect(extends(written, try CBORValue(decoding: bytes)), "\(vector.name)")
            }
        }
    }

    /// Whether `new` is `old` with nothing but more elements at the end of its arrays.
    private func extends(_ new: CBORValue, _ old: CBORValue) -> Bool {
        guard case .array(let more) = new, case .array(let fewer) = old else { return new == old }
        return more.count >= fewer.count && zip(more, fewer).allSatisfy { extends($0, $1) }
    }
}
