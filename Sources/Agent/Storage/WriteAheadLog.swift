// The format of the file `log`: a magic, then records. Each record has a header with its own checksum.
//
//     magic(8)  then for each record:  length(4) sequence(4) bodyCRC(4) headerCRC(4) payload end(1)
//
// The checksum of the header tells a damaged length from an incomplete write. A crash during a write leaves the last
// record short, or filled with zeros up to its length if the file system extends the file first. A complete record ends
// with a byte that is not zero. So a zero at that place shows an incomplete write, which was never acknowledged and is
// cut off.
//
// Any other wrong checksum means that acknowledged data is damaged. The agent must not guess then, as a lost vote can
// lead to two leaders in one term.

import Base
import CBOR
import Consensus

/// The layout of the records in the write-ahead log.
enum WriteAheadLog {
    static let magic = Array("GLMALOG1".utf8)
    static let headerByteCount = 16
    /// The last byte of every record. No single flipped bit makes it zero.
    static let end: UInt8 = 0xA5

    /// The content of a log file.
    struct Recovery {
        var state: DurableState
        /// The number of records, which is also the sequence number of the next one.
        var recordCount: UInt32
        /// Where the next record goes. It is less than the file's length if the last write is incomplete.
        var validByteCount: Int
    }

    /// Encodes one record.
    static func frame(_ request: PersistRequest, sequence: UInt32) -> [UInt8] {
        let body = WriteAheadLogRecord(request).encoded + [end]
        let header = [UInt32(body.count), sequence, CRC32C.checksum(body)].flatMap(littleEndian)
        return header + littleEndian(CRC32C.checksum(header)) + body
    }

    private static func littleEndian(_ number: UInt32) -> [UInt8] {
        withUnsafeBytes(of: number.littleEndian) { Array($0) }
    }

    /// A whole log file with the state as its only record. A log begins like this, and again after each snapshot.
    static func file(holding state: DurableState) -> [UInt8] {
        let request = PersistRequest(
            token: PersistToken(0), snapshot: state.snapshot, entries: state.entries, hardState: state.hardState)
        return magic + frame(request, sequence: 0)
    }

    /// Reads a log file up to its end or to an incomplete last write.
    /// - Throws: ``StorageError/damaged(path:offset:reason:)`` if acknowledged data is damaged.
    static func recover(_ bytes: [UInt8], path: String) throws(StorageError) -> Recovery {
        guard bytes.starts(with: magic) else {
            throw .damaged(path: path, offset: 0, reason: "it does not have the header of a log")
        }
        var recovery = Recovery(state: .empty, recordCount: 0, validByteCount: magic.count)
        while let body = try nextBody(in: bytes, after: recovery, path: path) {
            let offset = recovery.validByteCount
            let request: PersistRequest
            do {
                request = try WriteAheadLogRecord(decoding: Array(body.dropLast())).request
            } catch {
                throw .damaged(path: path, offset: offset, reason: "the record cannot be read: \(error)")
            }
            let isWhole =
                body.last == end && recovery.state.applyIfFitting(request)
                && recovery.state.hardState.term >= recovery.state.lastTerm
            guard isWhole else {
                throw .damaged(path: path, offset: offset, reason: "the record does not follow the last one")
            }
            recovery.recordCount += 1
            recovery.validByteCount = body.endIndex
        }
        guard recovery.recordCount > 0 else {
            throw .damaged(path: path, offset: magic.count, reason: "its first record is missing")
        }
        guard recovery.state.isInOrder else {
            throw .damaged(path: path, offset: magic.count, reason: "its entries are not in order")
        }
        return recovery
    }

    /// The payload and the end byte of the next record; nil at the end of the file or at an incomplete last write.
    private static func nextBody(
        in bytes: [UInt8], after recovery: Recovery, path: String
    ) throws(StorageError) -> ArraySlice<UInt8>? {
        let offset = recovery.validByteCount
        let rest = bytes[offset...]
        guard rest.count >= headerByteCount else { return nil }
        func number(_ index: Int) -> UInt32 {
            rest.dropFirst(4 * index).prefix(4).reversed().reduce(0) { $0 << 8 | UInt32($1) }
        }
        let (length, sequence, bodyCRC, headerCRC) = (number(0), number(1), number(2), number(3))
        guard headerCRC == CRC32C.checksum(rest.prefix(headerByteCount - 4)) else {
            // The length is unknown, but the record must end after its header.
            if isUnwritten(rest.dropFirst(headerByteCount)) { return nil }
            throw .damaged(path: path, offset: offset, reason: "the checksum of the record's header does not match")
        }
        guard sequence == recovery.recordCount else {
            throw .damaged(
                path: path, offset: offset,
                reason: "record \(sequence) is in the place of record \(recovery.recordCount)")
        }
        let body = rest.dropFirst(headerByteCount).prefix(Int(length))
        guard body.count == length else { return nil }
        guard bodyCRC == CRC32C.checksum(body) else {
            if isUnwritten(bytes[max(body.startIndex, body.endIndex - 1)...]) { return nil }
            throw .damaged(path: path, offset: offset, reason: "the checksum of the record does not match")
        }
        return body
    }

    /// Whether the bytes at the end of the file are all zero, or there are none. Then no complete record ends there.
    private static func isUnwritten(_ bytes: ArraySlice<UInt8>) -> Bool {
        bytes.allSatisfy { $0 == 0 }
    }
}

extension DurableState {
    /// Whether the entries follow the snapshot without a gap, in terms that never fall.
    fileprivate var isInOrder: Bool {
        var last = (index: snapshot?.index ?? .zero, term: snapshot?.term ?? .zero)
        return entries.allSatisfy { entry in
            defer { last = (entry.index, entry.term) }
            return entry.index == last.index.next && entry.term >= last.term
        }
    }

    fileprivate var lastTerm: Term {
        entries.last?.term ?? snapshot?.term ?? .zero
    }
}
