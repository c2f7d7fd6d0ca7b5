// Faults that can be injected into an engine: at its start through the environment, or later over HTTP.
//
//     GLM_REHEARSAL_FAULT = fault[@host[:port]][/role] {, …}

import Base

enum Fault: Hashable, Sendable {
    /// The engine ends at once with exit code 1.
    case crashAtStart
    /// The engine kills itself after this time. The time starts with the engine or with the injection.
    case crashAfter(Duration)
    /// The engine passes its health checks, and raises an exception at its next request.
    case crashAtRequest
    /// The engine never finishes loading.
    case hangInLoad
    /// The engine continues to run but computes nothing.
    case wedge
    /// The engine computes nothing for this time, and then goes on. No process is stopped.
    case stall(Duration)
    /// The engine passes its health checks, and never gives a request to its scheduler.
    case hangRequests
    /// The engine computes a request without an end. All other requests wait in its queue.
    case busy
    /// The engine passes its health checks, but cannot transfer with a partner that has restarted since their last
    /// transfer.
    case stalePartners
    /// The engine computes with other weights, so its answers are wrong.
    case nonsense
    /// The next KV write of a prefill engine fails.
    case failedWrite
    /// The engine leaves a child process that has its own session and ignores SIGTERM.
    case leakChild
    /// After this time, the engine logs an error with the original text of SGLang or HCCL and ends as they do.
    case fail(ImitatedError, after: Duration)
    /// The engine leaves a child process that binds the engine's HTTP port as soon as the engine has ended.
    case holdPort

    /// Parses a name such as `wedge` or `crash-after:2.5`. Returns nil for an unknown fault.
    init?(_ text: Substring) {
        let plain: [Substring: Fault] = [
            "crash-at-start": .crashAtStart, "hang-in-load": .hangInLoad, "wedge": .wedge,
            "leak-child": .leakChild, "hold-port": .holdPort, "hang-requests": .hangRequests,
            "busy": .busy, "nonsense": .nonsense, "stale-partners": .stalePartners,
            "failed-write": .failedWrite, "crash-at-request": .crashAtRequest,
        ]
        let (name, value) = text.cut(at: ":")
        let (error, delay) = (value ?? "").cut(at: "+")
        if let fault = plain[text] {
            self = fault
        } else if name == "crash-after", let delay = Duration(seconds: value ?? "") {
            self = .crashAfter(delay)
        } else if name == "stall", let time = Duration(seconds: value ?? "") {
            self = .stall(time)
        } else if name == "fail", let error = ImitatedError(rawValue: String(error)),
            let delay = Duration(seconds: delay ?? "0")
        {
            self = .fail(error, after: delay)
        } else {
            return nil
        }
    }
}

/// A fault and the engines that it affects.
struct TargetedFault: Hashable, Sendable {
    let fault: Fault
    /// A host, or a host and a port. Nil means all.
    let place: String?
    /// Nil means all roles.
    let role: Role?

    init(_ text: Substring) throws(ArgumentError) {
        let (rest, roleName) = text.cut(at: "/")
        let (name, place) = rest.cut(at: "@")
        role = roleName.flatMap { Role(rawValue: String($0)) }
        guard let fault = Fault(name), role != nil || roleName == nil else {
            throw .check("GLM_REHEARSAL_FAULT has '\(text)', which is no fault[@host[:port]][/role]")
        }
        self.fault = fault
        self.place = place.map(String.init)
    }

    func applies(to arguments: EngineArguments) -> Bool {
        let places = [
            nil, arguments.host, Endpoint(host: arguments.host, port: arguments.port).description,
        ]
        return places.contains(place) && (role == nil || role == arguments.role)
    }
}

extension Substring {
    /// The text before the separator, and the text after it if there is a separator.
    fileprivate func cut(at separator: Character) -> (Substring, Substring?) {
        firstIndex(of: separator).map { (self[..<$0], self[$0...].dropFirst()) } ?? (self, nil)
    }
}
