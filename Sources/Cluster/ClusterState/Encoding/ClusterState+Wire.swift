// The encoding of the replicated state in snapshots.

import Base
public import CBOR
import Planning
public import Profiles
public import Supervision

extension ReplicatedState: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            revisions, isWanted, plan, epoch, groups, ledger, nextSequence,
            electedTerm, present, unasked, restartLedger, cordons, strategy, provenRevision,
            predecessors, roster,
            lostNodes, avoidedNodes, failedLoneRestarts, service)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            revisions: fields.next(), isWanted: fields.next(),
            plan: fields.next(), epoch: fields.next(), groups: fields.next(), ledger: fields.next(),
            nextSequence: fields.next(), electedTerm: fields.next(), present: fields.next(),
            unasked: fields.next(), restartLedger: fields.next(), cordons: fields.next(),
            strategy: fields.next(), provenRevision: fields.next(), predecessors: fields.next(),
            roster: fields.next(),
            lostNodes: fields.next(), avoidedNodes: fields.next(),
            failedLoneRestarts: fields.next(), service: fields.next())
    }
}

extension Version: CBORWrapper {
    public var wrapped: String { description }
    public init?(wrapped: String) { self.init(wrapped) }
}

extension GroupRecord: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            name, generation, phase, launched, revision, failures, restarts,
            isStoppedByOperator, launchedAt, servesSince, lastFailure, storeGeneration,
            formerCluster, sglang, workers, abandoned, traffic, retirement, isRestartOrdered,
            pairing, lastLoad, failedStarts)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(name: fields.next())
        generation = try fields.next()
        phase = try fields.next()
        launched = try fields.next()
        revision = try fields.next()
        failures = try fields.next()
        restarts = try fields.next()
        isStoppedByOperator = try fields.next()
        launchedAt = try fields.next()
        servesSince = try fields.next()
        lastFailure = try fields.next()
        storeGeneration = try fields.next()
        formerCluster = try fields.next()
        sglang = try fields.next()
        workers = try fields.next()
        abandoned = try fields.next()
        traffic = try fields.next()
        retirement = try fields.next()
        isRestartOrdered = try fields.next()
        pairing = try fields.next()
        lastLoad = try fields.next()
        failedStarts = try fields.next()
    }
}

extension GroupPhase: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .idle: output.record(1)
        case .running: output.record(2)
        case .ended(let cause): output.record(3, cause)
        case .failed(let cause): output.record(4, cause)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .idle
        case 2: self = .running
        case 3: self = try .ended(fields.next())
        case 4: self = try .failed(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension FailedStarts: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(count, causes) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(count: fields.next(), causes: fields.next())
    }
}

extension GroupFailure: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(generation, cause, time) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(generation: fields.next(), cause: fields.next(), time: fields.next())
    }
}

extension RestartLedger: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(records, tallies, leader) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(records: fields.next(), tallies: fields.next(), leader: fields.next())
    }
}

extension RestartRecord: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            group, ended, launched, epoch, reason, failure, die, isOrdered, leader,
            failedAt, detectedAt, stoppedAt, launchedAt, readyAt)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            group: fields.next(), ended: fields.next(), launched: fields.next(),
            epoch: fields.next(), reason: fields.next(), failure: fields.next(), die: fields.next(),
            isOrdered: fields.next(), leader: fields.next(), failedAt: fields.next(),
            detectedAt: fields.next(), stoppedAt: fields.next(), launchedAt: fields.next(),
            readyAt: fields.next())
    }
}

extension RepairTally: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(group, outageSince, repairs, milliseconds, ends)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            group: fields.next(), outageSince: fields.next(), repairs: fields.next(),
            milliseconds: Int64(fields.next() as Int), ends: fields.next())
    }
}

extension Cordon: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, kind, since) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(node: fields.next(), kind: fields.next(), since: fields.next())
    }
}

extension Revision: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(number, time, author, deployment)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            number: fields.next(), time: fields.next(), author: fields.next(),
            deployment: fields.next())
    }
}

extension Revision.Author: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .file(let node): output.record(1, node)
        case .order(let requester): output.record(2, requester)
        case .fallback(let revision): output.record(3, revision)
        case .undo(let revision, let id, let reason): output.record(4, revision, id, reason)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .file(of: fields.next())
        case 2: self = try .order(fields.next())
        case 3: self = try .fallback(of: fields.next())
        case 4: self = try .undo(of: fields.next(), fields.next(), fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Roster: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(serial, entries, departures) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(serial: fields.next(), entries: fields.next(), departures: fields.next())
    }
}

extension Roster.Entry: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, mayVote, credential) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), mayVote: fields.next())
        credential = try fields.next()
    }
}

extension Roster.Departure: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, serial, credential) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), serial: fields.next())
        credential = try fields.next()
    }
}

extension Pairing: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(rule, partners, decodeRanks, isUnchecked, dueEnd)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            rule: fields.next(), partners: fields.next(), decodeRanks: fields.next(),
            isUnchecked: fields.next(), dueEnd: fields.next())
    }
}

extension TransferRule: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(version, sharesStore, decodeRankLimit)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            version: fields.next(), sharesStore: fields.next(), decodeRankLimit: fields.next())
    }
}

extension FailedLoneRestart: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(role, memfabric, time) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(role: fields.next(), memfabric: fields.next(), time: fields.next())
    }
}

extension LostNode: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, losses, returnedAt) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(node: fields.next(), losses: fields.next(), returnedAt: fields.next())
    }
}
