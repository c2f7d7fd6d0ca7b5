// The error of every command. `runCommandLine` prints it and ends with its exit code.

import YAML

/// Why a command cannot continue.
public struct CommandFailure: Error, Codable, Hashable, CustomStringConvertible {
    public let reason: String
    public let whatToDo: String?
    public let exitCode: ExitCode
    /// Nil unless a request to the agent has failed.
    public let request: RequestOutcome?
    /// Whether the cluster could not decide now, for example because it has no leader.
    public var isUnavailable = false
    /// Whether the cluster did not decide in time. It may still do so.
    public var isUndecided = false

    public enum RequestOutcome: String, Codable, Sendable {
        case unanswered, refused
        /// The user may not use the socket, or the answer cannot be read. Another attempt cannot help.
        case unusable
    }

    public init(
        _ reason: String, whatToDo: String? = nil, exitCode: ExitCode = .failure, request: RequestOutcome? = nil
    ) {
        self.reason = reason
        self.whatToDo = whatToDo
        self.exitCode = exitCode
        self.request = request
    }

    public init(wrapping error: any Error) {
        self =
            error as? CommandFailure
            ?? CommandFailure("\(error)", exitCode: error is ConfigurationError ? .usage : .failure)
    }

    public var description: String { reason + (whatToDo.map { "\n  \($0)" } ?? "") }

    /// Whether a later attempt may succeed, for example after the agent has started again.
    public var mayPass: Bool { request == .unanswered || request == .refused }

    /// The form of the API's own errors, for scripts.
    public struct Document: Encodable {
        public let error: String
        public let whatToDo: String?
        public let exitCode: Int32
    }

    public var document: Document {
        Document(error: reason, whatToDo: whatToDo, exitCode: exitCode.rawValue)
    }
}
