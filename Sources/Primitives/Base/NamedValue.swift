// Environment variables, kernel parameters and other texts with names. They are kept in lists, because their order
// matters to people and to shells.

/// A name and its value.
public struct NamedValue: Codable, Hashable, Sendable {
    public let name: String
    public let value: String

    public init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }
}

extension [NamedValue] {
    /// The entries of a dictionary, sorted by name.
    public init(byName values: [String: String]) {
        self = values.sorted { $0.key < $1.key }.map { NamedValue($0.key, $0.value) }
    }

    /// The last value of each name.
    public var byName: [String: String] { reduce(into: [:]) { $0[$1.name] = $1.value } }

    /// The last value with that name.
    public subscript(name: String) -> String? { last { $0.name == name }?.value }
}
