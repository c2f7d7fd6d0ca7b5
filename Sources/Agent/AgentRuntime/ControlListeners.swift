// The addresses on which operators reach this agent: the control socket, and the HTTP port.

import Base
import ControlAPI
import Doctor
import EventLoop
import Glibc
import HTTP
import Node
import WireProtocol

/// Owns the control servers.
final class ControlListeners {
    private let loop: Loop
    private let configuration: AgentConfiguration
    private let notes: AgentNotes
    private let log = AgentLog()
    private var servers: [ControlServer] = []

    init(_ loop: Loop, _ configuration: AgentConfiguration, notes: AgentNotes) {
        self.loop = loop
        self.configuration = configuration
        self.notes = notes
    }

    func open(for source: any ControlSource) throws(AgentError) {
        servers.append(try openSocket(for: source))
        guard let endpoint = configuration.httpListen else { return }
        do throws(UVError) {
            servers.append(
                try ControlServer(loop, listen: .tcp(endpoint), source: source, access: configuration.accessPolicy))
        } catch {
            throw AgentError(error, listeningOn: endpoint, field: "http_listen")
        }
    }

    func close() {
        for server in servers { server.close() }
        servers = []
    }

    func eventsGrew() {
        for server in servers { server.eventsGrew() }
    }

    /// Opens the control socket again if its file was removed. Clients find the agent only through that file.
    func restoreSocket(for source: any ControlSource) {
        guard let index = servers.firstIndex(where: { !$0.isInPlace }) else { return }
        do throws(AgentError) {
            let server = try openSocket(for: source)
            servers[index].close()
            servers[index] = server
            notes.set(.socket, [])
            log(.warning, "\(configuration.controlSocket) was removed; the agent listens there again")
        } catch {
            let problem = AgentProblem(
                "the control socket was removed, and the agent cannot create it again: \(error.problem)",
                remedy: error.remedy ?? "")
            notes.set(.socket, [.trouble(problem)])
        }
    }

    private func openSocket(for source: any ControlSource) throws(AgentError) -> ControlServer {
        let path = configuration.controlSocket
        try makeDirectory(ofSocket: path)
        do throws(UVError) {
            return try ControlServer(
                loop, listen: .unix(path: path, mode: configuration.accessPolicy.socketMode),
                source: source, access: configuration.accessPolicy)
        } catch {
            throw AgentError("\(error)", remedy: "Give the agent another `control_socket`, or correct this path.")
        }
    }

    /// Makes the directory of the socket, as /run is empty after a boot. Parent directories are not made, as a missing
    /// one is probably a typing error.
    private func makeDirectory(ofSocket path: String) throws(AgentError) {
        guard let slash = path.lastIndex(of: "/"), slash != path.startIndex else { return }
        let directory = String(path[..<slash])
        guard !Files.exists(directory) else { return }
        guard mkdir(directory, 0o755) == 0 else {
            let reason = errno == ENOENT ? "its parent directory is missing too" : String(cString: strerror(errno))
            throw AgentError(
                "control_socket: the directory \(directory) does not exist (\(reason))",
                remedy: "Create it, or give the agent another `control_socket`.")
        }
        log(.info, "created the directory \(directory) for the control socket")
    }
}
