// Compares and changes YAML trees by the paths of their values. A list counts as one value.

public import YAML

/// A value that differs between two trees.
public struct TreeChange: Hashable, Sendable {
    public let path: [String]
    /// Nil if that tree has no such value.
    public let old, new: YAMLNode?
}

extension YAMLNode {
    /// The position of values that come from no file.
    public static let nowhere = SourceLocation(file: "profile", line: 1, column: 1)

    /// A scalar without quotes.
    public static func plain(_ text: String) -> YAMLNode {
        YAMLNode(.scalar(.init(text, isPlain: true)), at: nowhere)
    }

    subscript(path: [String]) -> YAMLNode? { path.reduce(self) { $0?[$1] } }

    /// This map with another value at a path. Missing maps are created. Nil removes the value.
    public func setting(_ path: [String], to value: YAMLNode?, at place: SourceLocation? = nil) -> YAMLNode {
        guard let name = path.first, var members else { return self }
        let index = members.firstIndex { $0.name == name }
        let place = place ?? index.map { members[$0].location } ?? location
        let inner = self[name] ?? YAMLNode(.map([]), at: place)
        let new = path.count == 1 ? value : inner.setting(Array(path.dropFirst()), to: value, at: place)
        members.replaceSubrange(
            index.map { $0..<$0 + 1 } ?? members.count..<members.count,
            with: new.map { [YAMLMember(name, at: place, $0)] } ?? [])
        return YAMLNode(.map(members), at: location)
    }

    /// The values that differ from those of `old`. Both trees must have their values ``nowhere``.
    public func changes(from old: YAMLNode) -> [TreeChange] { Self.changes(old, self, at: []) }

    private static func changes(_ old: YAMLNode?, _ new: YAMLNode?, at path: [String]) -> [TreeChange] {
        guard old != new else { return [] }
        guard [old, new].allSatisfy({ $0 == nil || $0?.members != nil }) else {
            return [TreeChange(path: path, old: old, new: new)]
        }
        let removed = (old?.members ?? []).filter { new?[$0.name] == nil }
        return ((new?.members ?? []) + removed).flatMap {
            changes(old?[$0.name], new?[$0.name], at: path + [$0.name])
        }
    }
}
