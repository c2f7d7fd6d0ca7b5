// Opens the addresses on which the agent listens, and reports which process blocks them.

import Base
import ClusterState
import ControlAPI
import EventLoop
import Glibc
import HTTP
import Host
import Node

extension Agent {
    func openControl() throws(AgentError) {
        control.append(try openSocket())
        guard let endpoint = configuration.httpListen else { return }
        do throws(UVError) {
            control.append(
                try ControlServer(
                    loop, listen: .tcp(endpoint), source: self, access: configuration.accessPolicy))
        } catch {
            throw AgentError(error, listeningOn: endpoint, field: "http_listen")
        }
    }

    func openSocket() throws(AgentError) -> ControlServer {
        let path = configuration.controlSocket
        try makeDirectory(ofSocket: path)
        do throws(UVError) {
            return try ControlServer(
                loop, listen: .unix(path: path, mode: configuration.accessPolicy.socketMode),
                source: self, access: configuration.accessPolicy)
        } catch {
            throw AgentError(
                "\(error)", remedy: "Give the agent another `control_socket`, or correct this path."
            )
        }
    }

    /// Makes the directory of the socket, as /run is empty after a boot. Parent directories are not made, as a missing
    /// one is probably a typing error.
    private func makeDirectory(ofSocket path: String) throws(AgentError) {
        guard let slash = path.lastIndex(of: "/"), slash != path.startIndex else { return }
        let directory = String(path[..<slash])
        guard !Files.exists(directory) else { return }
        guard mkdir(directory, 0o755) == 0 else {
            let reason =
                errno == ENOENT
                ? "its parent directory is missing too" : String(cString: strerror(errno))
            throw AgentError(
                "control_socket: the directory \(directory) does not exist (\(reason))",
                remedy: "Create it, or give the agent another `control_socket`.")
        }
        log(.info, "created the directory \(directory) for the control socket")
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
        self.init(
            "\(error)\(holder)", remedy: "End that process, or give the agent another `\(field)`.")
    }
}

extension EventDocument {
    /// The event as a line of the agent's log. If the event is older than a few seconds, the line includes its time.
    func logLine(at now: WallTime) -> String {
        let subject = group.map { "\($0)\(generation.map { ".g\($0)" } ?? ""): " } ?? ""
        let isOld = now - time > .seconds(5)
        let tail = logTail.isEmpty ? "" : "; its log ends: " + logTail.joined(separator: " | ")
        return "\(kind.rawValue): \(subject)\(fullText)\(tail)" + (isOld ? " (at \(time))" : "")
    }
}
