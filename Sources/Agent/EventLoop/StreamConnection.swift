// One class for TCP connections, Unix sockets and the pipes of a child. Received bytes are delivered as events, and
// reading can be paused. The write queue is limited: if the peer does not read, further writes are refused.

public import Base
import CLibuv
import Glibc

/// A stream that is connected or connecting. Dropping it closes it.
public final class StreamConnection {
    /// The other end: an address, a path, or a word such as `pipe`.
    public internal(set) var peerName: String
    /// The size limit of the write queue in bytes. A single larger write is accepted if the queue is empty.
    public var writeLimitBytes = 1 << 20
    /// Whether the stream stays open for writing after the peer has sent its last byte.
    public var allowsHalfClose = false
    /// Why the stream was closed; nil while it is open.
    public private(set) var closeReason: StreamCloseReason?

    let handle: Handle
    private var loop: Loop? { handle.loop }
    private let isTCP: Bool
    private var onEvent: ((StreamEvent) -> Void)?
    private var isReading = false
    /// No more writes are accepted.
    private var isFinished = false
    /// Everything was written, including the end of the stream.
    private var allIsWritten = false
    private var peerIsFinished = false
    private var isLingering = false
    private var deadline: LoopTimer?

    /// Creates a stream that is not connected yet.
    init(_ loop: Loop, tcp: Bool, peerName: String) throws(UVError) {
        self.peerName = peerName
        isTCP = tcp
        handle =
            tcp
            ? try Handle(uv_tcp_t.self, loop: loop, "create a socket") { uv_tcp_init($0, $1) }
            : try Handle(uv_pipe_t.self, loop: loop, "create a pipe") { uv_pipe_init($0, $1, 0) }
        handle.owner = self
    }

    // MARK: - Beginning

    /// Connects. Every failure is reported as ``StreamEvent/closed(_:)`` after this call has returned, even an
    /// immediate one.
    /// - Parameters:
    ///   - loop: the loop of the connection.
    ///   - address: the address to connect to.
    ///   - localHost: the local address to connect from (TCP only); nil lets the system choose.
    ///   - limit: the timeout of the connection attempt.
    ///   - onEvent: called with every event.
    /// - Returns: the connection. Dropping it ends the attempt.
    /// - Throws: an error if the system has no sockets left.
    public static func connect(
        _ loop: Loop, to address: StreamAddress, from localHost: String? = nil,
        within limit: Duration, onEvent: @escaping (StreamEvent) -> Void
    ) throws(UVError) -> StreamConnection {
        let isTCP = if case .tcp = address { true } else { false }
        let connection = try StreamConnection(loop, tcp: isTCP, peerName: address.description)
        connection.onEvent = onEvent
        do throws(UVError) {
            try connection.dial(address, from: localHost)
            connection.deadline = loop.after(limit) { [weak connection] in
                connection?.end(.timedOut)
            }
        } catch {
            loop.soon { [weak connection] in connection?.end(StreamCloseReason(error)) }
        }
        return connection
    }

    /// Starts to read from an accepted connection or a child's pipe. Call it once.
    public func start(onEvent: @escaping (StreamEvent) -> Void) {
        self.onEvent = onEvent
        resumeReading()
    }

    private func dial(_ address: StreamAddress, from localHost: String?) throws(UVError) {
        let request = UnsafeMutablePointer<uv_connect_t>.allocate(capacity: 1)
        let onConnect: uv_connect_cb = { request, status in
            let connection = Handle.owner(of: request?.pointee.handle, as: StreamConnection.self)
            request?.deallocate()
            connection?.connected(status: status)
        }
        switch address {
        case .tcp(let endpoint):
            do throws(UVError) {
                try dialTCP(request, endpoint, from: localHost, onConnect)
            } catch {
                request.deallocate()
                throw error
            }
        case .unix(let path):
            guard let raw = handle.raw(as: uv_pipe_t.self) else { return request.deallocate() }
            // uv_pipe_connect reports every failure through the callback.
            uv_pipe_connect(request, raw, path, onConnect)
        }
    }

    private func dialTCP(
        _ request: UnsafeMutablePointer<uv_connect_t>, _ endpoint: Endpoint,
        from localHost: String?, _ onConnect: uv_connect_cb
    ) throws(UVError) {
        let target = try SocketAddress(endpoint, operation: "connect to")
        guard let raw = handle.raw(as: uv_tcp_t.self) else {
            throw UVError(UV_ECANCELED, operation: "connect to", subject: peerName)
        }
        if let localHost {
            let local = Endpoint(host: localHost, port: 0)
            let source = try SocketAddress(local, operation: "bind to")
            try check(source.withPointer { uv_tcp_bind(raw, $0, 0) }, "bind to", localHost)
        }
        let result = target.withPointer { uv_tcp_connect(request, raw, $0, onConnect) }
        try check(result, "connect to", peerName)
    }

    private func connected(status: Int32) {
        deadline = nil
        guard status >= 0 else { return fail(status, "connect to") }
        prepareTCP()
        resumeReading()
        onEvent?(.opened)
    }

    /// Sends small frames without delay, and detects a vanished host even on an idle connection.
    func prepareTCP() {
        guard isTCP, let raw = handle.raw(as: uv_tcp_t.self) else { return }
        uv_tcp_nodelay(raw, 1)
        uv_tcp_keepalive(raw, 1, 15)
    }

    /// Keeps an idle stream open while its peer is silent. Otherwise the keepalive probes close it after 25 s.
    /// Call it after the stream has opened.
    public func disableKeepAlive() {
        guard isTCP, let raw = handle.raw(as: uv_tcp_t.self) else { return }
        uv_tcp_keepalive(raw, 0, 0)
    }

    /// Closes the stream with ``StreamCloseReason/timedOut`` if the peer does not acknowledge sent bytes within this
    /// time. The default of the system is about a quarter of an hour.
    public func limitUnacknowledged(to limit: Duration) {
        guard isTCP else { return }
        var milliseconds = CUnsignedInt(clamping: limit.millisecondsRoundedUp)
        setsockopt(
            handle.descriptor, Int32(IPPROTO_TCP), TCP_USER_TIMEOUT, &milliseconds,
            socklen_t(MemoryLayout<CUnsignedInt>.size))
    }

    // MARK: - Addresses

    /// The address of the other end; nil if the stream is not TCP or not connected.
    public var peerEndpoint: Endpoint? {
        SocketAddress.endpoint(of: handle.descriptor, isRemote: true)
    }

    /// The local address; nil if the stream is not TCP or not connected.
    public var localEndpoint: Endpoint? { SocketAddress.endpoint(of: handle.descriptor) }

    // MARK: - Reading

    /// Stops reading. The peer's bytes wait in the kernel, and soon the peer has to wait too.
    public func pauseReading() {
        guard isReading, let raw = handle.raw(as: uv_stream_t.self) else { return }
        isReading = false
        uv_read_stop(raw)
    }

    /// Reads again after ``pauseReading()``.
    public func resumeReading() {
        guard !isReading, let raw = handle.raw(as: uv_stream_t.self) else { return }
        isReading = true
        let result = uv_read_start(
            raw,
            { handle, _, buffer in
                guard let loop = Handle.of(handle)?.loop else { return }
                buffer?.pointee = uv_buf_init(
                    loop.readBuffer.baseAddress?.assumingMemoryBound(to: CChar.self), UInt32(loop.readBuffer.count))
            },
            { stream, count, _ in
                Handle.owner(of: stream, as: StreamConnection.self)?.read(count: count)
            })
        if result < 0 {
            isReading = false
            loop?.soon { [weak self] in self?.fail(result, "read from") }
        }
    }

    private func read(count: Int) {
        // libuv reports "would block" as 0.
        guard count != 0, let loop else { return }
        if count > 0 {
            onEvent?(.received(Array(loop.readBuffer[..<count])))
        } else if Int32(count) == UV_EOF.rawValue, allowsHalfClose {
            pauseReading()
            peerIsFinished = true
            onEvent?(.peerFinished)
            closeIfBothFinished()
        } else {
            fail(Int32(count), "read from")
        }
    }

    // MARK: - Writing

    /// The number of bytes that wait to be sent.
    public var queuedBytes: Int {
        handle.raw(as: uv_stream_t.self).map { uv_stream_get_write_queue_size($0) } ?? 0
    }

    /// Sends the bytes after all earlier ones.
    /// - Returns: false if nothing was accepted. Either the stream is closed, or the queue is full.
    public func write(_ bytes: [UInt8]) -> Bool {
        guard !isFinished, let raw = handle.raw(as: uv_stream_t.self) else { return false }
        guard !bytes.isEmpty else { return true }
        let queued = queuedBytes
        guard queued == 0 || queued + bytes.count <= writeLimitBytes else { return false }
        let sent = queued == 0 ? max(0, tryWrite(raw, bytes)) : 0
        if sent < bytes.count { enqueue(raw, bytes[sent...]) }
        return true
    }

    /// Writes what the kernel accepts at once, without a copy. If this fails, the queued write reports the error.
    private func tryWrite(_ raw: UnsafeMutablePointer<uv_stream_t>, _ bytes: [UInt8]) -> Int {
        bytes.withUnsafeBytes { bytes in
            // libuv does not write into the buffer, although its type allows it.
            let base = UnsafeMutableRawPointer(mutating: bytes.baseAddress)
            var buffer = uv_buf_init(base?.assumingMemoryBound(to: CChar.self), UInt32(bytes.count))
            return Int(uv_try_write(raw, &buffer, 1))
        }
    }

    private func enqueue(_ raw: UnsafeMutablePointer<uv_stream_t>, _ bytes: ArraySlice<UInt8>) {
        // One allocation holds the request and the bytes after it.
        let header = MemoryLayout<uv_write_t>.stride
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: header + bytes.count, alignment: MemoryLayout<uv_write_t>.alignment)
        let request = memory.bindMemory(to: uv_write_t.self, capacity: 1)
        bytes.withUnsafeBytes { bytes in
            UnsafeMutableRawBufferPointer(start: memory + header, count: bytes.count).copyMemory(from: bytes)
        }
        var buffer = uv_buf_init((memory + header).assumingMemoryBound(to: CChar.self), UInt32(bytes.count))
        let result = uv_write(request, raw, &buffer, 1) { request, status in
            let connection = Handle.owner(of: request?.pointee.handle, as: StreamConnection.self)
            UnsafeMutableRawPointer(request)?.deallocate()
            if status < 0 { connection?.fail(status, "write to") }
        }
        if result < 0 {
            memory.deallocate()
            loop?.soon { [weak self] in self?.fail(result, "write to") }
        }
    }

    /// Sends everything in the queue and then the end of the stream. Closes when the peer has done the same, or after
    /// the given time.
    ///
    /// Bytes from the peer are read and dropped in the meantime. Closing with unread bytes would reset the connection,
    /// and the peer could lose data that it has not read yet. The connection need not be held and reports no more
    /// events.
    public func closeWhenWritten(within limit: Duration) {
        guard !handle.isClosed, let loop else { return }
        onEvent = nil
        allowsHalfClose = true
        isLingering = true
        loop.keep(self)
        deadline = loop.after(limit) { [weak self] in self?.close() }
        if !peerIsFinished { resumeReading() }
        finishWriting()
        closeIfBothFinished()
    }

    private func closeIfBothFinished() {
        if isLingering, peerIsFinished, allIsWritten { close() }
    }

    /// Tells the peer that nothing follows after the queued bytes. Reading continues.
    public func finishWriting() {
        guard !isFinished, let raw = handle.raw(as: uv_stream_t.self) else { return }
        isFinished = true
        let request = UnsafeMutablePointer<uv_shutdown_t>.allocate(capacity: 1)
        let result = uv_shutdown(request, raw) { request, _ in
            let connection = Handle.owner(of: request?.pointee.handle, as: StreamConnection.self)
            request?.deallocate()
            connection?.allIsWritten = true
            connection?.closeIfBothFinished()
        }
        if result < 0 {
            request.deallocate()
            loop?.soon { [weak self] in self?.end(.reset) }
        }
    }

    // MARK: - Ending

    /// Closes at once. Queued bytes are lost. No event follows.
    public func close() {
        onEvent = nil
        end(.local)
    }

    private func end(_ reason: StreamCloseReason) {
        guard closeReason == nil else { return }
        closeReason = reason
        deadline = nil
        handle.close()
        loop?.release(self)
        onEvent.take()?(.closed(reason))
    }

    private func fail(_ code: Int32, _ operation: String) {
        end(StreamCloseReason(UVError(code: code, operation: operation, subject: peerName)))
    }
}
