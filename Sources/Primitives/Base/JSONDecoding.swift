// Reads `Codable` values from JSON. JSONEncoding.swift defines the names of the members. A missing member counts as
// null. Unknown members are ignored, because agents of different versions exchange JSON.

/// A JSON document that does not have the expected form.
public struct JSONMismatch: Error, Hashable, Sendable, CustomStringConvertible {
    /// The path of the wrong value: names of members and indices of elements, separated by dots.
    public let path: String
    public let expected: String

    public init(_ expected: String, at path: String = "") {
        self.path = path
        self.expected = expected
    }

    /// Adds the name of a member or element to the path of an error inside it.
    fileprivate init(_ error: any Error, in name: String, _ json: JSONValue) {
        if let error = error as? JSONMismatch {
            self.init(error.expected, at: error.path.isEmpty ? name : "\(name).\(error.path)")
        } else {
            let text = json.compact.shortened(to: 80)
            self.init("a value that is known here, not \(text),", at: name)
        }
    }

    public var description: String {
        "expected \(expected)" + (path.isEmpty ? "" : " at \(path)")
    }
}

extension Decodable {
    /// Reads a value from its JSON form.
    public init(json: JSONValue) throws(JSONMismatch) {
        do {
            self = try Self(from: JSONReader(json: json))
        } catch let error as JSONMismatch {
            throw error
        } catch {
            throw JSONMismatch("another value than \(json.compact.shortened(to: 80))")
        }
    }
}

extension JSONValue {
    /// Reads a member. A missing member counts as null.
    func read<Value: Decodable>(_ name: String) throws(JSONMismatch) -> Value {
        let member = self[name] ?? .null
        do { return try JSONReader(json: member).decode(Value.self) } catch {
            throw JSONMismatch(error, in: name, member)
        }
    }
}

/// Reads a single value.
struct JSONReader: Decoder, SingleValueDecodingContainer {
    let json: JSONValue
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard json.objectValue != nil else { throw JSONMismatch("an object") }
        return KeyedDecodingContainer(JSONMemberReader(json: json))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard let elements = json.arrayValue else { throw JSONMismatch("a list") }
        return JSONElementReader(elements: elements)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    private func found<Value>(_ value: Value?, _ expected: String) throws -> Value {
        guard let value else { throw JSONMismatch(expected) }
        return value
    }

    func decodeNil() -> Bool { json == .null }
    func decode(_: Bool.Type) throws -> Bool { try found(json.boolValue, "true or false") }
    func decode(_: String.Type) throws -> String { try found(json.stringValue, "a string") }
    func decode(_: Double.Type) throws -> Double { try found(json.numberValue, "a number") }
    func decode(_: Float.Type) throws -> Float { Float(try decode(Double.self)) }
    func decode<Value: FixedWidthInteger & Decodable>(_: Value.Type) throws -> Value {
        try found(
            json.integerValue.flatMap { Value(exactly: $0) },
            Value.bitWidth == 64 ? "a whole number" : "a whole number of \(Value.bitWidth) bits")
    }
    func decode<Value: Decodable>(_: Value.Type) throws -> Value {
        guard Value.self == Duration.self else { return try Value(from: self) }
        let milliseconds = json.integerValue.map { min(max($0, 0), 1 << 42) }
        return try found(milliseconds.map { Duration.milliseconds($0) } as? Value, "milliseconds")
    }
}

private struct JSONMemberReader<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let json: JSONValue
    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { (json.objectValue ?? []).compactMap { Key(stringValue: $0.name) } }

    private func member(_ key: Key) -> JSONValue? { json[key.memberName] }

    func contains(_ key: Key) -> Bool { member(key) != nil }
    func decodeNil(forKey key: Key) -> Bool { member(key) ?? .null == .null }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        if type is any JSONInlined.Type { return try Value(from: JSONReader(json: json)) }
        return try json.read(key.memberName)
    }

    func nestedContainer<Other: CodingKey>(
        keyedBy type: Other.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Other> {
        try JSONReader(json: json[key.stringValue] ?? .null).container(keyedBy: type)
    }
    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try JSONReader(json: member(key) ?? .null).unkeyedContainer()
    }
    func superDecoder() -> any Decoder { JSONReader(json: json) }
    func superDecoder(forKey key: Key) -> any Decoder { JSONReader(json: member(key) ?? .null) }
}

private struct JSONElementReader: UnkeyedDecodingContainer {
    let elements: [JSONValue]
    var currentIndex = 0
    var codingPath: [any CodingKey] { [] }
    var count: Int? { elements.count }
    var isAtEnd: Bool { currentIndex >= elements.count }

    init(elements: [JSONValue]) {
        self.elements = elements
    }

    private mutating func next() throws -> JSONReader {
        guard !isAtEnd else { throw JSONMismatch("one more element") }
        defer { currentIndex += 1 }
        return JSONReader(json: elements[currentIndex])
    }

    mutating func decodeNil() throws -> Bool {
        guard !isAtEnd, elements[currentIndex] == .null else { return false }
        currentIndex += 1
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let index = currentIndex
        let reader = try next()
        do {
            return try Value(from: reader)
        } catch {
            throw JSONMismatch(error, in: "\(index)", reader.json)
        }
    }

    mutating func nestedContainer<Key: CodingKey>(
        keyedBy type: Key.Type
    ) throws -> KeyedDecodingContainer<Key> { try next().container(keyedBy: type) }
    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try next().unkeyedContainer()
    }
    mutating func superDecoder() throws -> any Decoder { try next() }
}
