// One request and its response in the server. libmicrohttpd asks for the response, and for each piece of a streamed
// body, when the connection can accept it. If the data is not there yet, the connection is suspended. It resumes when
// the data arrives.
//
//     receiving ──body read──▶ waiting ──answer──▶ sending ──all sent, or the client left──▶ ended
//                               │   ▲               │   ▲
//                            suspend resume      suspend resume

import Base
import CMicrohttpd

/// The state of one exchange. libmicrohttpd holds it from the headers to the end.
final class HTTPExchange {
    private enum Phase {
        case receiving, waiting, sending, ended
    }

    /// How many bytes of an oversized body are read and dropped. A client first sends and then reads, so this lets it
    /// receive the reason of the refusal (RFC 9112 §9.6).
    private static let discardLimit = 16 << 20
    private static let streamBlockBytes = 16 << 10

    let token: UInt64
    let socket: Int32
    /// Called once if the exchange ends before the whole response was sent.
    var onClosed: (() -> Void)?

    private let daemon: HTTPDaemon
    private let connection: OpaquePointer
    private let method: String
    private let path: String
    private var phase = Phase.receiving
    private var answer: HTTPResponse?
    /// Whether the body of the answer comes in pieces.
    private var isStreamed = false
    private var isSuspended = false
    private var isAborted = false
    private var body: [UInt8] = []
    private var bodyBytesSeen = 0
    private var outgoing: ArraySlice<UInt8> = []
    private(set) var isFinished = false

    init(daemon: HTTPDaemon, connection: OpaquePointer, method: String, path: String) {
        self.daemon = daemon
        self.connection = connection
        self.method = method
        self.path = path
        token = daemon.nextToken()
        socket = cmicrohttpd_socket(connection)
    }

    // MARK: - Called by the library

    /// The headers have arrived.
    func begin() -> MHD_Result {
        let headers = headers()
        let declared = headers["Content-Length"].flatMap { Int($0) } ?? 0
        let expectsContinue = headers["Expect"] != nil
        let isFarTooLarge = declared > daemon.limits.bodyBytes + Self.discardLimit
        guard declared > daemon.limits.bodyBytes, expectsContinue || isFarTooLarge else {
            return .YES
        }
        answer = contentTooLarge
        return queueAnswer()
    }

    /// A piece of the body has arrived.
    func receive(_ piece: UnsafeRawBufferPointer) -> MHD_Result {
        bodyBytesSeen += piece.count
        if bodyBytesSeen <= daemon.limits.bodyBytes {
            body.append(contentsOf: piece)
            return .YES
        }
        body = []
        return bodyBytesSeen <= daemon.limits.bodyBytes + Self.discardLimit ? .YES : .NO
    }

    /// The body is complete, or the connection was resumed.
    func advance() -> MHD_Result {
        if phase == .receiving {
            phase = .waiting
            handle()
        }
        guard !isAborted else { return .NO }
        guard answer != nil else {
            suspend()
            return .YES
        }
        return queueAnswer()
    }

    /// The connection can accept more of a streamed body.
    /// - Returns: the number of bytes written, or an end code of libmicrohttpd.
    func read(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        guard !isAborted else { return cmicrohttpd_end_with_error() }
        let count = min(buffer.count, outgoing.count)
        guard count > 0 else {
            guard !isFinished else { return cmicrohttpd_end_of_stream() }
            suspend()
            return 0
        }
        buffer.copyBytes(from: outgoing.prefix(count))
        outgoing.removeFirst(count)
        return count
    }

    /// libmicrohttpd has finished the exchange, for any reason.
    func ended() {
        if isSuspended { daemon.endWatch(of: self) }
        isSuspended = false
        phase = .ended
        let isComplete = isStreamed ? isFinished && outgoing.isEmpty : answer != nil
        let onClosed = onClosed.take()
        outgoing = []
        if !isComplete { onClosed?() }
    }

    // MARK: - Called by the daemon

    /// Resumes the connection.
    func wake() {
        guard isSuspended else { return }
        isSuspended = false
        daemon.endWatch(of: self)
        MHD_resume_connection(connection)
        daemon.serviceSoon()
    }

    // MARK: - Called by the responder and the stream

    var isEnded: Bool { phase == .ended || isAborted }

    var isAnswered: Bool { answer != nil }

    func respond(_ response: HTTPResponse, isStreamed: Bool = false) {
        invariant(answer == nil, "a request for \(path) was answered twice")
        answer = response
        self.isStreamed = isStreamed
        wake()
    }

    /// - Returns: false if nobody will read the bytes any more.
    func write(_ bytes: [UInt8]) -> Bool {
        invariant(!isFinished, "written to the finished stream of \(path)")
        guard !isEnded else { return false }
        guard outgoing.isEmpty || outgoing.count + bytes.count <= daemon.limits.streamBytes else {
            abort()
            return false
        }
        outgoing.append(contentsOf: bytes)
        wake()
        return true
    }

    func finishStream() {
        isFinished = true
        wake()
    }

    /// Closes the connection when libmicrohttpd handles it next.
    func abort() {
        guard phase != .ended else { return }
        isAborted = true
        wake()
    }

    // MARK: - Steps

    private func handle() {
        guard bodyBytesSeen <= daemon.limits.bodyBytes else {
            answer = contentTooLarge
            return
        }
        guard let method = HTTPMethod(rawValue: method) else {
            answer = .text("method \(method) is not known here\n", status: .notImplemented)
            return
        }
        let request = HTTPRequest(
            method: method, path: path, query: values(of: .GET_ARGUMENT_KIND), headers: headers(),
            body: body, peer: HTTPPeer(socket: socket))
        body = []
        daemon.handler?(request, HTTPResponder(self))
    }

    private func suspend() {
        isSuspended = true
        MHD_suspend_connection(connection)
        daemon.watchWhileSuspended(self)
    }

    private func queueAnswer() -> MHD_Result {
        guard let answer else { return .NO }
        phase = .sending
        let context = Unmanaged.passUnretained(self).toOpaque()
        let raw =
            isStreamed
            ? cmicrohttpd_streamed_response(Self.streamBlockBytes, readStream, context)
            : cmicrohttpd_response(answer.body, answer.body.count)
        guard let raw else { return .NO }
        defer { MHD_destroy_response(raw) }
        // libmicrohttpd refuses the fields that it sets itself, such as Content-Length.
        for field in answer.headers.fields {
            _ = MHD_add_response_header(raw, field.name, field.value)
        }
        return MHD_queue_response(connection, UInt32(clamping: answer.status.code), raw)
    }

    private var contentTooLarge: HTTPResponse {
        .text("the request body exceeds the limit of \(daemon.limits.bodyBytes) bytes\n", status: .contentTooLarge)
    }

    private func headers() -> HTTPHeaders {
        var headers = HTTPHeaders()
        for (name, value) in values(of: .HEADER_KIND) { headers.append(name, value) }
        return headers
    }

    private func values(of kind: MHD_ValueKind) -> [(name: String, value: String)] {
        var values: [(name: String, value: String)] = []
        withUnsafeMutablePointer(to: &values) { pointer in
            _ = MHD_get_connection_values_n(
                connection, kind,
                { context, _, name, nameCount, value, valueCount in
                    context?.assumingMemoryBound(to: [(name: String, value: String)].self)
                        .pointee.append((text(name, nameCount), text(value, valueCount)))
                    return .YES
                }, pointer)
        }
        return values
    }
}

private func text(_ start: UnsafePointer<CChar>?, _ count: Int) -> String {
    String(decoding: UnsafeRawBufferPointer(start: start, count: start == nil ? 0 : count), as: UTF8.self)
}

private func readStream(
    context: UnsafeMutableRawPointer?, position: UInt64, buffer: UnsafeMutablePointer<CChar>?, capacity: Int
) -> Int {
    guard let context else { return cmicrohttpd_end_with_error() }
    return Unmanaged<HTTPExchange>.fromOpaque(context).takeUnretainedValue()
        .read(into: UnsafeMutableRawBufferPointer(start: buffer, count: capacity))
}
