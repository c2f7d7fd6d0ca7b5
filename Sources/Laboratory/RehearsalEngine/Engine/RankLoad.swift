// What one data parallel rank has to do and has done, in the formats of `/v1/loads` and `/metrics`.

import Base

/// Where a request is in its scheduler. The names are those of SGLang's queues.
enum RequestStage {
    /// Prefill waits until decode has reserved room.
    case bootstrap
    /// Decode waits for room in its cache, and then for the cache of the prompt.
    case prealloc, transfer
    /// The request waits for the dies, or for a place in the running batch.
    case waiting
    /// The prompt is computed. SGLang shows it in no queue.
    case computing
    /// Prefill sends the cache.
    case inflight
    case running

    var usesCache: Bool { ![.bootstrap, .prealloc, .waiting].contains(self) }
}

struct RankLoad: Equatable {
    var requests: [RequestStage: Int] = [:]
    var usedTokens = 0
    var prefillTokens = 0
    var prefillPasses = 0
    var prefillSeconds = 0.0
    /// The tokens of answers, without the first of each. A step gives one to each request that runs.
    var decodeTokens = 0
    var decodeSteps = 0.0
    var decodeSeconds = 0.0
    /// Further counters by their names, and the seconds by SGLang's name of a stage.
    var counters: [String: Double] = [:]
    var stageSeconds: [String: Double] = [:]

    func count(_ stages: RequestStage...) -> Int {
        stages.reduce(0) { $0 + requests[$1, default: 0] }
    }

    func document(rank: Int, limit: Int, at time: WallTime) -> JSONValue {
        let queues: JSONValue = [
            "waiting": JSONValue(count(.waiting)), "prealloc_ready": JSONValue(count(.prealloc)),
        ]
        let transfers: JSONValue = [
            "prefill_bootstrap_queue_reqs": JSONValue(count(.bootstrap)),
            "prefill_inflight_queue_reqs": JSONValue(count(.inflight)),
            "decode_prealloc_queue_reqs": JSONValue(count(.prealloc)),
            "decode_transfer_queue_reqs": JSONValue(count(.transfer)),
        ]
        let moments = [
            decodeSteps, Double(decodeTokens), decodeSeconds * 1e6, 0, 0, Double(decodeTokens),
        ]
        return [
            "timestamp": (Double(time.millisecondsSinceEpoch) / 1000).json,
            "dp_rank": JSONValue(rank), "num_running_reqs": JSONValue(count(.running)),
            "num_waiting_reqs": JSONValue(count(.waiting, .bootstrap, .prealloc, .transfer)),
            "num_used_tokens": JSONValue(usedTokens),
            "total_prefill_uncached_tokens": JSONValue(prefillTokens),
            "total_prefill_steps": JSONValue(prefillPasses),
            "total_prefill_busy_us": JSONValue(Int(prefillSeconds * 1e6)),
            "max_running_requests": JSONValue(min(limit, 4096)),
            "decode_moments": decodeTokens > 0 ? .array(moments.map(\.json)) : .null,
            "queues": queues, "disaggregation": transfers,
        ]
    }

    /// The metrics that only the first tensor rank has.
    func ownMetrics(labels: String) -> [String] {
        let gauges: [(String, RequestStage)] = [
            ("running", .running), ("queue", .waiting), ("prefill_inflight_queue", .inflight),
            ("decode_prealloc_queue", .prealloc), ("decode_transfer_queue", .transfer),
        ]
        return gauges.map { "num_\($0)_reqs{\(labels)} \(count($1))" } + [
            "realtime_tokens_total{\(labels),mode=\"decode\"} \(decodeTokens)",
            "realtime_tokens_total{\(labels),mode=\"prefill_compute\"} \(prefillTokens)",
        ]
    }

    /// The metrics that every tensor rank repeats.
    func repeatedMetrics(labels: String) -> [String] {
        counters.map { "\($0){\(labels)} \($1)" }
            + stageSeconds.map {
                "per_stage_req_latency_seconds_sum{\(labels),stage=\"\($0)\"} \($1)"
            }
    }
}
