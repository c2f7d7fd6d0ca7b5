// The objects with which a handler responds. If a handler drops them without a response, the client still gets an error
// and does not wait for ever.

/// Sends the response to one request, at once or later. Use it on the loop's thread.
public final class HTTPResponder {
    private let exchange: HTTPExchange

    init(_ exchange: HTTPExchange) {
        self.exchange = exchange
    }

    deinit {
        guard !exchange.isAnswered, !exchange.isEnded else { return }
        exchange.respond(.text("the handler gave no answer\n", status: .internalServerError))
    }

    /// Whether the client has left or was disconnected.
    public var isClosed: Bool { exchange.isEnded }

    /// Sends a complete response. Does nothing if the client has left.
    public func respond(_ response: HTTPResponse) {
        exchange.respond(response)
    }

    /// Starts a response whose body is written in pieces. The head is sent at once.
    public func stream(_ status: HTTPStatus = .ok, headers: HTTPHeaders = [:]) -> HTTPStream {
        exchange.respond(HTTPResponse(status, headers: headers), isStreamed: true)
        return HTTPStream(exchange)
    }

    /// Called once if the client leaves or the server closes before the whole response was sent.
    public func onClosed(_ action: @escaping () -> Void) {
        exchange.onClosed = action
    }
}

/// A streamed response body, for server-sent events and followed logs. If it is dropped before `finish()`, the
/// connection is closed abruptly, so the client notices that the body is incomplete.
public final class HTTPStream {
    private let exchange: HTTPExchange

    init(_ exchange: HTTPExchange) {
        self.exchange = exchange
    }

    deinit {
        if !exchange.isFinished { exchange.abort() }
    }

    /// Queues bytes for the client.
    /// - Returns: false if the client has left, or if more than the server's `streamBytes` wait for it. The client is
    ///   disconnected then.
    @discardableResult
    public func write(_ bytes: [UInt8]) -> Bool {
        exchange.write(bytes)
    }

    /// Queues text for the client.
    @discardableResult
    public func write(_ text: String) -> Bool {
        exchange.write(Array(text.utf8))
    }

    /// Ends the body after everything that was written.
    public func finish() {
        exchange.finishStream()
    }

    /// Whether the client has left or was disconnected.
    public var isClosed: Bool { exchange.isEnded }

    /// Called once if the exchange ends before everything was sent: the client left or read too slowly, or the server
    /// closes.
    public func onClosed(_ action: @escaping () -> Void) {
        exchange.onClosed = action
    }
}
