// Sends any `Codable` value as a tree of CBOR items with named fields. This suits values that are large or rare, such
// as inventories and refusals. Frequent messages have shorter encodings of their own.

public import Base
public import CBOR

/// A `Codable` value whose type only the sender and the final reader know. Its depth is limited by ``CBORReader``.
public struct Document: Hashable, Sendable {
    public let tree: JSONValue

    public init(_ value: some Encodable) { tree = value.json }

    /// The length of the encoding.
    public var sizeBytes: Int { encoded.count }

    /// - Throws: ``JSONMismatch`` if the document is not a value of this type.
    public func value<Value: Decodable>(as type: Value.Type) throws(JSONMismatch) -> Value {
        try Value(json: tree)
    }
}

extension Document: CBORWrapper {
    public var wrapped: CBORValue { CBORValue(tree) }

    public init?(wrapped: CBORValue) {
        guard let tree = JSONValue(wrapped) else { return nil }
        self.tree = tree
    }
}

/// A type that is sent as a ``Document``.
public protocol WireDocument: Codable, CBORWrapper where Wrapped == Document {
    /// The value that a reader takes in place of this one. Nil if no correct node sends it.
    var validated: Self? { get }
}

extension WireDocument {
    public var wrapped: Document { Document(self) }
    public var validated: Self? { self }

    public init?(wrapped: Document) {
        guard let value = (try? Self(json: wrapped.tree))?.validated else { return nil }
        self = value
    }

    /// The value with its texts, lists and numbers cut to what a correct node sends. The leader copies the reasons of
    /// other nodes into the log, and Raft refuses a large entry.
    public var shortened: Self? { try? Self(json: json.shortened()) }
}

extension JSONValue {
    /// The texts in a list are names, so they are short.
    fileprivate func shortened(textLimit: Int = 20_000) -> JSONValue {
        switch self {
        case .string(let text): .string(text.shortened(to: textLimit))
        case .integer(let value): .integer(min(max(value, -1 << 53), 1 << 53))
        case .array(let elements): .array(elements.prefix(256).map { $0.shortened(textLimit: 64) })
        case .object(let members):
            .object(members.map { Member($0.name, $0.value.shortened(textLimit: textLimit)) })
        case .null, .bool, .number: self
        }
    }
}

/// The first item of a CBOR array says which kind of JSON value the other items are.
private enum DocumentTag {
    static let number: UInt64 = 1
    static let array: UInt64 = 2
    static let object: UInt64 = 3
}

extension CBORValue {
    fileprivate init(_ tree: JSONValue) {
        switch tree {
        case .null: self = .null
        case .bool(let value): self = .bool(value)
        case .string(let text): self = .text(text)
        case .integer(let value):
            self = value < 0 ? .negative(UInt64(-1 - value)) : .unsigned(UInt64(value))
        case .number(let value):
            self = value.isFinite ? .array([.unsigned(DocumentTag.number), .unsigned(value.bitPattern)]) : .null
        case .array(let elements): self = .array([.unsigned(DocumentTag.array)] + elements.map(Self.init))
        case .object(let members):
            self = .array([.unsigned(DocumentTag.object)] + members.flatMap { [.text($0.name), Self($0.value)] })
        }
    }
}

extension JSONValue {
    fileprivate init?(_ item: CBORValue) {
        switch item {
        case .null: self = .null
        case .bool(let value): self = .bool(value)
        case .text(let text): self = .string(text)
        case .unsigned(let value) where value <= Int64.max: self = .integer(Int64(value))
        case .negative(let value) where value <= Int64.max: self = .integer(-1 - Int64(value))
        case .array(let items): self.init(choice: items)
        case .unsigned, .negative, .bytes: return nil
        }
    }

    private init?(choice items: [CBORValue]) {
        if items.count == 2, items[0] == .unsigned(DocumentTag.number), case .unsigned(let bits) = items[1] {
            guard Double(bitPattern: bits).isFinite else { return nil }
            self = .number(Double(bitPattern: bits))
            return
        }
        let values = items.dropFirst().compactMap { JSONValue($0) }
        guard values.count == items.count - 1 else { return nil }
        switch items[0] {
        case .unsigned(DocumentTag.array): self = .array(values)
        case .unsigned(DocumentTag.object):
            let members = stride(from: 1, to: values.count, by: 2).compactMap { index in
                values[index - 1].stringValue.map { Member($0, values[index]) }
            }
            guard members.count * 2 == values.count else { return nil }
            self = .object(members)
        default: return nil
        }
    }
}
