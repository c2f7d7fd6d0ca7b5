// `glm-agent plan --diff FILE` shows every difference of a changed deployment. `glm-agent apply FILE` rolls it out and
// waits until all groups run it.

import AgentRuntime
import Base
import ControlAPI
import Node
import Planning
import Profiles
import YAML

func showDifference(_ path: String, _ invocation: Invocation) throws -> ExitCode {
    let body = OrderBody(deployment: try invocation.deployment(in: path))
    let answer: DeploymentDifference = try invocation.control.post("/v1/diff", body)
    return invocation.show(answer) { DifferenceView(answer: answer, screen: $0).text }
}

func applyDeployment(_ invocation: Invocation) throws -> ExitCode {
    let path = invocation.arguments.positional(0)
    let isUndone = invocation.arguments.has(.undo)
    let revision = try invocation.number(.revision, in: 1...Int.max).map(String.init)
    guard [path != nil, isUndone, revision != nil].count(where: { $0 }) == 1 else {
        throw invocation.misuse("exactly one of FILE, --revision N and --undo is needed")
    }
    let earlier = controlPath("/v1/deployment", ["revision": revision, "before": "\(isUndone)"])
    // A majority must confirm that no newer change is missing.
    let deployment = try path.map(invocation.deployment) ?? invocation.control.confirmed(earlier)
    let order = OrderBody(deployment: deployment, atOnce: invocation.arguments.has(.atOnce))
    if !invocation.arguments.has(.yes) {
        let question = try invocation.question(before: order, isUndone: isUndone)
        if let question, !(try invocation.confirms(question)) { return .failure }
    }
    return try invocation.order("/v1/apply", order) { _, _ in RolloutGoal() }
}

extension Invocation {
    /// Reads the file and prints warnings about possible mistakes, as `check` does.
    fileprivate func deployment(in path: String) throws -> Deployment {
        let file = try DeploymentFile(
            path, ifMissing: "`glm-agent deployment > \(path)` makes a file to edit"
        ) { try control.confirmed("/v1/deployment") }
        console.warn(file.warnings)
        do throws(PlainError) { _ = try file.deployment.profile.clientKey() } catch {
            console.warn(["api_key_file: a router cannot start without its key: \(error)"])
        }
        // A mistyped image would be noticed only after a group has ended.
        if file.deployment.engine.image != nil {
            console.warn(try missingSGLang(file.deployment, root: file.root))
        }
        let cluster = try control.status().cluster
        guard let other = file.cluster, other != cluster else {
            if arguments.command.name == CommandSpec.apply.name, !file.nodeSettings.isEmpty {
                console.complain(
                    "note: `apply` does not change \(file.nodeSettings.joined(separator: ", ")). "
                        + "For these settings, use `glm-agent config push` or `glm-agent members`")
            }
            return file.deployment
        }
        // The deployment of another cluster would run here too, but this is certainly a mistake.
        throw CommandFailure(
            "\(path) belongs to the cluster \(other), but this agent belongs "
                + "to the cluster \(cluster)",
            whatToDo: "Give a file that says `cluster: \(cluster)`, or ask an agent of "
                + "\(other) (--socket PATH).",
            exitCode: .usage, request: .refused)
    }

    /// What a person should know before a deployment is applied; nil if no running group would end.
    fileprivate func question(before order: OrderBody, isUndone: Bool) throws -> String? {
        let change: DeploymentDifference
        do {
            change = try control.post("/v1/diff", order)
        } catch let error as CommandFailure where error.request == .refused {
            return "it is not known which groups would restart: \(error.reason)"
        }
        let view = DifferenceView(answer: change)
        let names = view.groups(.ends).map(\.name)
        guard !names.isEmpty || !view.groups(.restarts).isEmpty else { return nil }
        let title =
            (isUndone ? "this undoes the last change: " : "this changes the deployment: ")
            + (change.from == change.profile
                ? "\(change.profile), with other settings"
                : "from \(change.from ?? "") to \(change.profile)")
        let ends = names.isEmpty ? [] : ["would end for good: \(names.joined(separator: ", "))"]
        let impact = try Impact(of: try control.status(), self)
        return ([title] + ends + view.summary + [impact.text]).joined(separator: "\n  ")
    }
}

extension CommandSpec {
    static let apply = CommandSpec(
        name: "apply", run: applyDeployment, summary: "change the deployment, group by group",
        discussion: """
            FILE is a whole agent.yaml, or only the settings of the deployment, as `glm-agent deployment` prints
            them. The change becomes the next revision. With --revision, the cluster returns to the deployment of
            that revision. With --undo, it returns to the deployment before the last change. If a change is not
            finished, this is the deployment of the groups that have not restarted yet.

            `glm-agent plan --diff FILE` shows beforehand which groups would restart. If a running group would
            restart, the command asks for confirmation; in a script, use --yes. The groups restart one after
            the other, each when the one before serves. If a group does not start, the change stops, the other
            groups serve as before, and the exit code is 1. If the group with the transfer store restarts, all
            groups that use the store restart too. A group whose environment and command stay the same
            continues to run. Ctrl-C ends the waiting, not the change.
            """,
        options: [.socket, .json, .atOnce, .revision, .undo, .yes] + OptionSpec.waiting,
        positionals: [
            PositionalSpec("FILE", optional: true, completion: .file, "a file with the deployment")
        ],
        examples: [
            "glm-agent apply new.yaml": "change to the deployment in new.yaml",
            "glm-agent apply --revision 3": "return to the deployment of revision 3",
            "glm-agent apply --undo": "undo the last change",
        ])
}
