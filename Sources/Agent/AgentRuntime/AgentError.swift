// The errors that end an agent.

import Base
import EventLoop
import Host
import Storage

/// Why an agent cannot start or continue.
public struct AgentError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What happened, and where.
    let problem: String
    /// What to do; nil if the problem already says it.
    let remedy: String?
    public var description: String { problem + (remedy.map { "\n  \($0)" } ?? "") }

    /// The kinds that the caller must distinguish.
    public enum Kind: Hashable, Sendable {
        case other
        /// The state directory cannot be used.
        case storage
        /// Another agent runs with the same node name.
        case duplicate
        /// The node's Raft state belongs to a former cluster. The agent must set that state aside and start again.
        case mustReset
    }

    public let kind: Kind

    init(_ error: any Error) {
        self.init("\(error)", kind: error is StorageError ? .storage : .other)
    }

    init(_ problem: String, remedy: String? = nil, kind: Kind = .other) {
        self.problem = problem
        self.remedy = remedy
        self.kind = kind
    }
}

extension AgentError {
    /// The agent cannot listen on that address. The message names the process that uses it and the configuration field.
    init(_ error: UVError, listeningOn endpoint: Endpoint, field: String) {
        guard error.name == "EADDRINUSE" else {
            self.init("\(error)", remedy: "Correct `\(field)`.")
            return
        }
        let holder = SocketHolder.describe(endpoint).map { "; \(endpoint) is held by \($0)" } ?? ""
        self.init("\(error)\(holder)", remedy: "End that process, or give the agent another `\(field)`.")
    }
}
