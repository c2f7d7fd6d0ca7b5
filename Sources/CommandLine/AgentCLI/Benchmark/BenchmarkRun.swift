// Runs one benchmark and makes its report.

import Base
import ControlAPI
import EventLoop
import Host
import Planning
import Profiles

/// A run against a target.
struct BenchmarkRun {
    let invocation: Invocation
    let target: BenchmarkTarget
    let options: BenchmarkOptions

    private var console: Console { invocation.console }
    private var profile: Profile { target.profile }
    /// Every run sends the same requests, as in bench_serving.
    private static let seed: UInt64 = 1

    /// Runs the benchmark.
    /// - Throws: why there is no result.
    func report() throws -> BenchmarkReport {
        _ = try target.benchmark()
        if profile.name != target.deployed.name {
            console.complain(
                "\(target.deployed.name) runs; load and target are those of \(profile.name)")
        }
        switch try client() {
        case .builtIn(let isRehearsal): return try builtIn(isRehearsal: isRehearsal)
        case .published(let version): return try published(version: version)
        }
    }

    private enum Client {
        case builtIn(isRehearsal: Bool)
        /// sglang.bench_serving of that version.
        case published(String)
    }

    private var container: Container? { target.engine.image.map { Container($0) } }

    /// The client to use. If the engine is SGLang but bench_serving is not installed, the user is told.
    private func client() throws -> Client {
        if target.isRehearsal { return .builtIn(isRehearsal: true) }
        if let version = try BenchServing.installedVersion(for: target.deployed, in: container) {
            return .published(version)
        }
        console.complain(
            "sglang is not installed for \(target.deployed.command.first ?? "python3") on this "
                + "node, so the built-in client measures. It sends random tokens. For these, "
                + "speculative decoding works less well than for text.")
        return .builtIn(isRehearsal: false)
    }

    /// Shows what the benchmark would do. Without an agent, this is always the command of bench_serving.
    func showDryRun() throws -> ExitCode {
        _ = try target.benchmark()
        let chosen = target.plan == nil ? nil : try client()
        if case .builtIn(let isRehearsal) = chosen {
            struct Head: Encodable { let profile: String }
            let (_, setup, text) = try builtInLoad(isRehearsal: isRehearsal)
            return invocation.show(JSONValue(merging: Head(profile: profile.name), setup)) { _ in
                text
            }
        }
        var shown = profile
        if case .published(let version) = chosen { shown = translatedProfile(for: version) }
        let repaired = RepairedBenchmark(shown, options, resultFile: nil)
        console.warn(repaired.warnings)
        let command = target.command(of: repaired)
        return invocation.show(command) { _ in command.line + command.deviations.comments }
    }

    // MARK: - sglang.bench_serving

    /// The profile with the benchmark module of the installed SGLang.
    private func translatedProfile(for version: String) -> Profile {
        Version(version).map { profile.withBenchmark(of: $0) } ?? profile
    }

    private func published(version: String) throws -> BenchmarkReport {
        let directory = try makeTemporaryDirectory("glm-bench")
        defer { try? Files.removeTree(directory) }
        let file = "\(directory)/result.jsonl"
        var interpreted = translatedProfile(for: version)
        // The running engines determine the Python interpreter, even if the target comes from another profile.
        interpreted.command = target.deployed.command
        let repaired = RepairedBenchmark(interpreted, options, resultFile: file)
        console.warn(repaired.warnings)
        let command = target.command(of: repaired)
        invocation.prose?.outRaw(command.line)
        invocation.prose?.show(command.deviations.comments)
        var container = container
        container?.share(directory)
        container?.shareExisting([target.modelPath] + command.argv.dropFirst())
        let serving = BenchServing(
            argv: command.argv, profile: target.deployed, resultFile: file, container: container)
        let metrics = try serving.run(keepsOutput: invocation.isJSON)
        let setup = BenchmarkSetup(
            client: "\(interpreted.benchmark?.command.last ?? "SGLang") \(version)",
            argv: command.argv,
            deviations: command.deviations,
            load: repaired.profile.benchmark.flatMap { try? BenchmarkLoad($0) },
            publishedLoad: try? BenchmarkLoad(target.benchmark()))
        return BenchmarkReport(
            target: target, setup: setup, metrics: metrics, objection: options.objection)
    }

    // MARK: - The built-in client

    private func builtIn(isRehearsal: Bool) throws -> BenchmarkReport {
        let (load, setup, text) = try builtInLoad(isRehearsal: isRehearsal)
        invocation.prose?.show(text)
        let outcome = try run(load)
        return BenchmarkReport(
            target: target, setup: setup,
            metrics: BenchmarkMetrics(outcome.records, duration: outcome.duration),
            objection: isRehearsal
                ? "rehearsal: figures say nothing about NPUs" : options.objection,
            failures: grouped(outcome.failures),
            wrongAnswers: isRehearsal ? try wrongAnswers(outcome.records, of: load) : nil)
    }

    /// The load of the built-in client, and its description for scripts and for people.
    private func builtInLoad(isRehearsal: Bool) throws -> (BenchmarkLoad, BenchmarkSetup, String) {
        let published = try BenchmarkLoad(target.benchmark())
        let load = published.scaled(
            requests: options.requests
                ?? (isRehearsal ? min(published.requestCount, rehearsalRequests) : nil),
            lengthsBy: options.scale ?? (isRehearsal ? rehearsalScale : 1))
        var text = "\(profile.name) at http://\(target.service), by the built-in client\n"
        text += "  \(load.sentence)\n"
        if load != published { text += "  published: \(published.sentence)\n" }
        return (load, BenchmarkSetup(load: load, publishedLoad: published), text)
    }

    /// Progress is shown after two seconds. A terminal has one line that is updated. Otherwise a line goes to standard
    /// error every ten seconds.
    private func run(_ load: BenchmarkLoad) throws -> BenchmarkOutcome {
        let loop = try Loop()
        defer { loop.close() }
        // sglang.bench_serving reads the same variable.
        let client = try BenchmarkClient(
            loop, service: "http://\(target.service)",
            apiKey: currentEnvironment()["OPENAI_API_KEY"], load: load, seed: Self.seed)
        var due = loop.now + .seconds(2)
        let ticker = loop.every(.milliseconds(200)) {
            guard loop.now >= due else { return }
            let text =
                "\(client.finishedCount) of \(counted(load.requestCount, "request")) answered"
            if invocation.isWatched { return console.redraw("  \(text)") }
            due = loop.now + .seconds(10)
            console.complain(text)
        }
        defer {
            ticker.cancel()
            invocation.prose?.redraw("")
        }
        return try loop.result(of: client.start)
    }

    /// The number of wrong answers. An answer is correct only if every rank, size, port and address is correct.
    private func wrongAnswers(_ records: [RequestRecord], of load: BenchmarkLoad) throws -> Int {
        let worlds = try PlannedWorlds(
            groups: target.plan?.groups ?? [], profile: target.deployed,
            modelPath: target.modelPath)
        return records.count { record in
            let request = load.request(record.request, seed: Self.seed)
            // The rehearsal engine treats token ids as words.
            let prompt = request.inputTokens.map { String($0) }.joined(separator: " ")
            return !worlds.answers(to: prompt, tokens: request.outputTokens).contains(record.text)
        }
    }

    /// For example `answered 503: … (3 requests)`, most frequent first.
    private func grouped(_ reasons: [String]) -> [String] {
        reasons.sorted().grouped { $0 }.sorted { $0.members.count > $1.members.count }
            .map { "\($0.key) (\(counted($0.members.count, "request")))" }
    }
}
