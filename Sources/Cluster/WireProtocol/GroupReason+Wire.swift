// The encoding of the reasons in the leader's view of the groups.

import Base
public import CBOR
import ClusterState
import Diagnosis
public import Supervision

extension AbsenceWait: CBORWrapper {}
extension RejectedSpare.Reason: CBORWrapper {}

extension GroupReason: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .waits(let wait, let lastEnd): output.record(1, wait, lastEnd)
        case .obstructed(let wait, let limit): output.record(2, wait, limit)
        case .backoff(let rule, let lastEnd): output.record(3, rule, lastEnd)
        case .gaveUp(let rule, let lastEnd): output.record(4, rule, lastEnd)
        case .loading(let reason): output.record(5, reason)
        case .stalled(let place, let progress): output.record(6, place, progress)
        case .rank(let problem, let silentRank): output.record(7, problem, silentRank)
        case .agentsAbsent(let nodes, let master): output.record(8, nodes, master)
        case .nodeAbsent(let node, let wait): output.record(9, node, wait)
        case .serving(let heldBack, let canary): output.record(10, heldBack, canary)
        case .collectingEnds: output.record(11)
        case .ending(let reason): output.record(12, reason)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .waits(fields.next(), lastEnd: fields.next())
        case 2: self = try .obstructed(fields.next(), longerThan: fields.next())
        case 3: self = try .backoff(fields.next(), lastEnd: fields.next())
        case 4: self = try .gaveUp(fields.next(), lastEnd: fields.next())
        case 5: self = try .loading(fields.next())
        case 6: self = try .stalled(fields.next(), fields.next())
        case 7: self = try .rank(fields.next(), silentRank: fields.next())
        case 8: self = try .agentsAbsent(fields.nextShortened(), master: fields.next())
        case 9: self = try .nodeAbsent(fields.next(), fields.next())
        case 10: self = try .serving(heldBack: fields.next(), canary: fields.next())
        case 11: self = .collectingEnds
        case 12: self = try .ending(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension GroupWait: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .leftovers(let shards): output.record(1, shards)
        case .absentRank(let place, let takeover): output.record(2, place, takeover)
        case .firstReport(let node): output.record(3, node)
        case .staleReport(let node): output.record(4, node)
        case .unplaced(let failure, let nodes): output.record(5, failure, nodes)
        case .decodeTimeout(let time): output.record(7, time)
        case .store(let owner, let isStopped): output.record(8, owner, isStopped)
        case .storeSharer(let group): output.record(9, group)
        case .role(let role): output.record(10, role)
        case .examination(let isRepeated): output.record(11, isRepeated)
        case .gateFinding(let check, let node, let evidence, let more):
            output.record(12, check, node, evidence, more)
        case .lostLaunch(let group, let generation, let wait):
            output.record(13, group, generation, wait)
        case .turn(let group): output.record(14, group)
        case .service(let group): output.record(15, group)
        case .router(let group): output.record(16, group)
        case .interruption: output.record(17)
        case .spare: output.record(18)
        case .admission: output.record(19)
        case .steadiness(let group): output.record(20, group)
        case .lent(let group): output.record(21, group)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .leftovers(fields.nextShortened())
        case 2: self = try .absentRank(fields.next(), fields.next())
        case 3: self = try .firstReport(fields.next())
        case 4: self = try .staleReport(fields.next())
        case 5: self = try .unplaced(fields.next(), fields.nextShortened())
        case 7: self = try .decodeTimeout(fields.next())
        case 8: self = try .store(owner: fields.next(), isStopped: fields.next())
        case 9: self = try .storeSharer(fields.next())
        case 10: self = try .role(fields.next())
        case 11: self = try .examination(isRepeated: fields.next())
        case 12:
            self = try .gateFinding(
                check: fields.next(), node: fields.next(), evidence: fields.text(),
                more: fields.next())
        case 13: self = try .lostLaunch(fields.next(), fields.next(), fields.next())
        case 14: self = try .turn(of: fields.next())
        case 15: self = try .service(of: fields.next())
        case 16: self = try .router(fields.next())
        case 17: self = .interruption
        case 18: self = .spare
        case 19: self = .admission
        case 20: self = try .steadiness(of: fields.next())
        case 21: self = try .lent(to: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension AdoptionWait: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .firstPlan: output.record(1)
        case .number: output.record(2)
        case .startOrder: output.record(3)
        case .holders(let nodes): output.record(4, nodes)
        case .storeOwner(let owner): output.record(5, owner)
        case .placement: output.record(6)
        case .agreement: output.record(7)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .firstPlan
        case 2: self = .number
        case 3: self = .startOrder
        case 4: self = try .holders(fields.nextShortened())
        case 5: self = try .storeOwner(fields.next())
        case 6: self = .placement
        case 7: self = .agreement
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Takeover: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .successor(let place, let time): output.record(1, place, time)
        case .noSpare(let spares): output.record(2, spares)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .successor(fields.next(), at: fields.next())
        case 2: self = try .noSpare(fields.nextShortened())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension RejectedSpare: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, reason) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), fields.next())
    }
}

extension Leftover: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(shard, node) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), on: fields.next())
    }
}
