// Forwards one request. Without disaggregation, one worker gets the request. With disaggregation, the router chooses a
// room number, adds the prefill engine and the room to the body, and sends the same body to a prefill and a decode
// engine. The client gets the answer of the decode engine. If a prefill engine refuses the request, the router tries
// the next one, as long as the client has received nothing. If there is no worker, it tries again after a backoff.

import Base
import EventLoop
import HTTP

/// The state of a forwarded request. Its calls keep it alive.
final class RouterProxy {
    private typealias Outcome = Result<HTTPResponse, HTTPClientError>

    /// Nil once the request has ended.
    private var router: RehearsalRouter?
    private let path: String
    private let body: JSONValue
    private let responder: HTTPResponder
    private var calls: [(worker: RouterWorker, call: HTTPCall)] = []
    private var failedWorkers: Set<String> = []
    private var attempts = 0
    private var backoff: (length: Duration, timer: LoopTimer)?
    private var stream: HTTPStream?
    /// The complete answer of the decode engine. It is kept until prefill has finished too.
    private var held: HTTPResponse?
    private var waitsForPrefill = false

    init(_ router: RehearsalRouter, path: String, body: JSONValue, responder: HTTPResponder) {
        self.router = router
        self.path = path
        self.body = body
        self.responder = responder
        responder.onClosed { [weak self] in self?.end() }
    }

    private var isStreamed: Bool { body["stream"]?.boolValue ?? false }

    /// Sends the request to one worker, or to a prefill and a decode engine.
    func start() {
        guard let router else { return }
        (held, waitsForPrefill) = (nil, router.arguments.isDisaggregated)
        let kinds: [WorkerKind] = waitsForPrefill ? [.prefill, .decode] : [.regular]
        let workers = kinds.compactMap { router.workers.next($0, avoiding: failedWorkers) }
        attempts += 1
        guard workers.count == kinds.count else {
            guard attempts >= router.arguments.attempts else {
                let length = backoff.map { $0.length * 1.5 } ?? router.arguments.backoff
                return backoff = (length, router.loop.after(length) { self.start() })
            }
            return fail(.serviceUnavailable, "server_selection_failed", "No available workers")
        }
        let bootstrap: JSONValue = [
            "bootstrap_host": workers[0].address.endpoint.host.json,
            "bootstrap_port": workers[0].address.bootstrapPort.json,
            "bootstrap_room": .integer(.random(in: 0...Int64.max)),
        ]
        let document = waitsForPrefill ? body.adding(bootstrap) : body
        calls = workers.map { ($0, send(document, to: $0, router)) }
    }

    private func send(_ document: JSONValue, to worker: RouterWorker, _ router: RehearsalRouter) -> HTTPCall {
        worker.load += 1
        let request = HTTPClientRequest.json(
            .post, worker.address.url + path, document, timeout: router.arguments.requestTimeout)
        guard isStreamed, worker.address.kind != .prefill else {
            return router.client.send(request) { self.answered($0, by: worker) }
        }
        var status = HTTPStatus.ok
        var refusal: [UInt8] = []
        return router.client.stream(request) {
            status = $0.status
        } onBody: { [self] bytes in
            guard status.isSuccess else { return refusal += bytes }
            stream = stream ?? responder.stream(headers: ["Content-Type": "text/event-stream"])
            stream?.write(bytes)
        } completion: { outcome in
            let whole = outcome.map { HTTPResponse($0.status, headers: $0.headers, body: refusal) }
            self.answered(whole, by: worker)
        }
    }

    private func answered(_ outcome: Outcome, by worker: RouterWorker) {
        switch outcome {
        case .failure(let error): return retry(without: worker, after: error)
        // An error can be forwarded at once. An answer is valid only after prefill has finished.
        case .success(let response) where !response.status.isSuccess: return end(response)
        case .success where worker.address.kind == .prefill: waitsForPrefill = false
        case .success where isStreamed:
            stream?.finish()
            return end()
        case .success(let response): held = response
        }
        if let held, !waitsForPrefill { end(held) }
    }

    private func retry(without worker: RouterWorker, after error: HTTPClientError) {
        // A refused request counts as a failed check.
        _ = worker.checked(false)
        failedWorkers.insert(worker.id)
        let isFinal = worker.address.kind == .decode && waitsForPrefill && !isStreamed
        guard stream == nil, !isFinal, attempts < router?.arguments.attempts ?? 0 else {
            return fail(.badGateway, "worker_failed", error.description)
        }
        cancelCalls()
        start()
    }

    private func fail(_ status: HTTPStatus, _ code: String, _ message: String) {
        end(.json(["error": ["code": code.json, "message": message.json]], status: status))
    }

    /// If the client has already received a part of a stream, the stream is cut off and the response is not sent.
    private func end(_ response: HTTPResponse? = nil) {
        let sent = stream.take() == nil ? response : nil
        if let sent { responder.respond(sent.forwarded) }
        cancelCalls()
        backoff.take()?.timer.cancel()
        router.take()?.requestEnded(with: sent?.status.isSuccess == false ? sent : nil)
    }

    private func cancelCalls() {
        while let (worker, call) = calls.popLast() {
            worker.load -= 1
            call.cancel()
        }
    }
}

extension HTTPResponse {
    /// The response of a worker, without the headers of its connection.
    var forwarded: HTTPResponse {
        let type = headers["Content-Type"] ?? "application/json"
        return HTTPResponse(status, headers: ["Content-Type": type], body: body)
    }
}

extension JSONValue {
    /// This object with the members of `other` appended. They replace members with the same name.
    func adding(_ other: JSONValue) -> JSONValue {
        let added = other.objectValue ?? []
        let names = added.map(\.name)
        return .object((objectValue ?? []).filter { !names.contains($0.name) } + added)
    }
}
