// The control API from a machine that is no node. One ssh connection runs `glm-agent relay` on a node. Requests and
// replies are lines of JSON on its standard input and output. So this needs no forwarding of ports, which hardened
// hosts forbid, and it works with sudo.

import Engines
import Base
import EventLoop
import Fleet
import Glibc
import Shell
import YAML

/// One request of the control API.
struct ControlRequest: Codable {
    let path: String
    /// The JSON of a POST request.
    var body: String?
    /// Nil for a stream.
    var timeoutSeconds: Double?
    /// Who runs the command on the other machine. All operators may share one login on the node.
    var author: String?
}

/// What a command needs of the headers of an answer.
struct StreamHead: Codable {
    var ranks, tailBytes: Int?
}

/// A reply with no member ends an answer.
private struct Reply: Codable {
    var head: StreamHead?
    var text: String?
    var failure: CommandFailure?
}

/// Connects when it is first needed, and to another node when the connection is lost.
final class ControlRelay {
    private struct Link {
        let node: RemoteNode
        let ssh: ChildProcess
        let descriptor: Int32
    }

    private let findNode: () throws -> RemoteNode
    private var link: Link?
    /// Whether the link has not given a reply yet.
    private var isNew = true
    private var connectedAt = Instant.zero

    init(findNode: @escaping () throws -> RemoteNode) { self.findNode = findNode }
    deinit { disconnect() }

    var node: RemoteNode { get throws { try connected().node } }

    /// The node has no leader, so the next request looks for a better one. That costs a login on each node.
    func leaveNode() {
        if currentInstant() - connectedAt > .seconds(10) { disconnect() }
    }

    func transfer(_ request: ControlRequest, onBegin: (StreamHead) -> Void, onText: (String) -> Void) throws {
        var request = request
        request.author = operatorName
        // A question can be repeated, but an order may have been carried out.
        for isLast in request.body == nil ? [false, true] : [true] {
            let link = try connected()
            var hasBegun = false
            let line = Array((request.json.compact + "\n").utf8)
            _ = send(link.descriptor, line, line.count, Int32(MSG_NOSIGNAL))
            var (lines, bytes) = (LineBuffer(limitBytes: 64 << 20), [UInt8](repeating: 0, count: 1 << 16))
            while hasReply(on: link, to: request),
                case let count = read(link.descriptor, &bytes, bytes.count),
                count > 0 || count < 0 && errno == EINTR
            {
                for line in lines.append(bytes.prefix(max(count, 0))) {
                    let reply = try Reply(json: JSONValue(parsing: line))
                    if let failure = reply.failure {
                        if failure.exitCode == .noAgent { disconnect() }
                        throw failure.on(link.node.name)
                    }
                    guard reply.head != nil || reply.text != nil else { return }
                    hasBegun = true
                    reply.head.map(onBegin)
                    reply.text.map(onText)
                }
            }
            disconnect()
            guard isLast || hasBegun else { continue }
            throw CommandFailure(
                "the ssh connection to the agent of \(link.node.name) has ended",
                whatToDo:
                    "Check that `glm-agent status` works there, and that it has the version \(programVersion).",
                exitCode: .noAgent, request: .unanswered)
        }
    }

    /// ssh needs a minute to notice a dead host. A living relay answers within the timeout of the request.
    private func hasReply(on link: Link, to request: ControlRequest) -> Bool {
        guard let seconds = request.timeoutSeconds else { return true }
        var input = pollfd(fd: link.descriptor, events: Int16(POLLIN), revents: 0)
        // The first request also waits for the login.
        let milliseconds = Int32(clamping: Int(seconds + (isNew ? 30 : 1)) * 1000)
        var result: Int32
        repeat { result = poll(&input, 1, milliseconds) } while result < 0 && errno == EINTR
        isNew = isNew && result <= 0
        return result > 0
    }

    private func connected() throws -> Link {
        // Between two requests, only the end of the connection can be read.
        var idle = pollfd(fd: link?.descriptor ?? -1, events: Int16(POLLIN), revents: 0)
        if let link, poll(&idle, 1, 0) == 0 { return link }
        disconnect()
        let node = try findNode()
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw UVError(errno: errno, operation: "connect to", subject: node.name)
        }
        defer { close(ends[1]) }
        let new = Link(node: node, ssh: try node.startRelay(on: ends[1]), descriptor: ends[0])
        (link, isNew, connectedAt) = (new, true, currentInstant())
        return new
    }

    private func disconnect() {
        if let link { close(link.descriptor) }
        link = nil
    }
}

extension CommandFailure {
    /// Advice about an agent that does not answer is for its node.
    fileprivate func on(_ node: String) -> CommandFailure {
        if exitCode == .success { return CommandFailure(reason) }
        return exitCode == .noAgent
            ? CommandFailure("\(node): \(reason)", whatToDo: whatToDo, exitCode: exitCode, request: request)
            : self
    }
}

func runRelay(_ invocation: Invocation) throws -> ExitCode {
    let socket =
        try invocation.arguments[.socket]
        ?? ConfigurationText(file: defaultConfiguration).path("control_socket")
    let client = ControlClient(socket: socket ?? defaultControlSocket)
    func reply(_ reply: Reply) {
        var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
        // A followed stream would continue after its reader has gone.
        if poll(&output, 1, 0) > 0 { exit(0) }
        invocation.console.outRaw(reply.json.compact + "\n")
    }
    // sshd may never notice that the link has died. A command that still lives connects again.
    let idleSeconds: UInt32 = 600
    alarm(idleSeconds)
    while let line = readLine() {
        alarm(0)
        defer { alarm(idleSeconds) }
        do {
            try client.transfer(
                ControlRequest(json: JSONValue(parsing: line)), onBegin: { reply(Reply(head: $0)) },
                onText: { reply(Reply(text: $0)) })
            reply(Reply())
        } catch {
            reply(Reply(failure: CommandFailure(wrapping: error)))
        }
    }
    return .success
}
