// A note of a node for operators about something that does not prevent a launch. The receiver uses the kind of the note
// and makes the sentence for people.

import ClusterState
public import Base
public import CBOR

/// A note of one node.
public enum NodeNote: Hashable, Sendable {
    /// This node is the leader and cannot make a plan, or a new plan, for this reason.
    case planFailure(String)
    /// The node's file has another deployment than the committed one. The text lists the differences.
    case deploymentDifference(String)
    /// The node's file lists other nodes than the committed roster. The text lists the differences.
    case nodesDifference(String)
    /// The node's file has other settings than the leader's file. The text lists the differences.
    case settingsDifference(String, from: NodeID)
    /// The node runs the built-in router, because sglang_router is not installed.
    case builtInRouter
    /// A text for people only.
    case text(String)
}

extension NodeNote: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .planFailure(let why): output.record(1, why)
        case .deploymentDifference(let text): output.record(2, text)
        case .nodesDifference(let text): output.record(3, text)
        case .settingsDifference(let text, let leader): output.record(4, text, leader)
        case .builtInRouter: output.record(5)
        case .text(let text): output.record(6, text)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .planFailure(fields.next())
        case 2: self = try .deploymentDifference(fields.next())
        case 3: self = try .nodesDifference(fields.next())
        case 4: self = try .settingsDifference(fields.next(), from: fields.next())
        case 5: self = .builtInRouter
        case 6: self = try .text(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}
