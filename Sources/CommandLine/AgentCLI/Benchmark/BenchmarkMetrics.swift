// The measured values in the result file of sglang.bench_serving.

import Base
import Shell

/// Mean, median and 99th percentile in milliseconds.
struct LatencySummary: Codable, Hashable {
    let mean: Double
    let median: Double
    let p99: Double
}

/// The measured values of a run.
struct BenchmarkMetrics: Hashable, Sendable {
    /// The number of completely answered requests. Other requests do not count in any value.
    let completed: Int
    let durationSeconds: Double
    let inputTokens: Int
    let outputTokens: Int
    /// The average number of simultaneous requests; nil if unknown.
    let concurrency: Double?
    let firstToken: LatencySummary?
    /// TPOT: the average time per output token after the first. One value per request.
    let perOutputToken: LatencySummary?
    /// ITL: the time between two tokens. One value per token.
    let betweenTokens: LatencySummary?
    let wholeRequest: LatencySummary?

    /// - Parameter resultFile: the file from bench_serving's `--output-file`. Each line is a JSON object, and the last
    ///   one is the newest.
    /// - Throws: an error if it has no result.
    init(resultFile: String) throws {
        guard let line = resultFile.split(separator: "\n").last,
            let json = try? JSONValue(parsing: String(line)),
            let completed = json.integer("completed"), let duration = json.number("duration")
        else {
            throw CommandFailure(
                "sglang.bench_serving wrote no result that can be read", whatToDo: "Its output above says why.")
        }
        self.completed = completed
        durationSeconds = duration
        inputTokens = json.integer("total_input_tokens") ?? 0
        outputTokens = json.integer("total_output_tokens") ?? 0
        concurrency = json.number("concurrency")
        // bench_serving writes 0 if no request was completed.
        firstToken = completed > 0 ? json.summary("ttft") : nil
        perOutputToken = completed > 0 ? json.summary("tpot") : nil
        betweenTokens = completed > 0 ? json.summary("itl") : nil
        wholeRequest = completed > 0 ? json.summary("e2e_latency") : nil
    }

    /// The rate per second.
    func throughput(_ count: Int) -> Double {
        durationSeconds > 0 ? Double(count) / durationSeconds : 0
    }

    /// The members of the JSON report.
    struct Document: JSONInlined {
        let completed: Int
        let durationSeconds: Double
        let inputTokens, outputTokens: Int
        let requestThroughput, inputThroughput, outputThroughput: Double
        let concurrency: Double?
        let ttftMs, tpotMs, itlMs, e2eLatencyMs: LatencySummary?
    }

    var document: Document {
        Document(
            completed: completed, durationSeconds: durationSeconds, inputTokens: inputTokens,
            outputTokens: outputTokens, requestThroughput: throughput(completed),
            inputThroughput: throughput(inputTokens), outputThroughput: throughput(outputTokens),
            concurrency: concurrency, ttftMs: firstToken, tpotMs: perOutputToken,
            itlMs: betweenTokens, e2eLatencyMs: wholeRequest)
    }
}

extension JSONValue {
    /// A finite number.
    fileprivate func number(_ name: String) -> Double? {
        self[name]?.numberValue.flatMap { $0.isFinite ? $0 : nil }
    }

    /// A count. bench_serving may write it as `512.0`.
    fileprivate func integer(_ name: String) -> Int? {
        number(name).flatMap { Int(exactly: $0) }.flatMap { $0 >= 0 ? $0 : nil }
    }

    /// nil if a value is missing. Older versions have no p99 of the whole request.
    fileprivate func summary(_ name: String) -> LatencySummary? {
        guard let mean = number("mean_\(name)_ms"), let median = number("median_\(name)_ms"),
            let p99 = number("p99_\(name)_ms")
        else { return nil }
        return LatencySummary(mean: mean, median: median, p99: p99)
    }
}
