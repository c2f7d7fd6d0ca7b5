// Child processes. A child is signalled through its handle and never by a stored pid. Once a child is reaped, its pid
// may belong to another process.

import Base
import CLibuv
import Glibc

/// How to start a child.
public struct ChildSpecification: Sendable {
    /// What one of the child's descriptors refers to.
    public enum Descriptor: Hashable, Sendable {
        /// `/dev/null`.
        case null
        /// The parent's descriptor with that number. The parent keeps its own copy.
        case inherit(Int32)
        /// A pipe from the child to ``ChildProcess/pipes``.
        case pipeFromChild
    }

    /// A path, or a name to look up on `PATH`.
    public var executable: String
    /// The arguments without the name of the executable.
    public var arguments: [String]
    /// The whole environment; nil passes on the parent's.
    public var environment: [String: String]?
    /// The child's descriptors 0, 1, 2 and so on. All others are closed in the child.
    public var descriptors: [Descriptor]
    /// Whether the child gets its own session and process group. It then survives the end of the parent's terminal, and
    /// its whole group can be signalled.
    public var isDetached: Bool

    public init(
        executable: String, arguments: [String] = [], environment: [String: String]? = nil,
        descriptors: [Descriptor] = [.null, .inherit(1), .inherit(2)], isDetached: Bool = false
    ) {
        self.executable = executable
        self.arguments = arguments
        self.environment = environment
        self.descriptors = descriptors
        self.isDetached = isDetached
    }
}

/// How a child ended.
public enum ChildExit: Hashable, Sendable, CustomStringConvertible {
    case exited(code: Int32)
    case signalled(Int32)

    public var description: String {
        switch self {
        case .exited(let code): "exited with code \(code)"
        case .signalled(let signal): "ended by signal \(signal)"
        }
    }
}

/// A child process. The loop keeps this object until the child is reaped, even if nobody else holds it. The child keeps
/// running when the loop ends.
public final class ChildProcess {
    public let pid: Int32
    /// The parent's ends of the requested pipes, by the child's descriptor. The owner must start or close each of them.
    public let pipes: [Int32: StreamConnection]
    /// How the child ended; nil while it runs.
    public private(set) var exit: ChildExit?

    private let handle: Handle
    private let isDetached: Bool
    private let onExit: (ChildExit) -> Void

    /// Starts a child.
    /// - Parameters:
    ///   - loop: the loop that watches the child.
    ///   - specification: how to start it.
    ///   - onExit: called once, after the child has ended and is reaped. Its pipes may still hold bytes.
    /// - Throws: the error of `fork` or `exec`, such as ENOENT. No child runs then.
    public init(
        _ loop: Loop, _ specification: ChildSpecification, onExit: @escaping (ChildExit) -> Void
    ) throws(UVError) {
        self.onExit = onExit
        isDetached = specification.isDetached
        var pipes: [Int32: StreamConnection] = [:]
        for (index, descriptor) in specification.descriptors.enumerated() {
            guard descriptor == .pipeFromChild else { continue }
            pipes[Int32(index)] = try StreamConnection(loop, tcp: false, peerName: "pipe")
        }
        self.pipes = pipes
        // Unlike other libuv functions that open a handle, uv_spawn leaves a handle that must be closed even if it
        // fails. So the handle gets its owner first, and uv_spawn fills it in afterwards.
        handle = try Handle(uv_process_t.self, loop: loop, "start") { _, raw in
            UnsafeMutableRawPointer(raw).initializeMemory(
                as: UInt8.self, repeating: 0, count: MemoryLayout<uv_process_t>.size)
            return 0
        }
        guard let raw = handle.raw(as: uv_process_t.self), let rawLoop = loop.raw else {
            throw UVError(UV_ECANCELED, operation: "start", subject: specification.executable)
        }
        let result = spawn(rawLoop, raw, specification, pipes) { raw, status, signal in
            Handle.owner(of: raw, as: ChildProcess.self)?.ended(status: status, signal: signal)
        }
        // uv_spawn initialises the handle again and clears its owner.
        raw.pointee.data = Unmanaged.passUnretained(handle).toOpaque()
        pid = raw.pointee.pid
        handle.owner = self
        try check(result, "start", specification.executable)
        loop.keep(self)
    }

    /// Sends a signal. Does nothing if the child has ended.
    /// - Parameters:
    ///   - signal: the number of the signal.
    ///   - wholeGroup: whether all processes of a detached child's group get it.
    /// - Throws: for example EPERM.
    public func kill(_ signal: Int32, wholeGroup: Bool = false) throws(UVError) {
        guard exit == nil, let raw = handle.raw(as: uv_process_t.self) else { return }
        invariant(!wholeGroup || isDetached, "child \(pid) has no process group of its own")
        let result = wholeGroup ? uv_kill(-pid, signal) : uv_process_kill(raw, signal)
        guard result != UV_ESRCH.rawValue else { return }
        try check(result, "send signal \(signal) to", "process \(pid)")
    }

    private func ended(status: Int64, signal: Int32) {
        let exit: ChildExit = signal != 0 ? .signalled(signal) : .exited(code: Int32(truncatingIfNeeded: status))
        self.exit = exit
        handle.close()
        handle.loop?.release(self)
        onExit(exit)
    }
}

/// Calls `uv_spawn` with the specification in C form.
private func spawn(
    _ loop: UnsafeMutablePointer<uv_loop_t>, _ process: UnsafeMutablePointer<uv_process_t>,
    _ specification: ChildSpecification, _ pipes: [Int32: StreamConnection],
    onExit: uv_exit_cb
) -> Int32 {
    var stdio = specification.descriptors.enumerated().map { index, descriptor in
        container(for: descriptor, pipe: pipes[Int32(index)])
    }
    let environment = specification.environment.map { variables in
        variables.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
    }
    return withCStrings([specification.executable] + specification.arguments) { arguments in
        withCStrings(environment ?? []) { variables in
            stdio.withUnsafeMutableBufferPointer { stdio in
                var options = uv_process_options_t()
                options.exit_cb = onExit
                options.file = UnsafePointer(arguments[0])
                options.args = arguments
                options.env = environment == nil ? nil : variables
                options.flags = specification.isDetached ? UV_PROCESS_DETACHED.rawValue : 0
                options.stdio_count = Int32(stdio.count)
                options.stdio = stdio.baseAddress
                return uv_spawn(loop, process, &options)
            }
        }
    }
}

private func container(for descriptor: ChildSpecification.Descriptor, pipe: StreamConnection?) -> uv_stdio_container_t {
    var container = uv_stdio_container_t()
    switch descriptor {
    case .null:
        container.flags = UV_IGNORE
    case .inherit(let number):
        container.flags = UV_INHERIT_FD
        container.data.fd = number
    case .pipeFromChild:
        container.flags = uv_stdio_flags(UV_CREATE_PIPE.rawValue | UV_WRITABLE_PIPE.rawValue)
        container.data.stream = pipe?.handle.raw(as: uv_stream_t.self)
    }
    return container
}

/// The strings as a null-terminated array of C strings.
private func withCStrings<Result>(
    _ strings: [String], _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
) -> Result {
    var pointers = strings.map { strdup($0) } + [nil]
    defer { for pointer in pointers { free(pointer) } }
    return body(&pointers)
}
