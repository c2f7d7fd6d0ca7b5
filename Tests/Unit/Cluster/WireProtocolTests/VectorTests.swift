// Tests that the encoding never changes. During an upgrade, agents of two versions exchange messages and read the same
// log.

import Base
import CBOR
import ClusterState
import StateStore
import Testing
import WireProtocol

@Suite struct VectorTests {
    @Test(arguments: Sample.files.map(\.name))
    func `every sample is encoded to its published bytes`(name: String) throws {
        let samples = Sample.files.first { $0.name == name }?.samples ?? []
        let file = VectorFile(name)
        if VectorFile.isWriting { file.write(try samples.map { try $0.vector() }) }
        let published = try file.vectors()
        #expect(published.map(\.name) == samples.map(\.name), "\(file.path)")
        for (sample, vector) in zip(samples, published) {
            #expect(try sample.vector() == vector, "\(sample.name)")
        }
    }

    @Test(arguments: Sample.all) func `every sample is decoded to the same value`(sample: Sample) throws {
        #expect(try sample.read(sample.bytes) == sample.value)
    }

    @Test func `the orders are numbered without a gap in the samples`() throws {
        var numbers: Set<Int> = []
        for case .order(let order) in Sample.all.map(\.value) {
            let fields = try [CBORValue](decoding: order.encoded)
            numbers.insert(try Int(decoding: #require(fields.first).encoded))
        }
        #expect(numbers == Set(1...numbers.count))
    }

    @Test func `the names of samples are unique`() {
        #expect(Set(Sample.all.map(\.name)).count == Sample.all.count)
    }
}

@Suite struct FrameTests {
    private func frame(_ elements: CBORValue...) -> [UInt8] { CBORValue.array(elements).encoded }

    @Test func `a frame of another version is refused with its version`() {
        #expect(
            throws: CBORError.unexpected(expected: "version 2", found: "version 1")
        ) { try WireMessage(frame: frame(.unsigned(1), .unsigned(1), .null)) }
    }

    @Test(arguments: [UInt64(0), 16, .max]) func `a message of an unknown kind is refused`(kind: UInt64) {
        #expect(throws: CBORError.self) {
            try WireMessage(frame: frame(.unsigned(2), .unsigned(kind), .array([])))
        }
    }

    @Test(arguments: Sample.all)
    func `elements that a newer version adds at the end are ignored`(sample: Sample) throws {
        guard case .array(let elements) = try CBORValue(decoding: sample.bytes) else {
            Issue.record("\(sample.name) is no array")
            return
        }
        let longer = CBORValue.array(elements + [.text("news"), .array([.null])])
        #expect(try sample.read(longer.encoded) == sample.value)
    }

    @Test(arguments: Sample.all) func `every truncated sample causes an error`(sample: Sample) {
        let bytes = sample.bytes
        for length in 0..<bytes.count {
            #expect(throws: CBORError.self, "\(length) bytes") {
                try sample.read(Array(bytes[..<length]))
            }
        }
    }

    @Test(arguments: Sample.all) func `every missing element causes an error`(sample: Sample) throws {
        for shorter in shortened(try CBORValue(decoding: sample.bytes)) {
            // An array of values of the same kind may be shorter.
            guard let bytes = try? sample.read(shorter.encoded).bytes, bytes != shorter.encoded else { continue }
            // A record may lack only a field that was added later. That is then null, or an empty credential.
            #expect([1, 4].contains(bytes.count - shorter.encoded.count), "\(shorter)")
            #expect(shortened(try CBORValue(decoding: bytes)).contains(shorter), "\(shorter)")
        }
    }

    @Test(arguments: UInt64(0)..<16)
    func `a changed frame causes an error or is a valid message, but never a crash`(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        for sample in Sample.all {
            for _ in 0..<20 {
                let bytes = mutated(sample.bytes, using: &generator)
                guard let value = try? sample.read(bytes) else { continue }
                if case .transaction(let transaction) = value {
                    var replica = Replica()
                    replica.apply(transaction)
                }
                let again = try? sample.read(value.bytes)
                #expect(again == value, "seed \(seed), \(sample.name): \(hexadecimal(bytes))")
            }
        }
    }

    /// For every array in the item: the item without the last element of that array.
    private func shortened(_ value: CBORValue) -> [CBORValue] {
        guard case .array(let elements) = value, !elements.isEmpty else { return [] }
        let inner = elements.indices.flatMap { index in
            shortened(elements[index]).map { changed -> CBORValue in
                var copy = elements
                copy[index] = changed
                return .array(copy)
            }
        }
        return [.array(elements.dropLast())] + inner
    }

    private func mutated(_ bytes: [UInt8], using generator: inout SeededGenerator) -> [UInt8] {
        var bytes = bytes
        for _ in 0..<Int.random(in: 1...3, using: &generator) {
            let place = Int.random(in: 0..<bytes.count, using: &generator)
            let byte = UInt8.random(in: 0...255, using: &generator)
            switch Int.random(in: 0..<4, using: &generator) {
            case 0: bytes.insert(byte, at: place)
            case 1 where bytes.count > 1: bytes.remove(at: place)
            case 2: bytes[place] ^= 1 << (byte & 7)
            default: bytes[place] = byte
            }
        }
        return bytes
    }
}
