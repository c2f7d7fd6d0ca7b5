// A shell on a node that answers each line with a line. It ends when its input closes, also if this process is killed.

import Base
import EventLoop
import Glibc
import Shell

final class NodeDialogue {
    private let job: ShellJob
    private let loop: Loop
    private let socket: Int32
    /// How much of the output was read, and the part of it that no answer has used.
    private var readBytes: Int = 0
    private var unread: ArraySlice<UInt8> = []
    /// Why the node gets no more input.
    private var sendFailure: String?

    init(with node: RemoteNode, script: [UInt8] = PackageResources.node_sh) throws {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, type, 0, &ends) == 0 else {
            throw CommandFailure("cannot connect to \(node.name): \(String(cString: strerror(errno)))")
        }
        defer { close(ends[1]) }
        loop = node.loop
        socket = ends[0]
        job = try ShellJob(node.loop, node.name, command: node.shellCommand(), stream: ends[1])
        send(script)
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
            if let line: ArraySlice<UInt8> = try nextLine() { return try AgentAnswer(JSONValue(parsing: line)).json }
            _ = loop.run(within: .milliseconds(100)) { job.hasEnded }
        } while currentInstant() < deadline
        throw PlainError(sendFailure ?? "it has not answered in time")
    }

    /// Nil if the node has not written a further line yet.
    func nextLine(limitBytes: Int = 4 << 20) throws -> ArraySlice<UInt8>? {
        let hasEnded: Bool = job.hasEnded
        let new: [UInt8] = try job.outputBytes(from: readBytes)
        readBytes += new.count
        unread += new
        guard unread.count <= limitBytes else { throw PlainError("its answer is too long") }
        guard let end: Int = unread.firstIndex(of: UInt8(ascii: "\n")) else {
            if hasEnded { throw PlainError(try job.complaint()) }
            return nil
        }
        defer { unread = unread[(end + 1)...] }
        return unread[..<end]
    }

    var hasEnded: Bool { job.hasEnded }

    func closeInput() { shutdown(socket, Int32(SHUT_WR)) }

    /// Closes the input, and gives the node time to remove its stage.
    func end() {
        closeInput()
        _ = loop.run(within: .seconds(10)) { job.hasEnded }
    }
}
