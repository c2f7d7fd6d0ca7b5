// The exit codes. A number has the same meaning for every command.

/// How a command ended.
public enum ExitCode: Int32, Codable, Hashable, Sendable, CaseIterable {
    case success = 0
    /// The request failed. Standard error says why.
    case failure = 1
    /// The command line or a named file is wrong, or a name does not exist. Nothing was done.
    case usage = 2
    /// An agent answers, but not everything wanted is ready; or the doctor found an error.
    case notReady = 3
    /// No agent answers at the control socket.
    case noAgent = 4
    /// The benchmark ran, but its TPOT is above the published target.
    case targetMissed = 5
    /// The agent cannot store its state, or the state directory is damaged or belongs to another node.
    case stateDirectory = 6
    /// Another agent with this node's name was started earlier.
    case duplicate = 7
    /// The time limit has passed. The expected state may still come.
    case timedOut = 8

    /// The meaning for the help and the manual page.
    public var meaning: String {
        switch self {
        case .success: "done"
        case .failure: "the command failed; standard error says why"
        case .usage:
            "the command line or a file has a mistake, or names something that does not exist"
        case .notReady: "not everything is as wanted; for doctor: there is an error"
        case .noAgent: "no agent answers at the control socket"
        case .targetMissed: "the benchmark missed its published target"
        case .stateDirectory:
            "the agent cannot use its state directory; its log says why, and what to do"
        case .duplicate: "another agent already runs with the name of this node"
        case .timedOut: "the time limit is over; the result may still be reached later"
        }
    }
}
