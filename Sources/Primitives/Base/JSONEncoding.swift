// Writes `Codable` values as JSON. The members have the order of the type's properties, or of its `CodingKeys` if it
// declares them. A nil value becomes null. The property `ageSeconds` becomes the member `age_seconds`.
// An enum with data becomes an object with one member, which has the unchanged name of the case.
// A duration becomes a number of milliseconds.

extension Encodable {
    /// The JSON form.
    public var json: JSONValue {
        let writer = JSONWriter()
        do {
            try encode(to: writer)
        } catch {
            fatalError("\(Self.self) has no JSON form: \(error)")
        }
        return writer.result
    }
}

/// Keys whose names are written unchanged.
public protocol VerbatimKey: CodingKey {}

/// Keys whose members are left out if their value is nil.
public protocol SparseKey: CodingKey {}

/// A part of a value whose members are written directly into the object of the whole value. If the part is nil, they
/// are left out.
public protocol JSONInlined: Codable {}

/// A value that is a single string or number in JSON.
public protocol JSONScalar: Codable {
    associatedtype Scalar: Codable
    var scalar: Scalar { get }
    /// Nil if the scalar is not a valid value of this type.
    init?(scalar: Scalar)
}

extension JSONScalar {
    public func encode(to encoder: any Encoder) throws { try scalar.encode(to: encoder) }

    public init(from decoder: any Decoder) throws {
        let scalar = try Scalar(from: decoder)
        guard let value = Self(scalar: scalar) else {
            throw JSONMismatch("another value than \(scalar.json.compact)")
        }
        self = value
    }
}

/// An object whose member names are data. The members keep their order.
public struct NamedValues<Value: Codable & Hashable & Sendable>: Codable, Hashable, Sendable {
    public struct Element: Hashable, Sendable {
        public let name: String
        public let value: Value
    }

    public let elements: [Element]

    public init(_ elements: [(name: String, value: Value)]) {
        self.elements = elements.map { Element(name: $0.name, value: $0.value) }
    }

    public func encode(to encoder: any Encoder) throws {
        let members = elements.map { JSONValue.Member($0.name, $0.value.json) }
        try JSONValue.object(members).encode(to: encoder)
    }

    public init(from decoder: any Decoder) throws {
        let json = try JSONValue(from: decoder)
        guard let members = json.objectValue else { throw JSONMismatch("an object") }
        self.init(try members.map { ($0.name, try Value(json: $0.value)) })
    }
}

extension JSONValue: Codable {
    public func encode(to encoder: any Encoder) throws {
        guard let writer = encoder as? JSONWriter else { return try compact.encode(to: encoder) }
        writer.json = self
    }

    public init(from decoder: any Decoder) throws {
        guard let reader = decoder as? JSONReader else { throw JSONMismatch("a JSON document") }
        self = reader.json
    }
}

extension CodingKey {
    /// The name of the member in JSON. For example, `superPodID` becomes `super_pod_id`.
    var memberName: String {
        // Bytes are much faster than characters, and the test for the protocol is slow.
        let (text, capitals) = (stringValue, UInt8(ascii: "A")...UInt8(ascii: "Z"))
        guard text.utf8.contains(where: { capitals.contains($0) }), !(self is any VerbatimKey) else { return text }
        var name: [UInt8] = []
        name.reserveCapacity(2 * text.utf8.count)
        var wasUpper = true
        for byte in text.utf8 {
            if capitals.contains(byte), !wasUpper { name.append(UInt8(ascii: "_")) }
            wasUpper = capitals.contains(byte)
            name.append(wasUpper ? byte - UInt8(ascii: "A") + UInt8(ascii: "a") : byte)
        }
        return String(decoding: name, as: UTF8.self)
    }
}

/// Writes a single value.
private final class JSONWriter: Encoder, SingleValueEncodingContainer {
    var json = JSONValue.null
    /// If the value is the case of an enum: its name, and the writer of its data.
    var choice: (name: String, data: JSONWriter)?
    var result: JSONValue { choice.map { .object([.init($0.name, $0.data.result)]) } ?? json }
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        if json == .null { json = .object([]) }
        return KeyedEncodingContainer(JSONMemberWriter(writer: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        json = .array([])
        return JSONElementWriter(writer: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func add(_ member: JSONValue.Member) {
        guard case .object(var members) = json else { return }
        // While nothing else refers to the array, it grows without a copy.
        json = .null
        members.append(member)
        json = .object(members)
    }

    func add(_ element: JSONValue) {
        guard case .array(var elements) = json else { return }
        json = .null
        elements.append(element)
        json = .array(elements)
    }

    func encodeNil() { json = .null }
    func encode(_ value: Bool) { json = .bool(value) }
    func encode(_ value: String) { json = .string(value) }
    func encode(_ value: Double) { json = .number(value) }
    func encode(_ value: Float) { json = .number(Double(value)) }
    func encode<Value: FixedWidthInteger & Encodable>(_ value: Value) {
        json = Int64(exactly: value).map { .integer($0) } ?? .number(Double(value))
    }
    func encode<Value: Encodable>(_ value: Value) throws {
        // The form of the standard library has numbers that JSON cannot hold.
        if Value.self == Duration.self, let duration = value as? Duration {
            json = .integer(duration.nanoseconds / 1_000_000)
        } else {
            try value.encode(to: self)
        }
    }
}

private struct JSONMemberWriter<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: JSONWriter
    var codingPath: [any CodingKey] { [] }

    private func nested(_ key: Key, _ write: (JSONWriter) throws -> Void) rethrows {
        let inner = JSONWriter()
        try write(inner)
        writer.add(JSONValue.Member(key.memberName, inner.result))
    }

    func encodeNil(forKey key: Key) { nested(key) { _ in } }

    func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
        if value is any JSONInlined { return try value.encode(to: writer) }
        try nested(key) { try $0.encode(value) }
    }

    private func write<Value: Encodable>(_ value: Value?, _ key: Key) throws {
        if let value {
            try encode(value, forKey: key)
        } else if !(key is any SparseKey || Value.self is any JSONInlined.Type) {
            encodeNil(forKey: key)
        }
    }

    // The standard library leaves out nil values, unless there is an overload for each of its types.
    func encodeIfPresent<V: Encodable>(_ v: V?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Bool?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: String?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Double?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Float?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Int?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Int8?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Int16?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Int32?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: Int64?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: UInt?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: UInt8?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: UInt16?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: UInt32?, forKey k: Key) throws { try write(v, k) }
    func encodeIfPresent(_ v: UInt64?, forKey k: Key) throws { try write(v, k) }

    /// The compiler calls this for the case of an enum with data.
    func nestedContainer<Other: CodingKey>(keyedBy type: Other.Type, forKey key: Key) -> KeyedEncodingContainer<Other> {
        let data = JSONWriter()
        writer.choice = (key.stringValue, data)
        return data.container(keyedBy: type)
    }
    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        fatalError("a nested value has a type of its own")
    }
    func superEncoder() -> any Encoder { fatalError("classes have no JSON form") }
    func superEncoder(forKey key: Key) -> any Encoder { superEncoder() }
}

private struct JSONElementWriter: UnkeyedEncodingContainer {
    let writer: JSONWriter
    var codingPath: [any CodingKey] { [] }
    var count: Int { writer.json.arrayValue?.count ?? 0 }

    func encodeNil() { writer.add(.null) }

    func encode<Value: Encodable>(_ value: Value) throws {
        let inner = JSONWriter()
        try value.encode(to: inner)
        writer.add(inner.result)
    }

    func nestedContainer<Key: CodingKey>(
        keyedBy type: Key.Type
    ) -> KeyedEncodingContainer<Key> { fatalError("a nested value has a type of its own") }
    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
        fatalError("a nested value has a type of its own")
    }
    func superEncoder() -> any Encoder { fatalError("classes have no JSON form") }
}
