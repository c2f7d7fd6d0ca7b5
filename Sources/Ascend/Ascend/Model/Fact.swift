// A fact, or the reason why it is unknown. On some nodes a tool is missing, hangs, refuses to answer or prints an
// unknown format. One such problem must not hide the other facts. "Unknown" must also never be read as "nothing there":
// an unreadable process table is not an empty one.

import Base

/// A value, or the reason why there is none.
public enum Fact<Value: Hashable & Sendable>: Hashable, Sendable {
    case known(Value)
    case unknown(Gap)

    public static func notAsked(_ subject: String) -> Fact { .unknown(Gap(.notAsked, subject, "")) }

    /// Nil if the fact is unknown.
    public var value: Value? {
        if case .known(let value) = self { value } else { nil }
    }

    /// Nil if the fact is known.
    public var gap: Gap? {
        if case .unknown(let gap) = self { gap } else { nil }
    }

    /// Converts the value. An unknown fact stays unknown for the same reason.
    public func map<Other>(_ transform: (Value) -> Other) -> Fact<Other> {
        flatMap { .known(transform($0)) }
    }

    public func flatMap<Other>(_ transform: (Value) -> Fact<Other>) -> Fact<Other> {
        switch self {
        case .known(let value): transform(value)
        case .unknown(let gap): .unknown(gap)
        }
    }
}

/// A known value is encoded as itself. A gap is an object with the member `unknown`, which no known value has.
extension Fact: Codable where Value: Codable {
    public func encode(to encoder: any Encoder) throws {
        switch self {
        case .known(let value): try value.encode(to: encoder)
        case .unknown(let gap): try gap.encode(to: encoder)
        }
    }

    public init(from decoder: any Decoder) throws {
        let isKnown = try JSONValue(from: decoder)["unknown"] == nil
        self = isKnown ? .known(try Value(from: decoder)) : .unknown(try Gap(from: decoder))
    }
}

/// The reason why a fact is unknown.
public struct Gap: Error, Codable, Hashable, Sendable, CustomStringConvertible {
    public enum Kind: String, Codable, Hashable, Sendable, CaseIterable {
        /// The tool or file does not exist.
        case notInstalled = "not-installed"
        /// The question was not requested, or it needs another fact that is unknown.
        case notAsked = "not-asked"
        /// The tool did not answer in time.
        case timedOut = "timed-out"
        /// This user is not allowed to read the file or start the tool.
        case notPermitted = "not-permitted"
        /// The tool reported that it cannot answer.
        case refused
        /// The answer has an unknown format.
        case unreadable
    }

    public let kind: Kind
    /// The command line or path that was read.
    public let subject: String
    /// What happened. It quotes the output line if there is one.
    public let detail: String
    /// The error that the tool reported, if any.
    public let complaint: ToolComplaint.Kind?

    public init(_ kind: Kind, _ subject: String, _ detail: String, complaint: ToolComplaint.Kind? = nil) {
        self.kind = kind
        self.subject = subject
        self.detail = detail
        self.complaint = complaint
    }

    enum CodingKeys: String, CodingKey {
        case kind = "unknown"
        case subject, detail, complaint
    }

    public init(_ subject: String, _ error: ParseError) {
        self.init(.unreadable, subject, error.description)
    }

    public init(_ subject: String, _ complaint: ToolComplaint) {
        self.init(
            complaint.kind == .notPermitted ? .notPermitted : .refused, subject,
            complaint.description, complaint: complaint.kind)
    }

    public var description: String {
        switch kind {
        case .notInstalled: "\(subject) is not installed" + (detail.isEmpty ? "" : ": \(detail)")
        default: "\(subject): \(detail)"
        }
    }
}

extension Fact {
    /// Parses the output of a tool. If parsing fails and the output contains an error message of the tool, that message
    /// becomes the reason. `subject` is the command line, for messages.
    public init(_ subject: String, _ text: String, _ parse: (String) throws(ParseError) -> Value) {
        do throws(ParseError) {
            self = .known(try parse(text))
        } catch {
            let gap = ToolComplaint(in: text).map { Gap(subject, $0) } ?? Gap(subject, error)
            self = .unknown(gap)
        }
    }
}

/// The text does not have the expected format.
public struct ParseError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What the parser expected.
    public let expected: String
    /// The text that the parser found, shortened for messages. It is empty if there was no text.
    public let line: String

    public init(expected: String, line: some StringProtocol) {
        self.expected = expected
        self.line = quotable(line)
    }

    public var description: String {
        line.isEmpty ? "expected \(expected), found nothing" : "expected \(expected), found \"\(line)\""
    }
}

/// The text as one short line for a message, without control characters and repeated spaces.
func quotable(_ text: some StringProtocol) -> String {
    let words = text.prefix(400).split { character in
        character.isWhitespace || character.unicodeScalars.contains { $0.value < 0x20 }
    }
    return String(words.joined(separator: " ").prefix(160))
}
