// One record of the write-ahead log is one write of the consensus machine. After a crash the record is there completely
// or not at all. So entries are never on disk without their term. Protocols/storage.md has the layout with an example.

import Base
import CBOR
import Consensus
import WireProtocol

/// The payload of one record. The token of the request is not stored.
struct WriteAheadLogRecord: CBORRecord {
    let request: PersistRequest

    init(_ request: PersistRequest) { self.request = request }

    func write(to output: inout CBORWriter) {
        output.record(
            request.hardState?.term, request.hardState?.votedFor, request.snapshot,
            request.truncateFrom, request.entries)
    }

    init(fields: inout CBORReader) throws(CBORError) {
        let term: Term? = try fields.next()
        let vote: NodeID? = try fields.next()
        request = try PersistRequest(
            token: PersistToken(0), snapshot: fields.next(), truncateFrom: fields.next(),
            entries: fields.next(), hardState: term.map { HardState(term: $0, votedFor: vote) })
    }
}
