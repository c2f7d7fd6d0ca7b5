// The built-in benchmark client. It sends requests like those of sglang.bench_serving to POST /generate, with the
// concurrency of the load, and measures the streamed answers. It has no tokenizer, so it sends token ids. Like
// bench_serving, it first sends one request that does not count.

import Base
import EventLoop
import HTTP

/// The results of all requests.
struct BenchmarkOutcome: Sendable {
    /// In the order of the requests.
    var records: [RequestRecord] = []
    var failures: [String] = []
    var duration = Duration.zero
}

/// Runs one load against a service.
final class BenchmarkClient {
    private let loop: Loop
    private let http: HTTPClient
    private let url: String
    private let apiKey: String?
    private let load: BenchmarkLoad
    private let seed: UInt64
    private let arrivals: [Duration]
    /// The timeout of a request, which is the same as in bench_serving.
    private static let requestLimit = Duration.seconds(6 * 3600)

    private var begin = Instant.zero
    private var next = 0
    private var open = 0
    private var timer: LoopTimer?
    private(set) var outcome = BenchmarkOutcome()
    private var completion: ((BenchmarkOutcome) -> Void)?

    /// `service` is `http://HOST:PORT`, and `apiKey` is its `--api-key`. The seed determines the random tokens.
    init(_ loop: Loop, service: String, apiKey: String?, load: BenchmarkLoad, seed: UInt64)
        throws(UVError)
    {
        self.loop = loop
        self.apiKey = apiKey
        self.load = load
        self.seed = seed
        url = service + "/generate"
        arrivals = load.arrivals(seed: seed)
        http = try HTTPClient(loop)
    }

    /// The number of finished requests.
    var finishedCount: Int { outcome.records.count + outcome.failures.count }

    /// Runs the whole load.
    /// - Parameter completion: called once at the end. If the first request fails, it is called with that failure, as
    ///   all others would fail too.
    func start(completion: @escaping (BenchmarkOutcome) -> Void) {
        send(load.request(0, seed: seed)) { [self] result in
            if case .failure(let failure) = result {
                return completion(BenchmarkOutcome(failures: ["\(failure)"]))
            }
            self.completion = completion
            begin = loop.now
            sendWhatIsDue()
        }
    }

    private func sendWhatIsDue() {
        while next < load.requestCount, open < load.openLimit {
            let due = begin + arrivals[next]
            guard due <= loop.now else {
                timer = loop.after(due - loop.now) { [weak self] in self?.sendWhatIsDue() }
                return
            }
            let number = next
            next += 1
            open += 1
            send(load.request(number, seed: seed)) { [weak self] in self?.finished($0) }
        }
    }

    private func finished(_ result: Result<RequestRecord, any Error>) {
        open -= 1
        switch result {
        case .success(let record): outcome.records.append(record)
        case .failure(let failure): outcome.failures.append("\(failure)")
        }
        sendWhatIsDue()
        guard open == 0, next == load.requestCount, let completion else { return }
        self.completion = nil
        outcome.duration = loop.now - begin
        outcome.records.sort { $0.request < $1.request }
        completion(outcome)
    }

    // MARK: - One request

    private func send(
        _ request: BenchmarkRequest,
        completion: @escaping (Result<RequestRecord, any Error>) -> Void
    ) {
        let stream = StreamedRequest(request, at: loop.now)
        var sent = HTTPClientRequest.json(.post, url, request.body, timeout: Self.requestLimit)
        if let apiKey { sent.headers.append("Authorization", "Bearer \(apiKey)") }
        stream.call = http.stream(
            sent,
            onHead: { stream.isGood = $0.status.isSuccess },
            onBody: { [loop] bytes in
                guard let failure = stream.take(bytes, at: loop.now) else { return }
                stream.call?.cancel()
                completion(.failure(failure))
            },
            completion: { answer in completion(Result { try stream.record(answer.get()) }) })
    }
}

extension BenchmarkRequest {
    /// The request body of bench_serving, but with token ids and not a text.
    fileprivate var body: JSONValue {
        [
            "input_ids": .array(inputTokens.map { .integer(Int64($0)) }),
            "sampling_params": [
                "temperature": 0, "max_new_tokens": JSONValue(outputTokens), "ignore_eos": true,
            ],
            "stream": true,
        ]
    }
}

/// A request in progress.
private final class StreamedRequest {
    var call: HTTPCall?
    var isGood = false
    private var parser = EventStreamParser()
    private var meter: RequestMeter
    private var refusal: [UInt8] = []
    private static let refusalLimitBytes = 4096

    init(_ request: BenchmarkRequest, at now: Instant) {
        meter = RequestMeter(request, at: now)
    }

    /// - Returns: why the rest of the answer can be ignored; nil to continue.
    func take(_ bytes: [UInt8], at now: Instant) -> (any Error)? {
        guard isGood else {
            refusal += bytes.prefix(max(0, Self.refusalLimitBytes - refusal.count))
            return nil
        }
        do {
            for data in try parser.take(bytes) { try meter.take(data, at: now) }
            return nil
        } catch {
            return error
        }
    }

    func record(_ response: HTTPResponse) throws -> RequestRecord {
        if response.status.isSuccess { return try meter.finished() }
        let text = String(decoding: refusal, as: UTF8.self)
        throw CommandFailure("answered \(response.status): \(text.prefix(300))")
    }
}
