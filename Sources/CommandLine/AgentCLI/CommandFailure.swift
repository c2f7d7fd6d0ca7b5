// The error of every command. `runCommandLine` prints it and ends with its exit code.

import YAML

/// Why a command cannot continue.
struct CommandFailure: Error, Codable, Hashable, CustomStringConvertible {
    let reason: String
    let whatToDo: String?
    let exitCode: ExitCode
    /// Nil unless a request to the agent has failed.
    let request: RequestOutcome?
    /// Whether the cluster could not decide now, for example because it has no leader.
    var isUnavailable = false
    /// Whether the cluster did not decide in time. It may still do so.
    var isUndecided = false

    enum RequestOutcome: String, Codable {
        case unanswered, refused
        /// The user may not use the socket, or the answer cannot be read. Another attempt cannot help.
        case unusable
    }

    init(_ reason: String, whatToDo: String? = nil, exitCode: ExitCode = .failure, request: RequestOutcome? = nil) {
        self.reason = reason
        self.whatToDo = whatToDo
        self.exitCode = exitCode
        self.request = request
    }

    init(wrapping error: any Error) {
        self =
            error as? CommandFailure
            ?? CommandFailure("\(error)", exitCode: error is ConfigurationError ? .usage : .failure)
    }

    var description: String { reason + (whatToDo.map { "\n  \($0)" } ?? "") }

    /// Whether a later attempt may succeed, for example after the agent has started again.
    var mayPass: Bool { request == .unanswered || request == .refused }

    /// The form of the API's own errors, for scripts.
    struct Document: Encodable {
        let error: String
        let whatToDo: String?
        let exitCode: Int32
    }

    var document: Document {
        Document(error: reason, whatToDo: whatToDo, exitCode: exitCode.rawValue)
    }
}
