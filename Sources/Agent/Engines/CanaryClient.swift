// Sends the test requests as SGLang's router does: the same body goes to the prefill and to the decode engine at once,
// with the bootstrap server of the prefill and a random room.

public import Base
public import EventLoop
public import HTTP
import Host
import Profiles
public import Supervision

/// Carries out the calls of the canary over HTTP.
public final class CanaryClient {
    /// Where the engines of a route listen, and what they expect.
    public struct Addresses {
        public var http: [ShardID: Endpoint] = [:]
        public var bootstrap: Endpoint?
        public var apiKey: String?
        /// Only set for a router that speaks TLS.
        public var trust: TLSTrust?
        /// The special tokens with which the model expects every text to begin.
        public var prefix = ""

        public init() {}
    }

    /// A request that has been sent. Its end closes its connections.
    private final class OpenRequest {
        let number: Int64
        var replies: [ShardID: CanaryAnswer.Reply] = [:]
        var overloaded: Set<ShardID> = []
        var cancellations: [() -> Void] = []
        var onReply: () -> Void = {}
        var timers: [LoopTimer] = []

        init(_ number: Int64) { self.number = number }

        func close() {
            (onReply, timers) = ({}, [])
            while let cancel = cancellations.popLast() { cancel() }
        }
    }

    /// How long the other side may take to report an error too.
    private static let errorDelay = Duration.seconds(1)
    /// A request is cancelled if no leader has asked about it for this time.
    private static let lifetime = Duration.seconds(20)

    private let loop: Loop
    private let client: HTTPClient
    private var open: [CanaryRoute: OpenRequest] = [:]

    /// No other user may share `client`, because a connection that it keeps would hide a blocked path.
    public init(_ loop: Loop, _ client: HTTPClient) { (self.loop, self.client) = (loop, client) }

    public func close() {
        for request in open.values { request.close() }
        open = [:]
    }

    /// Makes one call. The completion is called after this function has returned, unless another call about the route
    /// comes first.
    public func send(_ call: CanaryCall, to addresses: Addresses, completion: @escaping (CanaryAnswer) -> Void) {
        guard call.readsOnly != true else { return read(call, addresses, completion: completion) }
        let request = open[call.route].flatMap { $0.number == call.request ? $0 : nil } ?? begin(call, addresses)
        var answer = CanaryAnswer(to: call)
        let engines = call.route.isEntry ? [] : call.route.engines
        let finish = { [self] in
            (request.onReply, request.timers) = ({}, [])
            // The signs show where the request waits, so it stays open until they are read.
            let isLate = request.replies.count < call.route.engines.count
            let reachable = engines.filter {
                if case .unreachable = request.replies[$0] { false } else { true }
            }
            reachable.gather({ readSigns(of: $0, addresses, withOutput: isLate, completion: $1) }) {
                for (engine, signs) in zip(reachable, $0) { answer[engine].signs = signs }
                for engine in call.route.engines {
                    answer[engine].reply = request.replies[engine]
                    answer[engine].isOwnError = request.replies[engine]?.isOwnError
                }
                for engine in request.overloaded { answer[engine].isOverloaded = true }
                self.keep(request, of: call.route)
                completion(answer)
            }
        }
        let readEarlier = { [self] in
            for engine in engines {
                readSigns(of: engine, addresses, withOutput: true) { answer[engine].earlier = $0 }
            }
        }
        request.timers = [
            loop.after(call.wait - CanaryCall.readingGap, readEarlier),
            loop.after(call.wait, finish),
        ]
        request.onReply = { [loop] in
            if request.replies.count == call.route.engines.count {
                request.timers = [loop.after(.zero, finish)]
            } else if request.replies.values.contains(where: \.isError) {
                request.timers = [loop.after(Self.errorDelay, finish)]
            }
        }
        request.onReply()
    }

    private func read(_ call: CanaryCall, _ addresses: Addresses, completion: @escaping (CanaryAnswer) -> Void) {
        let engines = call.route.engines
        engines.gather({ readSigns(of: $0, addresses, withOutput: true, completion: $1) }) {
            var answer = CanaryAnswer(to: call)
            for (engine, signs) in zip(engines, $0) { answer[engine].signs = signs }
            completion(answer)
        }
    }

    /// Keeps a request open for the next call about it, if it may still succeed.
    private func keep(_ request: OpenRequest, of route: CanaryRoute) {
        let close = { [weak self] in
            request.close()
            if self?.open[route] === request { self?.open[route] = nil }
        }
        guard request.replies.count < route.engines.count, !request.replies.values.contains(where: \.isError)
        else { return close() }
        if request.timers.isEmpty { request.timers = [loop.after(Self.lifetime, close)] }
    }

    private func begin(_ call: CanaryCall, _ addresses: Addresses) -> OpenRequest {
        let request = OpenRequest(call.request)
        open.updateValue(request, forKey: call.route)?.close()
        var body = TestRequest(call, prefix: addresses.prefix, bootstrap: addresses.bootstrap)
        for engine in call.route.engines {
            body.routedDpRank = engine == call.route.generator ? call.rank : call.prefillRank
            let cancel = ask(.generate, of: engine, addresses, body: body.json) {
                request.replies[engine] = CanaryAnswer.Reply($0)
                if case .success(let response) = $0, response.tellsOverload {
                    request.overloaded.insert(engine)
                }
                request.onReply()
            }
            request.cancellations.append(cancel)
        }
        return request
    }

    /// The result is nil if nothing could be read. `withOutput` reads the metrics too.
    public func readSigns(
        of engine: ShardID, _ addresses: Addresses, withOutput: Bool, completion: @escaping (EngineSigns?) -> Void
    ) {
        let endpoints: [SGLang.Endpoint] = withOutput ? [.queues, .metrics] : [.queues]
        endpoints.gather({ ask($0, of: engine, addresses, completion: $1) }) { results in
            let bodies = results.map {
                (try? $0.get()).flatMap { $0.status == .ok ? $0.body : nil }
            }
            var signs = bodies[0].flatMap(EngineSigns.init(loads:))
            if withOutput, let page = bodies[1].map(MetricsPage.init) {
                signs = signs ?? EngineSigns([])
                signs?.output = page.output(isPrefill: engine.group.role == .prefill)
                signs?.promptTokens = Int(truncatingIfNeeded: page.total(of: .promptTokens))
            }
            completion(signs)
        }
    }

    /// - Returns: a function that cancels the request.
    @discardableResult
    private func ask(
        _ endpoint: SGLang.Endpoint, of engine: ShardID, _ addresses: Addresses,
        body: JSONValue? = .none, completion: @escaping HTTPClient.Completion
    ) -> () -> Void {
        guard let server = addresses.http[engine] else { return {} }
        let endpoints = EndpointClient(client, timeLimit: CanaryCall.readingGap)
        endpoints.apiKey = addresses.apiKey
        endpoints.trust = { _ in addresses.trust }
        func request(_ url: String) -> HTTPClientRequest {
            var request =
                body.map { HTTPClientRequest.json(.post, url, $0, timeout: nil) }
                ?? HTTPClientRequest(.get, url, timeout: CanaryCall.readingGap)
            request.headers.append("Connection", "close")
            request.connectTimeout = .seconds(3)
            return request
        }
        return endpoints.send(request, to: endpoint.paths, of: server, completion: completion)
    }
}

/// The body of `POST /generate`.
private struct TestRequest: Encodable {
    let text: String
    let samplingParams: JSONValue = [
        "max_new_tokens": JSONValue(TestQuestion.tokens), "temperature": 0, "ignore_eos": true,
    ]
    /// The engine's metrics must not count this request as a user's request.
    let logMetrics = false
    let bootstrapHost: String?
    let bootstrapPort: UInt16?
    let bootstrapRoom: Int64?
    var routedDpRank: Int?
    /// SGLang shares a cached prefix only among requests with the same key.
    let extraKey: String?

    enum CodingKeys: SparseKey {
        case text, samplingParams, logMetrics, bootstrapHost, bootstrapPort, bootstrapRoom
        case routedDpRank, extraKey
    }

    init(_ call: CanaryCall, prefix: String, bootstrap: Endpoint?) {
        let question = TestQuestion.all[call.question]
        let repetitions: Int = call.repetitions ?? TestQuestion.repetitionRange.lowerBound
        extraKey = call.isLong == true ? String(UInt64.random(in: 0 ... .max), radix: 16) : nil
        text = prefix + (call.isLong == true ? question.longPrompt : question.prompt(repetitions: repetitions))
        (bootstrapHost, bootstrapPort) = (bootstrap?.host, bootstrap?.port)
        bootstrapRoom = bootstrap.map { _ in
            Int64.random(in: 1..<1 << 52) * Int64(CanaryCall.slotLimit) + Int64(call.slot % CanaryCall.slotLimit)
        }
    }
}

extension CanaryAnswer.Reply {
    fileprivate init(_ result: Result<HTTPResponse, HTTPClientError>) {
        switch result {
        case .success(let response) where response.status == .ok:
            let document = try? JSONValue(parsing: response.body)
            // SGLang may report an aborted request with the status 200.
            let end = document?["meta_info"]?["finish_reason"]
            if end?["type"]?.stringValue == "abort" {
                self = .failed("HTTP 200 \(end?["message"]?.stringValue?.prefix(200) ?? "aborted")")
            } else {
                let text = document?["text"]?.stringValue?.shortened(to: 200)
                self = text.map(Self.answered) ?? .refused(EngineProbe.text(response))
            }
        case .success(let response) where response.status == .internalServerError:
            self = .failed(EngineProbe.text(response))
        case .success(let response): self = .refused(EngineProbe.text(response))
        case .failure(let error): self = .unreachable(error.reason)
        }
    }

    /// Each error of a transfer in `disaggregation/decode.py` of SGLang 1.0.1 has one of these words.
    fileprivate var isOwnError: Bool? {
        guard case .failed(let text) = self else { return nil }
        return !["handshake", "transfer", "bootstrap", "checksum"].contains { text.contains($0) }
    }

    fileprivate var isError: Bool { if case .answered = self { false } else { true } }
}

extension HTTPResponse {
    /// SGLang answers 503 if its queue is full. A request that has waited too long for the other engine gets 500, with
    /// the state of its transfer. A connection that has timed out says nothing about the load.
    fileprivate var tellsOverload: Bool {
        [.serviceUnavailable, HTTPStatus(429)].contains(status)
            || status == .internalServerError && bodyText.contains("timed out") && bodyText.contains("in KVPoll.")
    }
}
