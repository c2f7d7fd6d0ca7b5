// `glm-agent bench`: runs the profile's published benchmark against the running deployment.

import Base
import EventLoop
import Planning
import Profiles
import Shell
import YAML

extension CommandSpec {
    static let bench = CommandSpec(
        name: "bench", run: benchmark, summary: "run the published benchmark, and compare the TPOT",
        discussion: """
            Run this command on the node of the router. It runs sglang.bench_serving with the Python of the
            engines, and shows every difference from the publication with its reason. Then it compares the
            mean TPOT with the published target, unless --requests is given. PROFILE names another profile than
            the running one, for the load and the target. With PROFILE and --dry-run, no agent is needed.
            """,
        options: [
            .socket, .profileFile, .requests, .dataset, .model, .dryRun, .json,
        ], positionals: [.profile], ownExitCodes: [.notReady, .targetMissed],
        examples: [
            "glm-agent bench": "run the benchmark of the running profile",
            "glm-agent bench --requests 8 --json": "a short benchmark for a script",
            "glm-agent bench \(rehearsedByDefault) --dry-run --model /data/glm-5.1":
                "print the command, without an agent",
        ])
}

func benchmark(_ invocation: Invocation) throws -> ExitCode {
    let options = BenchmarkOptions(
        requests: try invocation.number(.requests, in: 1...1_000_000), dataset: invocation.arguments[.dataset])
    let named = try invocation.namedProfile()
    let isDry = invocation.arguments.has(.dryRun)
    let target =
        if isDry, let named {
            BenchmarkTarget(withoutAgent: named, model: invocation.arguments[.model])
        } else {
            try BenchmarkTarget(asking: invocation.control, named: named)
        }
    guard target.profile.benchmark != nil else {
        throw CommandFailure(
            "\(target.profile.name) has no benchmark",
            whatToDo: "Name a published profile whose load you want to run: "
                + "`glm-agent profiles` lists them.", exitCode: .usage)
    }
    let run = BenchmarkRun(invocation: invocation, target: target, options: options)
    if isDry { return try run.showDryRun() }
    try target.check(invocation.control)
    let report = try run.report()
    invocation.show(report.document, as: report.text)
    guard report.isRight else { return .failure }
    if case .missed = report.outcome { return .targetMissed }
    return .success
}
