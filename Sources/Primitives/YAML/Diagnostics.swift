// Errors in files that people write. A reader collects all errors before it stops, so an operator can correct them all
// at once.

import Base

/// A position in a text file. Lines and columns start at 1.
public struct SourceLocation: Hashable, Sendable, CustomStringConvertible {
    public let file: String
    public let line: Int
    public let column: Int

    public init(file: String, line: Int, column: Int) {
        self.file = file
        self.line = line
        self.column = column
    }

    public var description: String { "\(file):\(line):\(column)" }
}

/// How certain it is that a finding stops the deployment.
public enum Severity: Hashable, Sendable {
    /// The deployment cannot work.
    case error
    /// The deployment may work. Published recipes contain values that break the rules of their manuals and still work.
    case warning
}

/// One error or warning.
public struct Diagnostic: Hashable, Sendable, CustomStringConvertible {
    public let location: SourceLocation
    /// The path of the field, for example `roles.prefill.nodes`. It is empty for the whole document.
    public let field: String
    /// What was expected, and a similar known name if there is one.
    public let message: String

    public init(location: SourceLocation, field: String, message: String) {
        self.location = location
        self.field = field
        self.message = message
    }

    /// `profile.yaml:3:5: roles.prefill.nodes: expected an integer from 1 to 1024, found "two"`
    public var description: String {
        field.isEmpty ? "\(location): \(message)" : "\(location): \(field): \(message)"
    }
}

/// All errors of one configuration, in text order. There is at least one.
public struct ConfigurationError: Error, Hashable, Sendable, CustomStringConvertible {
    public let diagnostics: [Diagnostic]

    public init(_ diagnostics: [Diagnostic]) {
        invariant(!diagnostics.isEmpty, "a configuration error without a diagnostic")
        self.diagnostics = diagnostics
    }

    /// One error per line.
    public var description: String {
        diagnostics.map(\.description).joined(separator: "\n")
    }
}

/// Collects errors and warnings while a document is read.
public final class DiagnosticLog {
    public private(set) var diagnostics: [Diagnostic] = []
    private var suspicions: [Diagnostic] = []

    public init() {}

    public func report(
        _ message: String, at location: SourceLocation, field: String = "", as severity: Severity = .error
    ) {
        let diagnostic = Diagnostic(location: location, field: field, message: message)
        switch severity {
        case .error: diagnostics.append(diagnostic)
        case .warning: suspicions.append(diagnostic)
        }
    }

    /// Adds the warnings of another log.
    public func addWarnings(of other: DiagnosticLog) { suspicions += other.suspicions }

    /// The warnings, in text order.
    public var warnings: [Diagnostic] { Self.inTextOrder(suspicions) }

    /// Returns the value if there was no error.
    ///
    /// - Throws: all reported errors, in text order.
    public func result<Value>(_ value: Value?) throws(ConfigurationError) -> Value {
        if let value, diagnostics.isEmpty { return value }
        invariant(!diagnostics.isEmpty, "a reader gave up without saying why")
        throw ConfigurationError(Self.inTextOrder(diagnostics))
    }

    private static func inTextOrder(_ diagnostics: [Diagnostic]) -> [Diagnostic] {
        diagnostics.uniqued.enumerated().sorted { left, right in
            let (a, b) = (left.element.location, right.element.location)
            if a.file != b.file { return left.offset < right.offset }
            return (a.line, a.column, left.offset) < (b.line, b.column, right.offset)
        }.map(\.element)
    }
}

@available(*, unavailable)
extension DiagnosticLog: Sendable {}
