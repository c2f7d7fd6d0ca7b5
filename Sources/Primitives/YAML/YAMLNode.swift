// A YAML document as a tree. Every node has its position in the file. Scalars remain text, because only the reader of a
// field knows whether `8000` is a port, a version or a name.

public struct YAMLNode: Hashable, Sendable {
    public enum Content: Hashable, Sendable {
        case scalar(Scalar)
        case list([YAMLNode])
        /// The members in text order. Names are unique.
        case map([YAMLMember])
    }

    /// The text of a scalar. Only a plain scalar (without quotes) can be null or a boolean.
    public struct Scalar: Hashable, Sendable {
        public let text: String
        public let isPlain: Bool

        public init(_ text: String, isPlain: Bool) {
            self.text = text
            self.isPlain = isPlain
        }
    }

    public let content: Content
    public let location: SourceLocation

    public init(_ content: Content, at location: SourceLocation) {
        self.content = content
        self.location = location
    }
}

public struct YAMLMember: Hashable, Sendable {
    public let name: String
    /// The position of the name.
    public let location: SourceLocation
    public let value: YAMLNode

    public init(_ name: String, at location: SourceLocation, _ value: YAMLNode) {
        self.name = name
        self.location = location
        self.value = value
    }
}

extension YAMLNode {
    /// True for a plain `null`, for `~` and for an empty value.
    public var isNull: Bool {
        guard case .scalar(let scalar) = content, scalar.isPlain else { return false }
        return ["", "~", "null", "Null", "NULL"].contains(scalar.text)
    }

    /// The boolean value of a plain `true` or `false`, else nil.
    public var boolean: Bool? {
        guard case .scalar(let scalar) = content, scalar.isPlain else { return nil }
        return scalar.text == "true" ? true : scalar.text == "false" ? false : nil
    }

    /// The text of a scalar; nil for anything else.
    public var scalarText: String? {
        if case .scalar(let scalar) = content { scalar.text } else { nil }
    }

    /// The elements of a list; nil for anything else.
    public var elements: [YAMLNode]? {
        if case .list(let elements) = content { elements } else { nil }
    }

    /// The members of a map; nil for anything else.
    public var members: [YAMLMember]? {
        if case .map(let members) = content { members } else { nil }
    }

    /// The value of the member with that name. Nil if there is none or if this is not a map.
    public subscript(name: String) -> YAMLNode? {
        members?.first { $0.name == name }?.value
    }

    /// A description for messages: `"two"`, `the quoted text "2"`, `a list`, `a map`, `nothing`.
    public var kind: String {
        switch content {
        case _ where isNull: "nothing"
        case .scalar(let scalar):
            scalar.isPlain ? "\"\(scalar.text)\"" : "the quoted text \"\(scalar.text)\""
        case .list: "a list"
        case .map: "a map"
        }
    }
}
