// The encoding of the ledger in snapshots.

import Base
public import CBOR
import Diagnosis
import Supervision

extension ValidationError: CBORWrapper {}

extension LedgerEvent: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(sequence, time, content, askedBy)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            sequence: fields.next(), time: fields.next(), content: fields.next(),
            askedBy: fields.next())
    }
}

extension LedgerEvent.Content: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .deployed(let revision, let profile, let atOnce):
            output.record(1, revision, profile, atOnce)
        case .rolloutAtOnce(let profile): output.record(2, profile)
        case .fellBack(let revision, let profile, let wanted):
            output.record(25, revision, profile, wanted)
        case .undone(let revision, let proven, let id, let reason):
            output.record(30, revision, proven, id, reason)
        case .retired(let id, let reason): output.record(31, id, reason)
        case .traffic(let id, let traffic): output.record(32, id, traffic)
        case .reinstated(let id): output.record(33, id)
        case .planned(let epoch, let groups): output.record(3, epoch, groups)
        case .launched(let group, let generation, let lastEnd):
            output.record(4, group, generation, lastEnd)
        case .adopted(let group, let generation, let runs):
            output.record(5, group, generation, runs)
        case .ended(let group, let generation, let cause):
            output.record(6, group, generation, cause)
        case .gaveUp(let id, let cause, let rule): output.record(34, id, cause, rule)
        case .diagnosed(let group, let generation, let diagnosis):
            output.record(7, group, generation, diagnosis)
        case .ready(let group, let generation, let load, let restart):
            output.record(8, group, generation, load, restart)
        case .settled(let group, let generation): output.record(9, group, generation)
        case .wanted(let group, let isWanted): output.record(10, group, isWanted)
        case .restarted(let group): output.record(11, group)
        case .elected(let node, let term, let unasked): output.record(12, node, term, unasked)
        case .joined(let nodes): output.record(13, nodes)
        case .lost(let nodes): output.record(14, nodes)
        case .cordoned(let node, let kind): output.record(15, node, kind)
        case .added(let node): output.record(16, node)
        case .removed(let node): output.record(17, node)
        case .voterSet(let node, let mayVote): output.record(18, node, mayVote)
        case .recovered(let node): output.record(19, node)
        case .invited(let node, let expires): output.record(20, node, expires)
        case .identified(let node): output.record(21, node)
        case .uninvited(let node): output.record(35, node)
        case .revoked(let node): output.record(22, node)
        case .ordered(let order): output.record(23, order)
        case .skipped(let error, let leader): output.record(24, error, leader)
        case .reduced(let cause, let capacity): output.record(26, cause, capacity)
        case .serving(let outage): output.record(27, outage)
        case .restored(let reduction): output.record(28, reduction)
        case .notServing(let cause, let capacity): output.record(29, cause, capacity)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1:
            self = try .deployed(
                revision: fields.next(), profile: fields.next(), atOnce: fields.next())
        case 2: self = try .rolloutAtOnce(profile: fields.next())
        case 3: self = try .planned(fields.next(), fields.next())
        case 4: self = try .launched(fields.next(), fields.next(), after: fields.next())
        case 5: self = try .adopted(fields.next(), fields.next(), runs: fields.next())
        case 6:
            self = try .ended(
                fields.next(), fields.next(), fields.next())
        case 34: self = try .gaveUp(fields.next(), fields.next(), fields.next())
        case 7: self = try .diagnosed(fields.next(), fields.next(), fields.next())
        case 8:
            self = try .ready(
                fields.next(), fields.next(), load: fields.next(), restart: fields.next())
        case 9: self = try .settled(fields.next(), fields.next())
        case 10: self = try .wanted(fields.next(), fields.next())
        case 11: self = try .restarted(fields.next())
        case 12: self = try .elected(fields.next(), term: fields.next(), unasked: fields.next())
        case 13: self = try .joined(fields.next())
        case 14: self = try .lost(fields.next())
        case 15: self = try .cordoned(fields.next(), fields.next())
        case 16: self = try .added(fields.next())
        case 17: self = try .removed(fields.next())
        case 18: self = try .voterSet(fields.next(), mayVote: fields.next())
        case 19: self = try .recovered(fields.next())
        case 20: self = try .invited(fields.next(), expires: fields.next())
        case 21: self = try .identified(fields.next())
        case 35: self = try .uninvited(fields.next())
        case 22: self = try .revoked(fields.next())
        case 23: self = try .ordered(fields.next())
        case 30:
            self = try .undone(
                revision: fields.next(), returnsTo: fields.next(), fields.next(), fields.next())
        case 31: self = try .retired(fields.next(), fields.next())
        case 32: self = try .traffic(fields.next(), fields.next())
        case 33: self = try .reinstated(fields.next())
        case 24: self = try .skipped(fields.next(), leader: fields.next())
        case 25:
            self = try .fellBack(
                revision: fields.next(), profile: fields.next(), wanted: fields.next())
        case 26: self = try .reduced(fields.next(), fields.next())
        case 27: self = try .serving(after: fields.next())
        case 28: self = try .restored(after: fields.next())
        case 29: self = try .notServing(fields.next(), fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension LedgerEvent.GroupNodes: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(group, nodes) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(group: fields.next(), nodes: fields.next())
    }
}

extension RecordedOrder: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .lead(let node): output.record(1, node)
        case .drill(let fault, let target): output.record(2, fault, target)
        case .external(let words): output.record(3, words)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .lead(fields.next())
        case 2: self = try .drill(fields.next(), target: fields.next())
        case 3: self = try .external(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}
