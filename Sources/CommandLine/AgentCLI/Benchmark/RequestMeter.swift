// Measures one streamed request as sglang.bench_serving does. The time to first token ends with the first event that
// has text. The time between two events is divided among the new tokens of the later event. The latency ends with the
// last event of the stream.

import Base

/// The result of one request.
struct RequestRecord: Hashable, Sendable {
    let request: Int
    let inputTokens: Int
    let outputTokens: Int
    let text: String
    let firstTokenSeconds: Double
    /// One value for each token after those of the first event.
    let gapSeconds: [Double]
    let latencySeconds: Double

    /// The average time per token after the first; nil if there is only one.
    var secondsPerOutputToken: Double? {
        outputTokens > 1 ? (latencySeconds - firstTokenSeconds) / Double(outputTokens - 1) : nil
    }
}

/// Measures the events of one request.
struct RequestMeter: Sendable {
    private let request: BenchmarkRequest
    private let begin: Instant
    private var firstTokenAt: Instant?
    private var lastTokenAt: Instant
    private var lastEventAt: Instant
    private var gaps: [Double] = []
    private var tokens = 0
    private var text = ""
    private var isDone = false

    init(_ request: BenchmarkRequest, at now: Instant) {
        self.request = request
        begin = now
        lastTokenAt = now
        lastEventAt = now
    }

    /// Handles the data of one event.
    /// - Throws: an error if the engine reports one, or if the event has no valid tokens.
    mutating func take(_ data: String, at now: Instant) throws {
        lastEventAt = now
        guard data != "[DONE]" else {
            isDone = true
            return
        }
        guard let document = try? JSONValue(parsing: data) else {
            throw CommandFailure("an event is not JSON: \(data.prefix(200))")
        }
        if let error = document["error"], error != .null {
            throw CommandFailure(
                "the engine says: \(error["message"]?.stringValue ?? error.compact)")
        }
        guard let text = document["text"]?.stringValue, !text.isEmpty else { return }
        guard let count = document["meta_info"]?["completion_tokens"]?.integerValue,
            (Int64(tokens)...1_000_000_000).contains(count)
        else { throw CommandFailure("an event has no valid number of tokens") }
        self.text = text
        let new = Int(count) - tokens
        if firstTokenAt == nil {
            firstTokenAt = now
        } else {
            guard new > 0 else { return }
            // This limits the memory, as no request may get more tokens than it asked for.
            guard gaps.count + new <= request.outputTokens else {
                throw CommandFailure(
                    "received \(count) tokens, but requested \(request.outputTokens)")
            }
            let gap = (now - lastTokenAt).inSeconds / Double(new)
            gaps += repeatElement(gap, count: new)
        }
        lastTokenAt = now
        tokens = Int(count)
    }

    /// The result, once the stream has ended.
    /// - Throws: an error if the answer is incomplete.
    func finished() throws -> RequestRecord {
        guard isDone else { throw CommandFailure("the stream ended without [DONE]") }
        guard let firstTokenAt else { throw CommandFailure("no token came") }
        guard tokens == request.outputTokens else {
            throw CommandFailure("\(tokens) tokens came of \(request.outputTokens)")
        }
        return RequestRecord(
            request: request.number, inputTokens: request.inputTokens.count, outputTokens: tokens,
            text: text, firstTokenSeconds: (firstTokenAt - begin).inSeconds, gapSeconds: gaps,
            latencySeconds: (lastEventAt - begin).inSeconds)
    }
}
