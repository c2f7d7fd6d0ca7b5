// The encoding of the commands in the replicated log. A new kind of command gets the next number.

import Base
public import CBOR
import Diagnosis
import Planning
import Profiles
import Supervision

extension Command: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(action, time, askedBy) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), at: fields.next(), askedBy: fields.next())
    }
}

extension Requester: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(name, node) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(name: fields.next(), node: fields.next())
    }
}

extension Command.Action: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .seed(let deployment, let node): output.record(1, deployment, node)
        case .plan(let plan): output.record(2, plan)
        case .launch(let group, let generation, let sglang, let transfer, let stoppedAt):
            output.record(3, group, generation, sglang, transfer, stoppedAt)
        case .end(let group, let generation, let cause, let failedAt):
            output.record(4, group, generation, cause, failedAt)
        case .giveUp(let id): output.record(33, id)
        case .settle(let group, let generation): output.record(5, group, generation)
        case .stop(let group, let strategy): output.record(6, group, strategy)
        case .start(let group): output.record(7, group)
        case .restart(let group, let strategy): output.record(8, group, strategy)
        case .elected(let node, let term, let unasked): output.record(9, node, term, unasked)
        case .joined(let nodes): output.record(10, nodes)
        case .lost(let nodes): output.record(11, nodes)
        case .serves(let group, let generation): output.record(12, group, generation)
        case .amend(let group, let generation, let diagnosis):
            output.record(13, group, generation, diagnosis)
        case .initializeRoster(let nodes): output.record(14, nodes)
        case .admit(let node): output.record(15, node)
        case .removeNode(let node): output.record(16, node)
        case .setVoter(let node, let mayVote): output.record(17, node, mayVote)
        case .recoverAlone(let node): output.record(18, node)
        case .adopt(let group, let generation, let launched, let cluster):
            output.record(19, group, generation, launched, cluster)
        case .cordon(let node, let kind, let strategy): output.record(20, node, kind, strategy)
        case .uncordon(let node): output.record(21, node)
        case .apply(let deployment, let strategy): output.record(22, deployment, strategy)
        case .scale(let counts, let strategy): output.record(31, counts, strategy)
        case .rollOut(let step, let sequence): output.record(30, step, sequence)
        case .record(let order): output.record(23, order)
        case .identify(let nodes): output.record(24, nodes)
        case .invite(let node, let token): output.record(25, node, token)
        case .uninvite(let node): output.record(34, node)
        case .revoke(let node): output.record(26, node)
        case .fallBack(let revision, let index): output.record(27, revision, index)
        case .undo(let revision, let id, let reason): output.record(32, revision, id, reason)
        case .pairsChecked(let group, let generation, let failure):
            output.record(28, group, generation, failure)
        case .service(let service, let capacity, let since):
            output.record(29, service, capacity, since)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .seed(fields.next(), from: fields.next())
        case 2: self = try .plan(fields.next())
        case 3:
            self = try .launch(
                fields.next(), fields.next(), sglang: fields.next(), transfer: fields.next(),
                stoppedAt: fields.next())
        case 4:
            self = try .end(
                fields.next(), fields.next(), fields.next(),
                failedAt: fields.next())
        case 33: self = try .giveUp(fields.next())
        case 5: self = try .settle(fields.next(), fields.next())
        case 6: self = try .stop(fields.next(), fields.next())
        case 7: self = try .start(fields.next())
        case 8: self = try .restart(fields.next(), fields.next())
        case 9: self = try .elected(fields.next(), term: fields.next(), unasked: fields.next())
        case 10: self = try .joined(fields.next())
        case 11: self = try .lost(fields.next())
        case 12: self = try .serves(fields.next(), fields.next())
        case 13: self = try .amend(fields.next(), fields.next(), fields.next())
        case 14: self = try .initializeRoster(fields.next())
        case 15: self = try .admit(fields.next())
        case 16: self = try .removeNode(fields.next())
        case 17: self = try .setVoter(fields.next(), mayVote: fields.next())
        case 18: self = try .recoverAlone(fields.next())
        case 19: self = try .adopt(fields.next(), fields.next(), fields.next(), of: fields.next())
        case 20: self = try .cordon(fields.next(), fields.next(), fields.next())
        case 21: self = try .uncordon(fields.next())
        case 22: self = try .apply(fields.next(), fields.next())
        case 31: self = try .scale(fields.next(), fields.next())
        case 30: self = try .rollOut(fields.next(), at: fields.next())
        case 23: self = try .record(fields.next())
        case 24: self = try .identify(fields.next())
        case 25: self = try .invite(fields.next(), fields.next())
        case 34: self = try .uninvite(fields.next())
        case 26: self = try .revoke(fields.next())
        case 27: self = try .fallBack(from: fields.next(), to: fields.next())
        case 32: self = try .undo(revision: fields.next(), fields.next(), fields.next())
        case 28: self = try .pairsChecked(fields.next(), fields.next(), failure: fields.next())
        case 29: self = try .service(fields.next(), fields.next(), since: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Cordon.Kind: CBORWrapper {}

extension RoleCount: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(role, groups) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), groups: fields.next())
    }
}

extension ConfiguredNode: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, address, superPod) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(node: fields.next(), address: fields.next(), superPod: fields.next())
    }
}
