// The encoding of the orders that a node passes to the leader.

import Base
public import CBOR
import Planning

extension Order: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .apply(let deployment, let strategy): output.record(1, deployment, strategy)
        case .scale(let counts, let strategy): output.record(2, counts, strategy)
        case .stop(let group, let strategy): output.record(3, group, strategy)
        case .start(let group): output.record(4, group)
        case .restart(let group, let strategy): output.record(5, group, strategy)
        case .cordon(let node, let kind, let strategy): output.record(6, node, kind, strategy)
        case .uncordon(let node): output.record(7, node)
        case .members(let order): output.record(8, order)
        case .record(let order): output.record(9, order)
        case .recordFile(let applied): output.record(9, applied.event, applied)
        case .maintain(let order): output.record(10, order)
        case .pause(let time): output.record(11, time)
        case .resume: output.record(12)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .apply(fields.next(), fields.next())
        case 2: self = try .scale(fields.next(), fields.next())
        case 3: self = try .stop(fields.next(), fields.next())
        case 4: self = try .start(fields.next())
        case 5: self = try .restart(fields.next(), fields.next())
        case 6: self = try .cordon(fields.next(), fields.next(), fields.next())
        case 7: self = try .uncordon(fields.next())
        case 8: self = try .members(fields.next())
        case 9:
            let event: RecordedOrder = try fields.next()
            let applied = try fields.isAtEnd ? nil : AppliedFile(wrapped: fields.next())
            self = applied.map(Order.recordFile) ?? .record(event)
        case 10: self = try .maintain(fields.next())
        case 11: self = try .pause(for: fields.next())
        case 12: self = .resume
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Cordon: CBORWrapper {}

extension Strategy: CBORRecord {
    public func write(to output: inout CBORWriter) {
        guard let skipsTrial else { return output.record(isAtOnce, mayBorrow, mayInterrupt) }
        output.record(isAtOnce, mayBorrow, mayInterrupt, skipsTrial)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(isAtOnce: fields.next(), mayBorrow: fields.next(), mayInterrupt: fields.next())
        if !fields.isAtEnd { skipsTrial = try fields.next() as Bool }
    }
}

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

extension MembersOrder: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .add(let node): output.record(1, node)
        case .remove(let node, let isForced): output.record(2, node, isForced)
        case .promote(let node): output.record(3, node)
        case .demote(let node): output.record(4, node)
        case .lead(let node): output.record(5, node)
        case .invite(let node, let token): output.record(6, node, token)
        case .revoke(let node): output.record(7, node)
        case .uninvite(let node): output.record(8, node)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .add(fields.next())
        case 2: self = try .remove(fields.next(), isForced: fields.next())
        case 3: self = try .promote(fields.next())
        case 4: self = try .demote(fields.next())
        case 5: self = try .lead(fields.next())
        case 6: self = try .invite(fields.next(), fields.next())
        case 7: self = try .revoke(fields.next())
        case 8: self = try .uninvite(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}
