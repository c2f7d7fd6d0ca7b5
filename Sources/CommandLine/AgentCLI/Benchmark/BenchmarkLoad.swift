// The load of a published benchmark, read from the arguments of sglang.bench_serving. Missing arguments have
// bench_serving's defaults.

import Base
import Glibc
import Profiles

/// The number, the size and the timing of the requests.
struct BenchmarkLoad: Encodable, Hashable, Sendable {
    enum Dataset: Encodable, Hashable, Sendable {
        /// Random lengths between this fraction of the full length and the full length.
        case random(rangeRatio: Double)
        /// All requests of a group begin with the same tokens.
        case sharedPrefix(groups: Int, prefixTokens: Int)

        func encode(to encoder: any Encoder) throws {
            let name = if case .random = self { "random" } else { "generated-shared-prefix" }
            try name.encode(to: encoder)
        }
    }

    var dataset: Dataset
    var requestCount: Int
    /// The limit of simultaneous requests; nil for none.
    var concurrency: Int?
    /// Includes a shared prefix.
    var inputTokens: Int
    var outputTokens: Int
    /// Requests per second at random intervals; nil to send all at once.
    var requestRate: Double?

    /// - Throws: an error if the benchmark uses another dataset or a value is not a number.
    init(_ benchmark: BenchmarkProfile) throws {
        let name = benchmark.text("--dataset-name") ?? "sharegpt"
        switch name {
        case "random", "random-ids":
            dataset = .random(
                rangeRatio: min(1, max(0, try benchmark.number("--random-range-ratio") ?? 0)))
            requestCount = try benchmark.count("--num-prompts") ?? 1000
            inputTokens = try benchmark.count("--random-input-len") ?? 1024
            outputTokens = try benchmark.count("--random-output-len") ?? 1024
        case "generated-shared-prefix":
            let groups = try benchmark.count("--gsp-num-groups") ?? 64
            let prefix = try benchmark.count("--gsp-system-prompt-len") ?? 2048
            dataset = .sharedPrefix(groups: groups, prefixTokens: prefix)
            let (count, overflows) = groups.multipliedReportingOverflow(
                by: try benchmark.count("--gsp-prompts-per-group") ?? 16)
            guard !overflows else { throw CommandFailure("too many prompts: --gsp-num-groups") }
            requestCount = count
            inputTokens = prefix + (try benchmark.count("--gsp-question-len") ?? 128)
            outputTokens = try benchmark.count("--gsp-output-len") ?? 256
        default:
            throw CommandFailure(
                "the built-in client has no dataset \"\(name)\"; it has random and "
                    + "generated-shared-prefix",
                whatToDo: "Install sglang on this node: sglang.bench_serving has the others.")
        }
        concurrency = try benchmark.count("--max-concurrency")
        let rate = try benchmark.number("--request-rate") ?? .infinity
        requestRate = rate.isFinite && rate > 0 ? rate : nil
    }

    /// A smaller load of the same form.
    /// Nil keeps the number of requests. The shortest length is one token.
    func scaled(requests: Int?, lengthsBy divisor: Int) -> BenchmarkLoad {
        var load = self
        load.requestCount = requests ?? requestCount
        load.inputTokens = max(1, inputTokens / divisor)
        load.outputTokens = max(1, outputTokens / divisor)
        if case .sharedPrefix(let groups, let prefix) = dataset {
            load.dataset = .sharedPrefix(
                groups: max(1, min(groups, load.requestCount)),
                prefixTokens: min(prefix / divisor, load.inputTokens - 1))
        }
        return load
    }

    /// The actual limit of simultaneous requests.
    var openLimit: Int { max(1, min(concurrency ?? requestCount, requestCount)) }

    enum CodingKeys: String, CodingKey {
        case dataset
        case requestCount = "requests"
        case concurrency, inputTokens, outputTokens, requestRate
    }

    /// For example `512 requests, 128 at a time, 16384 tokens in and 1024 out`.
    var sentence: String {
        let open = concurrency.map { ", \(min($0, requestCount)) at a time" } ?? ""
        let rate = requestRate.map { ", \(decimal($0, digits: 1)) a second" } ?? ""
        return "\(counted(requestCount, "request"))\(open)\(rate), "
            + "\(counted(inputTokens, "token")) in and \(outputTokens) out"
    }
}

/// One request of a load.
struct BenchmarkRequest: Hashable, Sendable {
    /// The index of the request in its load.
    let number: Int
    let inputTokens: [UInt32]
    let outputTokens: Int
}

extension BenchmarkLoad {
    /// Ordinary tokens in every large vocabulary. The first and last tokens of a vocabulary may be special.
    private static let tokens: Range<UInt32> = 1000..<100_000

    /// The request with that index. The same seed always gives the same request.
    func request(_ number: Int, seed: UInt64) -> BenchmarkRequest {
        var generator = Self.generator(seed, UInt64(number))
        var length = inputTokens
        var output = outputTokens
        var prefix: [UInt32] = []
        switch dataset {
        case .random(let ratio):
            length = Self.length(inputTokens, ratio, using: &generator)
            output = Self.length(outputTokens, ratio, using: &generator)
        case .sharedPrefix(let groups, let prefixTokens):
            // The highest bit keeps these seeds apart from those of the requests.
            var shared = Self.generator(seed, UInt64(number % groups) | 1 << 63)
            prefix = Self.tokens(prefixTokens, using: &shared)
        }
        return BenchmarkRequest(
            number: number,
            inputTokens: prefix + Self.tokens(length - prefix.count, using: &generator),
            outputTokens: output)
    }

    /// The start time of each request, relative to the first.
    func arrivals(seed: UInt64) -> [Duration] {
        guard let requestRate else { return Array(repeating: .zero, count: requestCount) }
        var generator = Self.generator(seed, .max)
        var seconds = 0.0
        return (0..<requestCount).map { number in
            // The intervals of a Poisson process have an exponential distribution.
            let chance = Double.random(in: Double.leastNonzeroMagnitude..<1, using: &generator)
            if number > 0 { seconds -= log(chance) / requestRate }
            return .seconds(seconds)
        }
    }

    private static func generator(_ seed: UInt64, _ number: UInt64) -> SeededGenerator {
        var root = SeededGenerator(seed: seed)
        // Generators with neighbouring seeds give shifted copies of the same sequence. Split generators do not.
        var numbered = SeededGenerator(seed: root.next() ^ number)
        return numbered.split()
    }

    private static func length(
        _ full: Int, _ ratio: Double, using generator: inout SeededGenerator
    ) -> Int {
        Int.random(in: max(1, Int(Double(full) * ratio))...full, using: &generator)
    }

    private static func tokens(_ count: Int, using generator: inout SeededGenerator) -> [UInt32] {
        (0..<count).map { _ in UInt32.random(in: tokens, using: &generator) }
    }
}

extension BenchmarkProfile {
    /// The last value of a repeated flag, as in argparse.
    func text(_ flag: String) -> String? {
        arguments.last { $0.flag == flag }?.values.first
    }

    fileprivate func number(_ flag: String) throws -> Double? {
        guard let text = text(flag) else { return nil }
        guard let number = Double(text), !number.isNaN else {
            throw CommandFailure(
                "\(flag) of the profile's benchmark is \"\(text)\", but must be a number")
        }
        return number
    }

    /// A number from 1 to one billion.
    fileprivate func count(_ flag: String) throws -> Int? {
        guard let text = text(flag) else { return nil }
        guard let number = Int(text), (1...1_000_000_000).contains(number) else {
            throw CommandFailure(
                "\(flag) of the profile's benchmark is \"\(text)\", but must be a positive whole number"
            )
        }
        return number
    }
}
