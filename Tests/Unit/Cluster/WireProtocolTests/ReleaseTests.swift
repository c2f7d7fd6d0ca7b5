// The stored rows of each release, and the messages of the previous one.
// Tests/System/Releases/releases.py records them.

import Base
import CBOR
import ClusterState
import Testing
import WireProtocol

@Suite struct ReleaseTests {
    @Test(arguments: ["2.0.0", "2.1.0", "2.2.0", "2.3.0", "3.0.0"])
    func `each message of a release is read, and is written so that the release reads the same`(
        release: String
    ) throws {
        for (vector, bytes) in try messages(of: release) {
            let reader = try #require(Sample.all.first { $0.rule == vector.rule })
            #expect(throws: Never.self, "\(vector.name)") {
                let written = try CBORValue(decoding: reader.read(bytes).bytes)
                #expect(extends(written, try CBORValue(decoding: bytes)), "\(vector.name)")
            }
        }
    }

    @Test func `an engine in a row without a first answer has passed only if it gets requests`() throws {
        let instances = try Sample.instances.map {
            try Instance(decoding: withoutLastElement(withoutLastElement(withoutLastElement($0.encoded))))
        }
        #expect(instances.filter(\.hasPassed).map(\.stage) == [.serving])
    }

    @Test func `a row of 2.1.0 keeps its failures, and loses a load that no engine needs`() throws {
        var record = Sample.failedGroup
        record.lastLoad = .seconds(28_817)
        let old = try GroupRecord(decoding: withoutLastElement(withoutLastElement(record.encoded)))
        #expect(old.failures == 1 && old.lastLoad == .seconds(900))
    }

    @Test(arguments: [
        ("glm-agent 1.0.0", true), ("glm-agent 2.2.9", true), ("2.3.0", false), ("glm-agent 2.10.0", false),
        ("glm-agent 3.0.0", false), ("", false),
    ])
    func `agents mix only with the previous release`(version: String, isTooOld: Bool) {
        #expect(PreviousRelease.isNewer(than: version) == isTooOld)
        #expect(PreviousRelease.includes(version) == (version == "2.3.0"))
    }

    private func withoutLastElement(_ record: [UInt8]) throws -> [UInt8] {
        let elements = try [CBORValue](decoding: record)
        return CBORValue.array(Array(elements.dropLast())).encoded
    }

    private func messages(of release: String) throws -> [(VectorFile.Vector, [UInt8])] {
        let vectors = try VectorFile(release: release).vectors()
        #expect(!vectors.isEmpty)
        return try vectors.map { vector in
            let digits = Array(vector.hex)
            let bytes = try stride(from: 0, to: digits.count, by: 2).map {
                try #require(UInt8(String(digits[$0...$0 + 1]), radix: 16))
            }
            return (vector, bytes)
        }
    }

    /// Whether `new` is `old` with nothing but more elements at the end of its arrays.
    private func extends(_ new: CBORValue, _ old: CBORValue) -> Bool {
        guard case .array(let more) = new, case .array(let fewer) = old else { return new == old }
        return more.count >= fewer.count && zip(more, fewer).allSatisfy { extends($0, $1) }
    }
}
