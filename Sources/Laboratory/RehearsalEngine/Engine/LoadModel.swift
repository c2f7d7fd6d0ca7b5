// A simple model of the time and the memory that requests need, and SGLang's metrics about it. Prefill computes one
// prompt at a time, and the network carries one cache at a time. A request has its room in the cache until it ends.

import Base
import EventLoop

/// A limited resource. Requests get their shares in the order of their arrival.
private final class Resource {
    private struct Claim {
        let reply: GenerationReply
        let amount: Double
        let onGranted: () -> Void
    }

    private let capacity: Double
    private var granted: [Claim] = []
    private var waiting: [Claim] = []

    init(capacity: Double) {
        self.capacity = capacity
    }

    var grantedCount: Int { granted.count }
    var waitingCount: Int { waiting.count }
    var usage: Double { used / capacity }
    private var used: Double { granted.reduce(0) { $0 + $1.amount } }

    /// The share is released at the latest when the reply ends. A claim above the capacity gets the whole capacity.
    func claim(_ amount: Double, for reply: GenerationReply, onGranted: @escaping () -> Void) {
        waiting.append(Claim(reply: reply, amount: min(amount, capacity), onGranted: onGranted))
        reply.onEnd.append { [weak self] in self?.release(reply) }
        grant()
    }

    func release(_ reply: GenerationReply) {
        waiting.removeAll { $0.reply === reply }
        granted.removeAll { $0.reply === reply }
        grant()
    }

    private func grant() {
        while let next = waiting.first, used + next.amount <= capacity {
            granted.append(waiting.removeFirst())
            next.onGranted()
        }
    }
}

/// Delays the requests of one engine and measures them. Each step calls `next` when it is done.
final class LoadModel {
    private let loop: Loop
    private let arguments: EngineArguments
    private let settings: EngineSettings
    private let dies = Resource(capacity: 1)
    private let network = Resource(capacity: 1)
    private let cache: Resource
    /// The requests that have their first token.
    private var generating = 0
    /// The counters of the HTTP server and of the scheduler by name, and the seconds by stage.
    private var server: [String: Double] = [:]
    private var scheduler: [String: Double] = [:]
    private var stages: [String: Double] = [:]

    init(_ loop: Loop, _ arguments: EngineArguments, _ settings: EngineSettings) {
        self.loop = loop
        self.arguments = arguments
        self.settings = settings
        let share = arguments.flags.uses("--mem-fraction-static").last?.first.flatMap { Double($0) }
        cache = Resource(capacity: max(1, settings.memoryTokens * (share ?? 1)))
    }

    /// The prompts that are computed, and those that wait for it.
    var prompts: (running: Int, waiting: Int) { (dies.grantedCount, dies.waitingCount) }

    // MARK: - The steps of a request

    func reserveRoom(for reply: GenerationReply, then next: @escaping () -> Void) {
        let start = loop.now
        cache.claim(Double(reply.promptTokens + reply.request.tokenLimit), for: reply) { [self] in
            if arguments.role == .decode {
                scheduler["kv_transfer_alloc_ms_sum", default: 0] += seconds(since: start) * 1000
            } else {
                scheduler["queue_time_seconds_sum", default: 0] += seconds(since: start)
            }
            next()
        }
    }

    func compute(_ reply: GenerationReply, then next: @escaping () -> Void) {
        use(dies, for: reply, settings.prefillTime) { [self] waited, used in
            scheduler["queue_time_seconds_sum", default: 0] += waited
            stages["prefill_forward", default: 0] += used
            next()
        }
    }

    func transfer(_ reply: GenerationReply, then next: @escaping () -> Void) {
        use(network, for: reply, settings.transferTime) { [self] waited, used in
            stages["prefill_transfer_kv_cache", default: 0] += waited + used
            next()
        }
    }

    private func use(
        _ resource: Resource, for reply: GenerationReply, _ timePerToken: Duration,
        then next: @escaping (_ waitedSeconds: Double, _ usedSeconds: Double) -> Void
    ) {
        guard timePerToken > .zero else { return next(0, 0) }
        let arrival = loop.now
        resource.claim(1, for: reply) { [self] in
            let start = loop.now
            let timer = loop.after(timePerToken * reply.promptTokens) { [self] in
                resource.release(reply)
                next((start - arrival).inSeconds, seconds(since: start))
            }
            reply.onEnd.append(timer.cancel)
        }
    }

    private func seconds(since start: Instant) -> Double { (loop.now - start).inSeconds }

    // MARK: - Metrics

    /// Measures the tokens of a request that has just arrived.
    func measure(_ reply: GenerationReply) {
        guard reply.request.logsMetrics else { return }
        var last = loop.now
        reply.onToken = { [self, unowned reply] sequence in
            if sequence.isComplete { server["num_requests_total", default: 0] += 1 }
            guard arguments.role != .prefill else { return }
            let isFirst = sequence.tokens.count == 1
            let name = isFirst ? "time_to_first_token_seconds" : "inter_token_latency_seconds"
            server["\(name)_count", default: 0] += 1
            server["\(name)_sum", default: 0] += seconds(since: last)
            last = loop.now
            guard isFirst else { return }
            generating += 1
            reply.onEnd.append { self.generating -= 1 }
        }
    }

    /// The answer of the metrics endpoint. As in SGLang, every tensor rank repeats the times of the stages.
    func page(decodedTokens: Int) -> String {
        var gauges = ["num_running_reqs": generating]
        if arguments.role == .decode {
            gauges["num_decode_prealloc_queue_reqs"] = cache.waitingCount
            gauges["num_decode_transfer_queue_reqs"] = cache.grantedCount - generating
        } else {
            gauges["num_queue_reqs"] = cache.waitingCount + dies.waitingCount
            gauges["num_prefill_inflight_queue_reqs"] = network.waitingCount + network.grantedCount
        }
        func line(_ name: String, _ value: Double, rank: Int? = 0, _ label: String = "") -> String {
            let ranks = rank.map { ",pp_rank=\"0\",tp_rank=\"\($0)\"" } ?? ""
            return
                "sglang:\(name){model_name=\"\(arguments.servedModelName)\"\(ranks)\(label)} \(value)\n"
        }
        var lines = server.map { line($0.key, $0.value, rank: nil) }
        lines += gauges.map { line($0.key, Double($0.value)) }
        lines.append(line("token_usage", cache.usage))
        lines.append(line("realtime_tokens_total", Double(decodedTokens), ",mode=\"decode\""))
        for rank in 0..<min(arguments.shape.tensorParallel, arguments.shape.devicesPerNode) {
            lines += scheduler.map { line($0.key, $0.value, rank: rank) }
            lines += stages.map {
                line(
                    "per_stage_req_latency_seconds_sum", $0.value, rank: rank,
                    ",stage=\"\($0.key)\"")
            }
        }
        return lines.sorted().joined()
    }
}
