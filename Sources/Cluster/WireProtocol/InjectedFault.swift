// Fault injection for drills: a drill asks a node to kill or freeze one of its shards or its agent.

import ClusterState
public import Base
public import CBOR

/// One fault to inject.
public enum InjectedFault: Hashable, Sendable {
    case killShard(ShardID)
    case freezeShard(ShardID)
    case thawShard(ShardID)
    case killAgent
    /// The agent continues by itself after this time.
    case freezeAgent(seconds: UInt64)

    /// The longest time that an agent freezes itself.
    public static let longestFreeze: UInt64 = 60

    /// The name on the command line.
    public var word: String {
        switch self {
        case .killShard: "kill-shard"
        case .freezeShard: "freeze-shard"
        case .thawShard: "thaw-shard"
        case .killAgent: "kill-agent"
        case .freezeAgent: "freeze-agent"
        }
    }
}

extension InjectedFault: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .killShard(let shard): output.record(1, shard)
        case .freezeShard(let shard): output.record(2, shard)
        case .thawShard(let shard): output.record(3, shard)
        case .killAgent: output.record(4)
        case .freezeAgent(let seconds): output.record(5, seconds)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .killShard(fields.next())
        case 2: self = try .freezeShard(fields.next())
        case 3: self = try .thawShard(fields.next())
        case 4: self = .killAgent
        case 5: self = try .freezeAgent(seconds: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}
