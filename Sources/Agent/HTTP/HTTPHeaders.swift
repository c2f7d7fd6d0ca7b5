// Header fields according to RFC 9110 §5: an ordered list in which a name may occur several times. Upper and lower case
// of names are equal.

/// The header fields of a request or response, in order.
public struct HTTPHeaders: Sendable {
    private(set) var fields: [(name: String, value: String)] = []

    public init() {}

    /// The value of the first field with that name.
    public subscript(name: String) -> String? {
        fields.first { $0.name.lowercased() == name.lowercased() }?.value
    }

    /// Appends a field. Line breaks and other control characters become spaces, so that a value cannot inject another
    /// field.
    public mutating func append(_ name: String, _ value: String) {
        fields.append((name: Self.clean(name), value: Self.clean(value)))
    }

    private static func clean(_ text: String) -> String {
        let isControl = { (byte: UInt8) in byte < 0x20 || byte == 0x7F }
        guard text.utf8.contains(where: isControl) else { return text }
        return String(decoding: text.utf8.map { isControl($0) ? 0x20 : $0 }, as: UTF8.self)
    }
}

extension HTTPHeaders: ExpressibleByDictionaryLiteral {
    public init(dictionaryLiteral elements: (String, String)...) {
        for (name, value) in elements { append(name, value) }
    }
}
