// `glm-agent deployment` prints the wanted deployment as a file, or lists its revisions.

import Fleet
import Profiles
import Base
import ControlAPI
import Planning
import Shell
import YAML

func showDeployment(_ invocation: Invocation) throws -> ExitCode {
    if invocation.arguments.has(.history) { return try showHistory(invocation) }
    let revision = try invocation.number(.revision, in: 1...Int.max).map(String.init)
    let deployment: Deployment = try invocation.control.get(
        controlPath("/v1/deployment", ["revision": revision, "wanted": "true"]))
    if revision == nil, case let running = try invocation.control.deployment(), running != deployment {
        invocation.console.complain("this is the wanted deployment; its fallback \(running.profile.name) runs now")
    }
    let file = invocation.arguments.has(.withSecrets) ? deployment.file : deployment.file.masked()
    invocation.console.outRaw(invocation.isJSON ? file.asJSON.pretty : file.text)
    return .success
}

private func showHistory(_ invocation: Invocation) throws -> ExitCode {
    let answer: RevisionsAnswer = try invocation.control.get("/v1/revisions")
    return invocation.show(answer) { screen in
        guard !answer.revisions.isEmpty else { return "no deployment is agreed on yet\n" }
        var table = Table("REVISION#", "TIME", "BY", "CHANGE")
        var files = answer.files[...]
        func addFiles(before revision: UInt64) {
            while let file = files.first, file.afterRevision < revision {
                files.removeFirst()
                let lines = file.lines
                table.add(nil, file.time, file.user ?? "an operator", lines.first)
                for line in lines.dropFirst() { table.add(nil, nil, nil, line) }
            }
        }
        for entry in answer.revisions {
            addFiles(before: entry.revision)
            let place = entry.node.map { " on \($0)" } ?? ""
            let changes = entry.changes?.map {
                "\($0.setting): \($0.old ?? "nothing") -> \($0.new ?? "nothing")"
            }
            let lines =
                (entry.sameAs.map { ["back to revision \($0)"] } ?? [])
                + (changes ?? ["profile: \(entry.profile)"])
            table.add(entry.revision, entry.time, (entry.user ?? "the file") + place, lines.first)
            for line in lines.dropFirst() { table.add(nil, nil, nil, line) }
            if entry.hasFailed == true { table.add(nil, nil, nil, failedText) }
        }
        addFiles(before: .max)
        return screen.lines(table).text
    }
}

private let failedText = "it has failed, and was rolled back"

extension RevisionsAnswer.File {
    fileprivate var lines: [String] {
        let kinds = [(added, "is added"), (changed, "changes"), (removed, "is removed")]
        let all = kinds.flatMap { names, verb in names.map { "\($0) \(verb)" } }
        return (all.isEmpty ? ["the file is in force"] : all) + (hasFailed ? [failedText] : [])
    }
}

extension OptionSpec {
    static let revision = OptionSpec(
        "revision", value: "N", "use the deployment of this revision (see `deployment --history`)")
    fileprivate static let history = OptionSpec("history", "list who has changed the file or the key, and when")
}

extension CommandSpec {
    static let deployment = CommandSpec(
        name: "deployment", run: showDeployment,
        summary: "print the wanted deployment as a file for apply",
        discussion: """
            The file has the settings that differ from their defaults. Secrets appear as <secret>. `apply` keeps
            such a secret as it is, so you can edit the file and apply it.

            The cluster keeps up to 20 revisions, and every revision that a group still runs.
            `glm-agent apply --revision N` returns to one of them.
            """,
        options: [.socket, .config, .json, .revision, .history, .withSecrets],
        examples: ["glm-agent deployment > new.yaml": "begin a change"])

}
