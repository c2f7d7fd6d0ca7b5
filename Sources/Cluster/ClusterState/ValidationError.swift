// Commands and states that no correct leader writes. Names become file names, addresses become arguments, and counters
// are increased. So a node checks them before it uses them. These rules must be the same in every version, because all
// nodes must skip the same entries.

import Supervision
import Base
import Planning

/// Why a command or a state is invalid.
public enum ValidationError: String, Codable, Hashable, Sendable, CaseIterable {
    /// The entry cannot be decoded.
    case unreadable
    case counterTooHigh, runsWithoutLaunch, duplicateGroup
    /// A group has no ranks, or two ranks on one node.
    case invalidRanks
    case invalidGroupName, invalidNodeName, invalidAddress
}

/// No real cluster counts this far, and adding to a smaller number cannot overflow.
private let countLimit: UInt64 = 1 << 62

extension Command.Action {
    /// Why no node can apply this command, whatever the state is. Nil if the command is well-formed.
    public var validationError: ValidationError? {
        switch self {
        case .plan(let plan): plan.validationError
        case .scale(let counts, _):
            counts.allSatisfy { RoleCount.range.contains($0.groups) } ? nil : .counterTooHigh
        case .adopt(let group, let generation, _, _):
            group.validationError ?? (generation.value < countLimit / 2 ? nil : .counterTooHigh)
        case .initializeRoster(let nodes): nodes.firstError(\.validationError)
        case .admit(let node), .recoverAlone(let node), .invite(let node, _): node.validationError
        default: nil
        }
    }

    /// Whether an operator may ask for this command. Only a leader decides on all others.
    public var isOrder: Bool {
        switch self {
        case .apply, .scale, .stop, .start, .restart, .cordon, .uncordon, .record: true
        default: false
        }
    }
}

extension ReplicatedState {
    /// Why this state cannot result from any commands. Nil if no such reason is known.
    public var validationError: ValidationError? {
        let counters =
            revisions.map(\.number) + [epoch.value, nextSequence, roster.serial]
            + groups.flatMap {
                [
                    $0.lastGeneration.value, UInt64($0.failures), UInt64($0.restarts),
                    UInt64($0.failedStarts.count),
                ]
            }
        guard counters.allSatisfy({ $0 < countLimit }) else { return .counterTooHigh }
        let nodes = roster.nodes + roster.departures.map(\.node)
        return plan?.validationError ?? (groups + predecessors).firstError(\.validationError)
            ?? nodes.firstError(\.validationError)
    }
}

extension GroupRecord {
    fileprivate var validationError: ValidationError? {
        guard phase != .running || launched != nil && generation != .none else {
            return .runsWithoutLaunch
        }
        return name.validationError ?? launched?.validationError
    }
}

extension Plan {
    fileprivate var validationError: ValidationError? {
        let names = groups.map(\.name) + unplaced.map(\.name)
        guard Set(names).count == names.count else { return .duplicateGroup }
        return groups.firstError(\.validationError)
            ?? (names + groups.flatMap(\.needs)).firstError(\.validationError)
    }
}

extension Assignment {
    fileprivate var validationError: ValidationError? {
        guard !ranks.isEmpty, Set(ranks.map(\.node)).count == ranks.count else {
            return .invalidRanks
        }
        let endpoints = [http, distInit, bootstrap, store].compactMap { $0 }
        return name.validationError
            ?? (ranks.map(\.address) + endpoints.map(\.host)).firstError(addressError)
    }
}

extension GroupName {
    fileprivate var validationError: ValidationError? { name.isSafeName ? nil : .invalidGroupName }
}

extension ConfiguredNode {
    fileprivate var validationError: ValidationError? {
        node.name.isSafeName ? addressError(address) : .invalidNodeName
    }
}

private func addressError(_ text: String) -> ValidationError? {
    let isNumeric = text.allSatisfy { $0.isASCII && $0.isHexDigit || $0 == "." || $0 == ":" }
    return isNumeric && text.contains { !$0.isHexDigit } && !text.contains("..")
        ? nil : .invalidAddress
}

extension Array {
    fileprivate func firstError(_ check: (Element) -> ValidationError?) -> ValidationError? {
        compactMap(check).first
    }
}
