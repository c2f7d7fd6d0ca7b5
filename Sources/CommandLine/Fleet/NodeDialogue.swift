// A shell on a node that answers each line with a line. It ends when its input closes, also if this process is killed.

import Base
import EventLoop
import Glibc
import Shell

final class NodeDialogue {
    private let job: ShellJob
    private let loop: Loop
    private let socket: Int32
    private var answered = 0
    /// Why the node gets no more input.
    private var sendFailure: String?

    init(with node: RemoteNode) throws {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, type, 0, &ends) == 0 else {
            throw CommandFailure("cannot connect to \(node.name): \(String(cString: strerror(errno)))")
        }
        defer { close(ends[1]) }
        loop = node.loop
        socket = ends[0]
        job = try ShellJob(node.loop, node.name, command: node.shellCommand(), stream: ends[1])
        send(PackageResources.node_sh)
    }

    deinit { close(socket) }

    /// The next `answer` reports a failure.
    func send(_ bytes: some Sequence<UInt8>) {
        var rest = Array(bytes)[...]
        while !rest.isEmpty, sendFailure == nil {
            var waiting = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
            guard poll(&waiting, 1, Int32(RemoteNode.answerLimit.inSeconds * 1000)) != 0 else {
                sendFailure = "it reads no input"
                return
            }
            let count = rest.withUnsafeBytes {
                Glibc.send(socket, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL) | Int32(MSG_DONTWAIT))
            }
            if count >= 0 {
                rest = rest.dropFirst(count)
            } else if errno != EINTR, errno != EAGAIN {
                sendFailure = String(cString: strerror(errno))
            }
        }
    }

    /// The next line of the node.
    func answer(until deadline: Instant) throws -> JSONValue {
        repeat {
            let hasEnded = loop.run(within: .milliseconds(100)) { job.hasEnded }
            let unread = try job.outputSoFar().utf8.dropFirst(answered)
            guard unread.count <= 4 << 20 else { throw PlainError("its answer is too long") }
            if let end = unread.firstIndex(of: UInt8(ascii: "\n")) {
                answered += unread[...end].count
                return try AgentAnswer(JSONValue(parsing: unread[..<end])).json
            }
            if hasEnded { throw PlainError(try job.complaint()) }
        } while currentInstant() < deadline
        throw PlainError(sendFailure ?? "it has not answered in time")
    }

    /// Closes the input, and gives the node time to remove its stage.
    func end() {
        shutdown(socket, Int32(SHUT_WR))
        _ = loop.run(within: .seconds(10)) { job.hasEnded }
    }
}
