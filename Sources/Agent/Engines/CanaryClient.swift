// Sends the canary's requests as SGLang's router does: the same body goes to the prefill and to the decode engine at
// once, with the bootstrap server of the prefill and a random room. The loads come from `/v1/loads`, which SGLang
// serves without --enable-metrics.

import Base
public import EventLoop
public import HTTP
import Host
import Profiles
public import Supervision

/// Carries out the calls of the canary over HTTP.
public final class CanaryClient {
    private let loop: Loop
    private let endpoints: EndpointClient

    public init(_ loop: Loop, _ client: HTTPClient) {
        self.loop = loop
        endpoints = EndpointClient(client, timeLimit: .seconds(10))
    }

    /// Makes one call. The completion is called after this function has returned.
    public func send(
        _ call: CanaryCall, apiKey: String? = nil, completion: @escaping (CanaryAnswer) -> Void
    ) {
        endpoints.apiKey = apiKey
        var answer = CanaryAnswer(to: call)
        var cancellations: [() -> Void] = []
        let replies = Join()
        for route in call.routes {
            let body = TestRequest(bootstrap: route.prefill?.bootstrap).json
            for engine in route.engines {
                let take: HTTPClient.Completion = replies.awaiting {
                    answer.replies[route, default: [:]][engine] = Self.reply($0)
                }
                let cancel = endpoints.send(
                    { .json(.post, $0, body, timeout: nil) }, to: SGLang.Endpoint.generate.paths,
                    of: engine.http, completion: take)
                cancellations.append(cancel)
            }
        }
        var limit: LoopTimer?
        // Read the loads first: they show where the request waits. SGLang aborts a request whose client is gone.
        let finish = { [self] in
            guard let timer = limit.take() else { return }
            timer.cancel()
            call.engines.gather(readLoad) { loads in
                for (engine, load) in zip(call.engines, loads) { answer.loads[engine] = load }
                for cancel in cancellations { cancel() }
                completion(answer)
            }
        }
        limit = loop.after(call.limit, finish)
        replies.then(finish)
    }

    private static func reply(_ result: Result<HTTPResponse, HTTPClientError>) -> CanaryAnswer.Reply
    {
        switch result {
        case .success(let response) where response.status == .ok: .answered
        case .success(let response) where response.status == .internalServerError:
            .failed(EngineProbe.text(response))
        case .success(let response): .refused(EngineProbe.text(response))
        case .failure(let error): .refused(error.description)
        }
    }

    /// The load is nil if the engine does not report it in a known form. The canary then restarts nothing, and says so.
    private func readLoad(_ engine: CanaryEngine, completion: @escaping (EngineLoad?) -> Void) {
        endpoints.get(SGLang.Endpoint.queues.paths, of: engine.http) {
            completion(try? LoadsAnswer(json: JSONValue(parsing: $0.get().body)).sum)
        }
    }
}

/// The body of `POST /generate`. It has tokens instead of a text, so that it needs no tokenizer.
private struct TestRequest: Encodable {
    let inputIds = [10, 11, 12, 13]
    let samplingParams: JSONValue = ["max_new_tokens": 1, "temperature": 0]
    /// The engine's metrics must not count this request as a user's request.
    let logMetrics = false
    let bootstrapHost: String?
    let bootstrapPort: UInt16?
    let bootstrapRoom: Int64?

    enum CodingKeys: SparseKey {
        case inputIds, samplingParams, logMetrics, bootstrapHost, bootstrapPort, bootstrapRoom
    }

    init(bootstrap: Endpoint?) {
        bootstrapHost = bootstrap?.host
        bootstrapPort = bootstrap?.port
        bootstrapRoom = bootstrap == nil ? nil : Int64.random(in: 1...Int64.max)
    }
}

/// The answer to `GET /v1/loads`, with one entry for each data parallel rank.
public struct LoadsAnswer: Decodable {
    struct Rank: Decodable {
        let numRunningReqs, numWaitingReqs, numUsedTokens: Int
        let queues: Queues
        let disaggregation: Transfers?
        /// SGLang 0.5.12 has neither of these counters. The first element of `decodeMoments` is the number of steps.
        let totalPrefillUncachedTokens: Int?
        let decodeMoments: [Double]?
    }

    struct Queues: Decodable {
        let waiting: Int
        /// Decode requests that have finished their handshake and wait for KV cache space. Nil in older versions.
        let preallocReady: Int?
    }

    struct Transfers: Decodable {
        let prefillInflightQueueReqs, decodeTransferQueueReqs: Int
        let decodePreallocQueueReqs: Int?
    }

    let loads: [Rank]

    var sum: EngineLoad? {
        guard !loads.isEmpty else { return nil }
        // An absurd number gives an absurd load, and no overflow.
        return loads.reduce(into: EngineLoad()) { sum, rank in
            let expected = rank.disaggregation?.decodeTransferQueueReqs ?? 0
            let steps = rank.decodeMoments?.first.flatMap { Int(exactly: $0) }
            sum.computing &+= rank.numRunningReqs &+ rank.queues.waiting
            sum.waiting &+= rank.numWaitingReqs &- expected
            sum.transferring &+= expected &+ (rank.disaggregation?.prefillInflightQueueReqs ?? 0)
            if let all = rank.disaggregation?.decodePreallocQueueReqs,
                rank.queues.preallocReady == 0
            {
                sum.inHandshake &+= all
            }
            sum.usedTokens &+= rank.numUsedTokens
            sum.work &+= (rank.totalPrefillUncachedTokens ?? 0) &+ (steps ?? 0)
        }
    }
}
