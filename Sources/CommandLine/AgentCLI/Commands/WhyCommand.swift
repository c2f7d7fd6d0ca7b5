// `glm-agent why`: explains the state of a group, or writes everything about it into a file for a bug report.

import Shell
import Supervision
import Base
import ClusterState
import ControlAPI
import Node
import Planning
import Profiles

extension OptionSpec {
    static let evidence = OptionSpec(
        "verbose", short: "v", "show all details, such as what the other ranks reported"
    )
    static let bundle = OptionSpec("bundle", "write a file for a bug report, without prompts, addresses and secrets")
    static let bundleFile = OptionSpec(
        "output", value: "FILE", completion: .file, "the file of --bundle (default: why-GROUP.txt)")
}

func showWhy(_ invocation: Invocation) throws -> ExitCode {
    let arguments = invocation.arguments
    let wantsBundle = arguments.has(.bundle) || arguments[.bundleFile] != nil
    guard wantsBundle || !arguments.has(.rawLogs) else { throw invocation.misuse("--raw-logs needs --bundle") }
    if try invocation.subject.isEmpty || !wantsBundle && isReplacedByFallback(invocation) {
        guard !wantsBundle else { throw invocation.misuse("--bundle needs a GROUP") }
        if arguments.has(.slow) { return try showWhySlow(invocation) }
        let answer: ProblemsAnswer = try invocation.control.get("/v1/problems")
        let status = try invocation.control.status()
        invocation.show(answer) { answer.text(on: $0, showsDetails: arguments.has(.evidence)) }
        return status.ready && status.fallback?.stays != true ? .success : .notReady
    }
    guard !arguments.has(.slow) else { throw invocation.misuse("--slow takes no GROUP") }
    let answer = try invocation.control.why(invocation.subject)
    guard wantsBundle else {
        invocation.show(answer) {
            WhyView(answer: answer, screen: $0, showsEvidence: arguments.has(.evidence)).text
                + answer.starts.text(on: $0)
        }
        return answer.state == .ready ? .success : .notReady
    }
    let path = arguments[.bundleFile] ?? "why-\(answer.group).txt"
    var bundle = Bundle(
        from: invocation.control, status: try invocation.control.status(), hasRawLogs: arguments.has(.rawLogs))
    bundle.collect(groups: [answer.group], onProgress: invocation.console.complain)
    try bundle.write(to: path)
    struct Written: Encodable { let file: String }
    return invocation.show(Written(file: path)) { _ in bundle.advice(for: path) }
}

/// Such a group is in no plan any more. Its failure is a problem of the cluster.
private func isReplacedByFallback(_ invocation: Invocation) throws -> Bool {
    let status = try invocation.control.status()
    return status.fallback?.failedGroup == invocation.subject
        && !status.groups.contains { $0.name == invocation.subject }
}
