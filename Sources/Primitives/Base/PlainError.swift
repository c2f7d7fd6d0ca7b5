// The error for failures that callers only show. A failure on which code decides needs a type with cases.

/// An error that consists of its message.
public struct PlainError: Error, Hashable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) {
        self.description = description
    }
}
