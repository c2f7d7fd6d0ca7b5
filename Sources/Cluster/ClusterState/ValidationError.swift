// Rows and orders that no correct node writes. Names become file names, addresses become arguments, and counters are
// increased. So a node checks them before it uses them.

import Base
public import Planning
import Supervision

/// Why a row or an order is invalid.
public enum ValidationError: String, Codable, Hashable, Sendable, CaseIterable {
    /// The row cannot be decoded.
    case unreadable
    case counterTooHigh, wrongKey, duplicateGroup
    /// A group has no ranks, or two ranks on one node.
    case invalidRanks
    case invalidGroupName, invalidNodeName, invalidAddress
}

/// No real cluster counts this far, and adding to a smaller number cannot overflow.
private let countLimit: UInt64 = 1 << 62

func counterError(_ counters: UInt64...) -> ValidationError? {
    counters.allSatisfy { $0 < countLimit } ? nil : .counterTooHigh
}

extension Order {
    /// Why no state accepts this order. Nil if it is well-formed.
    public var validationError: ValidationError? {
        switch self {
        case .scale(let counts, _):
            counts.allSatisfy { RoleCount.range.contains($0.groups) } ? nil : .counterTooHigh
        case .recordFile(let applied):
            applied.file.isWithinLimits && applied.former?.isWithinLimits != false ? nil : .unreadable
        case .pause(let time?): Timing.durationRange.contains(time) ? nil : .counterTooHigh
        case .members(.add(let node)), .members(.invite(let node, _)): node.validationError
        default: nil
        }
    }
}

extension GroupRecord {
    var validationError: ValidationError? {
        if let error = name.validationError { return error }
        let areEndsValid =
            ends.all.count <= EndHistory.limit && ends.all.allSatisfy { (1..<1 << 40).contains($0.count) }
        return areEndsValid ? counterError(generation.value, lastGeneration.value) : .counterTooHigh
    }
}

extension Instance {
    var validationError: ValidationError? {
        guard assignment.name == name, generation != .none else { return .wrongKey }
        return assignment.validationError ?? counterError(generation.value)
    }
}

extension Plan {
    public var validationError: ValidationError? {
        let names = groups.map(\.name) + unplaced.map(\.name)
        guard Set(names).count == names.count else { return .duplicateGroup }
        if let error = counterError(epoch.value) { return error }
        if let error = groups.firstError(\.validationError) { return error }
        return (names + groups.flatMap(\.needs)).firstError(\.validationError)
    }
}

extension Assignment {
    fileprivate var validationError: ValidationError? {
        guard !ranks.isEmpty, Set(ranks.map(\.node)).count == ranks.count else {
            return .invalidRanks
        }
        let endpoints = [http, distInit, bootstrap, store].compactMap { $0 }
        return name.validationError ?? (ranks.map(\.address) + endpoints.map(\.host)).firstError(addressError)
    }
}

extension GroupName {
    fileprivate var validationError: ValidationError? { name.isSafeName ? nil : .invalidGroupName }
}

extension ConfiguredNode {
    var validationError: ValidationError? {
        node.name.isSafeName ? addressError(address) : .invalidNodeName
    }
}

private func addressError(_ text: String) -> ValidationError? {
    let separators: [Character] = Array(text).filter { !($0.isASCII && $0.isHexDigit) }
    let isNumeric = separators.allSatisfy { $0 == "." || $0 == ":" }
    guard isNumeric, !separators.isEmpty, !text.contains("..") else { return .invalidAddress }
    return nil
}

extension Array {
    fileprivate func firstError(_ check: (Element) -> ValidationError?) -> ValidationError? {
        compactMap(check).first
    }
}
