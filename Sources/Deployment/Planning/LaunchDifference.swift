// The differences between two launches of a rank: exact changes in the environment lines and in the command's
// arguments, in their original order.

import Base

/// Words that replace other words.
public struct WordChange: Codable, Hashable, Sendable {
    /// The last equal word before the change. Nil if the change is at the beginning.
    public let after: String?
    public let old: [String]
    public let new: [String]

    /// The changes that turn one list into the other, from the first to the last. A secret that has changed appears as
    /// a change, but without its values.
    static func between(_ old: [String], _ new: [String]) -> [WordChange] {
        var removed: Set<Int> = []
        var inserted: Set<Int> = []
        for change in new.difference(from: old) {
            switch change {
            case .remove(let offset, _, _): removed.insert(offset)
            case .insert(let offset, _, _): inserted.insert(offset)
            }
        }
        let (shownOld, shownNew) = (old.masked, new.masked)
        var changes: [WordChange] = []
        var (left, right) = (0, 0)
        var common: String?
        while left < old.count || right < new.count {
            let start = (left: left, right: right)
            while removed.contains(left) { left += 1 }
            while inserted.contains(right) { right += 1 }
            if (left, right) != start {
                let (gone, added) = (shownOld[start.left..<left], shownNew[start.right..<right])
                changes.append(WordChange(after: common, old: Array(gone), new: Array(added)))
            } else {
                common = shownOld[left]
                left += 1
                right += 1
            }
        }
        return changes
    }
}

/// All differences between two launches.
public struct LaunchDifference: Codable, Hashable, Sendable {
    /// Lines in the format `NAME=VALUE`.
    public let environment: [WordChange]
    public let arguments: [WordChange]
    /// Removed variables, sourced files and host settings, for example `unset NAME`.
    public let host: [WordChange]

    /// A missing launch counts as an empty one.
    public init(_ old: LaunchSpec?, _ new: LaunchSpec?) {
        environment = WordChange.between(old?.environmentLines ?? [], new?.environmentLines ?? [])
        arguments = WordChange.between(old?.argv ?? [], new?.argv ?? [])
        host = WordChange.between(old?.hostLines ?? [], new?.hostLines ?? [])
    }

    public var isEmpty: Bool { environment.isEmpty && arguments.isEmpty && host.isEmpty }

    enum CodingKeys: String, CodingKey {
        case environment
        case arguments = "argv"
        case host
    }
}

extension LaunchSpec {
    var environmentLines: [String] { environment.map { "\($0.name)=\($0.value)" } }

    var hostLines: [String] {
        source.map { "source \($0)" } + unset.map { "unset \($0)" }
            + host.sysctl.map { "sysctl \($0.name)=\($0.value)" }
            + (host.governor.map { ["governor \($0)"] } ?? [])
    }
}
