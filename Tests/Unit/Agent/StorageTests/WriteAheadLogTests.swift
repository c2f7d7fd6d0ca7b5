// The bytes of the log: how a crash may change them, and which damage must never be mistaken for a crash.

import Base
import CBOR
import Consensus
import Testing

@testable import Storage

@Suite struct WriteAheadLogTests {
    /// A log of several writes, with its length and state after each.
    private struct Sample {
        var bytes = WriteAheadLog.file(holding: .empty)
        var steps: [(length: Int, state: DurableState)] = []

        init(seed: UInt64, count: Int) {
            steps = [(bytes.count, .empty)]
            for (index, step) in writes(seed: seed, count: count).enumerated() {
                bytes += WriteAheadLog.frame(step.request, sequence: UInt32(index + 1))
                steps.append((bytes.count, step.after))
            }
        }
    }

    @Test func `the checksum is the one of RFC 3720`() {
        #expect(CRC32C.checksum("123456789".utf8) == 0xE306_9283)
        #expect(CRC32C.checksum([UInt8](repeating: 0, count: 32)) == 0x8A91_36AA)
    }

    @Test func `a log record has the same bytes as the example in Protocols/storage.md`() {
        let request = PersistRequest(
            token: PersistToken(1),
            entries: [
                LogEntry(index: LogIndex(1), term: Term(3), payload: .leadership),
                LogEntry(index: LogIndex(2), term: Term(3), payload: .command([0xCA, 0xFE])),
            ],
            hardState: HardState(term: Term(3), votedFor: NodeID("n1")))
        let bytes = WriteAheadLog.frame(request, sequence: 1)
        let header = "160000000100000048d243bbbabb5012"
        let payload = "8503626e31f6f6828301038101830203820242cafe"
        #expect(hexadecimal(bytes) == header + payload + "a5")
    }

    @Test func `participants are stored with their disks and the number of their cluster`() throws {
        let participants = try #require(
            Participants(
                voters: [NodeID("n1"), NodeID("n2")], learners: [NodeID("n3")],
                disks: [NodeID("n2"): DiskID(8)], cluster: ClusterNumber(9)))
        let request = PersistRequest(
            token: PersistToken(0),
            snapshot: Snapshot(index: LogIndex(1), term: Term(3), state: [7], participants: participants),
            entries: [
                LogEntry(index: LogIndex(2), term: Term(3), payload: .participants(participants))
            ])
        let bytes = WriteAheadLogRecord(request).encoded
        let names = #"[["n1", "n2"], ["n3"], [null, 8], 9]"#
        let expected = "[null, null, [1, 3, h'07', \(names)], null, [[2, 3, [3, \(names)]]]]"
        #expect(try CBORValue(decoding: bytes).description == expected)
        #expect(try WriteAheadLogRecord(decoding: bytes).request == request)
    }

    @Test func `participants without a voter, or with more disks than voters, are refused`() throws {
        func read(voters: [CBORValue], disks: [CBORValue]) throws {
            let participants = CBORValue.array([.array(voters), .array([]), .array(disks), .null])
            let snapshot = CBORValue.array([.unsigned(1), .unsigned(1), .bytes([]), participants])
            let record = CBORValue.array([.null, .null, snapshot, .null, .array([])])
            _ = try WriteAheadLogRecord(decoding: record.encoded)
        }
        try read(voters: [.text("n1")], disks: [.null])
        #expect(throws: CBORError.self) { try read(voters: [], disks: []) }
        #expect(throws: CBORError.self) { try read(voters: [.text("n1")], disks: [.null, .null]) }
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `a written log is read back to the same state`(seed: UInt64) throws {
        let sample = Sample(seed: seed, count: 40)
        let recovery = try WriteAheadLog.recover(sample.bytes, path: "log")
        #expect(recovery.state == sample.steps.last?.state, "seed \(seed)")
        #expect(recovery.validByteCount == sample.bytes.count)
        #expect(recovery.recordCount == 41)
        let anew = WriteAheadLog.file(holding: recovery.state)
        #expect(try WriteAheadLog.recover(anew, path: "log").state == recovery.state)
    }

    @Test(arguments: UInt64(1)...(isNightly ? 5 : 2))
    func `a write that is cut off at any byte leaves exactly the writes before it`(seed: UInt64) throws {
        let sample = Sample(seed: seed, count: 15)
        for length in sample.steps[0].length...sample.bytes.count {
            let cut = Array(sample.bytes[..<length])
            let recovery = try WriteAheadLog.recover(cut, path: "log")
            let whole = try #require(sample.steps.last { $0.length <= length })
            #expect(recovery.state == whole.state, "seed \(seed), cut at \(length)")
            #expect(recovery.validByteCount == whole.length, "seed \(seed), cut at \(length)")
        }
    }

    @Test func `a flipped bit at any position is detected, and the position is reported`() {
        let sample = Sample(seed: 3, count: 8)
        for bit in 0..<(sample.bytes.count * 8) {
            var bytes = sample.bytes
            bytes[bit / 8] ^= 1 << (bit % 8)
            let error = #expect(throws: StorageError.self, "bit \(bit)") {
                try WriteAheadLog.recover(bytes, path: "/state/log")
            }
            guard case .damaged("/state/log", let offset, _) = error else {
                Issue.record("bit \(bit): \(String(describing: error))")
                return
            }
            #expect(offset <= bit / 8, "bit \(bit)")
        }
    }

    @Test(arguments: UInt64(1)...(isNightly ? 3 : 1))
    func `a write that ends in zeros from any byte leaves exactly the writes before it`(seed: UInt64) throws {
        let sample = Sample(seed: seed, count: 15)
        for written in sample.steps[0].length..<sample.bytes.count {
            let whole = try #require(sample.steps.last { $0.length <= written })
            let next = try #require(sample.steps.first { $0.length > written })
            // The zeros end within the record, at its end, or later.
            let lengths = [
                written + 1, next.length - 1, next.length, sample.bytes.count,
                sample.bytes.count + 600,
            ]
            for length in lengths where length > written {
                let zeros = [UInt8](repeating: 0, count: length - written)
                let torn = sample.bytes[..<written] + zeros
                let recovery = try WriteAheadLog.recover(Array(torn), path: "log")
                #expect(recovery.state == whole.state, "seed \(seed), \(written) of \(length)")
                #expect(recovery.validByteCount == whole.length)
            }
        }
    }

    @Test func `zeros before the end of the last record are reported as damage`() {
        let sample = Sample(seed: 4, count: 6)
        let last = sample.bytes.count - 1
        #expect(sample.steps.dropFirst().allSatisfy { sample.bytes[$0.length - 1] != 0 })
        for start in WriteAheadLog.magic.count..<last {
            for end in [start + 1, (start + last) / 2, last] where end > start {
                var bytes = sample.bytes
                for place in start..<end { bytes[place] = 0 }
                guard bytes != sample.bytes else { continue }
                #expect(throws: StorageError.self, "zeros from \(start) to \(end)") {
                    try WriteAheadLog.recover(bytes, path: "log")
                }
            }
        }
    }

    @Test func `zeros after the last record count as an incomplete write`() throws {
        let sample = Sample(seed: 1, count: 5)
        let zeros = [UInt8](repeating: 0, count: 100)
        let recovery = try WriteAheadLog.recover(sample.bytes + zeros, path: "log")
        #expect(recovery.validByteCount == sample.bytes.count)
    }

    @Test func `a missing, repeated or misplaced record is detected`() {
        let sample = Sample(seed: 2, count: 4)
        let cuts = [WriteAheadLog.magic.count] + sample.steps.map(\.length)
        let records = zip(cuts, cuts.dropFirst()).map { Array(sample.bytes[$0..<$1]) }
        for order in [[0, 2, 3], [0, 1, 1, 2], [0, 2, 1, 3], [1, 2], []] {
            let bytes = WriteAheadLog.magic + order.flatMap { records[$0] }
            #expect(throws: StorageError.self, "order \(order)") {
                try WriteAheadLog.recover(bytes, path: "log")
            }
        }
    }

    @Test func `a gap between entries is detected even if the checksum of the record is correct`() {
        let gap = PersistRequest(
            token: PersistToken(1), entries: [LogEntry(index: LogIndex(9), term: .zero, payload: .leadership)])
        let bytes = WriteAheadLog.file(holding: .empty) + WriteAheadLog.frame(gap, sequence: 1)
        #expect(throws: StorageError.self) { try WriteAheadLog.recover(bytes, path: "log") }
    }

    @Test func `no payload crashes the decoder, and a decoded request can be encoded again`() {
        var generator = SeededGenerator(seed: 5)
        var decoded = 0
        for step in writes(seed: 9, count: 3000) {
            var payload = WriteAheadLogRecord(step.request).encoded
            for _ in 0..<Int.random(in: 0...3, using: &generator) where !payload.isEmpty {
                let place = Int.random(in: 0..<payload.count, using: &generator)
                payload[place] = UInt8.random(in: 0...255, using: &generator)
            }
            payload = Array(payload.prefix(Int.random(in: 0...400, using: &generator)))
            if let request = try? WriteAheadLogRecord(decoding: payload).request {
                decoded += 1
                let again = WriteAheadLogRecord(request).encoded
                let twice = try? WriteAheadLogRecord(decoding: again).request
                #expect(twice == request)
            }
        }
        #expect(decoded > 100)
    }
}
