// Runs one benchmark and makes its report.

import AgentRuntime
import Base
import ControlAPI
import EventLoop
import Host
import Planning
import Profiles
import Shell

/// A run against a target.
struct BenchmarkRun {
    let invocation: Invocation
    let target: BenchmarkTarget
    let options: BenchmarkOptions

    private var console: Console { invocation.console }
    private var profile: Profile { target.profile }
    private var container: Container? { target.engine.image.map { Container($0) } }

    /// The version of the SGLang that measures.
    private func installedVersion() throws -> String {
        if let version = try BenchServing.installedVersion(for: target.deployed, in: container) {
            return version
        }
        let python = target.deployed.command.first ?? "python3"
        throw CommandFailure(
            "the benchmark is a part of SGLang, and sglang is not installed for \(python) on this node",
            whatToDo: "Install it, or run `glm-agent bench PROFILE --dry-run` to get the command "
                + "for another machine.")
    }

    /// The profile with the benchmark module of the installed SGLang.
    private func translatedProfile(for version: String) -> Profile {
        Version(version).map { profile.withBenchmark(of: $0) } ?? profile
    }

    /// Shows the command of the benchmark. Without an agent, the version of SGLang is that of the profile.
    func showDryRun() throws -> ExitCode {
        let shown = target.plan == nil ? profile : translatedProfile(for: try installedVersion())
        let repaired = RepairedBenchmark(shown, options, resultFile: nil)
        console.warn(repaired.warnings)
        let command = target.command(of: repaired)
        return invocation.show(command) { _ in command.line + command.deviations.comments }
    }

    /// Runs the benchmark.
    /// - Throws: why there is no result.
    func report() throws -> BenchmarkReport {
        if profile.name != target.deployed.name {
            console.complain("\(target.deployed.name) runs; load and target are those of \(profile.name)")
        }
        let version = try installedVersion()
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
        let key = try target.deployed.clientKey()
        if key != nil { container?.options.append("--env=\(BenchServing.keyVariable)") }
        container?.shareExisting([target.modelPath] + command.argv.dropFirst())
        let serving = BenchServing(
            argv: command.argv, profile: target.deployed, resultFile: file, container: container, key: key)
        let metrics = try serving.run(keepsOutput: invocation.isJSON)
        return BenchmarkReport(
            target: target, client: "\(interpreted.benchmark?.command.last ?? "SGLang") \(version)",
            command: command, requestCount: repaired.requestCount, metrics: metrics,
            refusal: target.engine == .rehearsal ? "rehearsal: figures say nothing about NPUs" : options.refusal)
    }
}
