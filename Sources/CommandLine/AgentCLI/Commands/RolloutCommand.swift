// `glm-agent plan --diff FILE` shows every difference of a changed deployment. `glm-agent apply FILE` rolls it out and
// waits until all groups run it. `glm-agent scale` changes only the numbers of groups.

import AgentRuntime
import Base
import ControlAPI
import Doctor
import Engines
import EventLoop
import Node
import Planning
import Profiles
import YAML

func showDifference(_ path: String, _ invocation: Invocation) throws -> ExitCode {
    let body = OrderBody(deployment: try invocation.deployment(in: path), dryRun: true)
    let answer: DeploymentDifference = try invocation.control.post("/v1/diff", body)
    let status = try invocation.control.status()
    // Every node knows the differences. Only a leader knows the steps.
    let dryRun: PreviewAnswer? =
        status.leader == nil ? nil : try invocation.control.post("/v1/apply", body)
    return invocation.show(JSONValue(merging: answer, dryRun)) { screen in
        let preview = dryRun.map { PreviewView(preview: $0.preview, screen: screen).text }
        return (preview ?? "the steps are not known, because there is no leader\n") + "\n"
            + DifferenceView(answer: answer, screen: screen).text
    }
}

func scaleGroups(_ invocation: Invocation) throws -> ExitCode {
    var body = OrderBody()
    var named: Set<Substring> = []
    body.groups = NamedValues(
        try invocation.arguments.positionals.map { word in
            let parts = word.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2, let count = Int(parts[1]) else {
                throw invocation.misuse("\"\(word)\" is not of the form ROLE=N, such as prefill=3")
            }
            guard named.insert(parts[0]).inserted else {
                throw invocation.misuse("the role \(parts[0]) is named twice")
            }
            return (name: String(parts[0]), value: count)
        })
    return try invocation.order("/v1/scale", body) {
        RolloutGoal(undoneBefore: $1.undone?.revision)
    }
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
    // An old file can take back changes that its user does not know of.
    let question = OrderBody(deployment: deployment, dryRun: true)
    var warnings: [String] = []
    do {
        let difference: DeploymentDifference = try invocation.control.post("/v1/diff", question)
        invocation.prose?.show(DifferenceView(answer: difference).settings.text)
    } catch {
        // The order usually fails for the same reason, and tells it.
        warnings = ["the changed settings could not be shown: \(error)"]
    }
    let code = try invocation.order("/v1/apply", OrderBody(deployment: deployment)) {
        RolloutGoal(undoneBefore: $1.undone?.revision)
    }
    invocation.console.warn(warnings)
    return code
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
        let status = try control.status()
        try checkAddress(of: file.deployment, status)
        let cluster = status.cluster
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

    /// The old endpoint closes, so a new floating address must be usable. Only a node can ask its network.
    /// During a change, an old router may still hold the address.
    private func checkAddress(of new: Deployment, _ status: ClusterStatus) throws {
        guard let host = new.endpoint?.address?.host, !control.isURL, status.rollout == nil,
            try control.deployment().endpoint?.address?.host != host,
            let own = status.members.first(where: { $0.node == status.node })?.address
        else { return }
        let loop = try Loop()
        defer { loop.close() }
        // The agent may run in another network namespace. This command cannot bind its address then.
        let probe = try? StreamListener(loop, on: Endpoint(host: own, port: 0)) { $0.close() }
        guard let probe else { return }
        probe.close()
        let survey: AddressSurvey = try loop.result {
            AddressSurvey.take(of: host, loop, completion: $0)
        }
        if let error = survey.error {
            return console.warn(["cannot ask who has the endpoint \(host): \(error)"])
        }
        let fault =
            survey.interface == nil
            ? "no interface of this node is in the network of"
            : survey.answers.first.map { "the host \($0) has" }
        guard let fault else { return }
        throw CommandFailure(
            "\(fault) the endpoint \(host); nothing is changed",
            whatToDo: "Set `endpoint` to a free address in a network that all nodes are in.",
            request: .refused)
    }
}

extension CommandSpec {
    static let apply = CommandSpec(
        name: "apply", run: applyDeployment, summary: "change the deployment, group by group",
        discussion: """
            FILE is a whole agent.yaml, or only the settings of the deployment, as `glm-agent deployment` prints
            them. The change becomes the next revision. With --revision, the cluster returns to the deployment of
            that revision. With --undo, it returns to the deployment before the last change. If a change is not
            finished, this is the deployment of the groups that are not replaced yet. If the cluster has undone the
            last change by itself, --undo changes nothing.

            The changed groups are replaced as by `glm-agent restart`, one after the other. A group whose environment
            and command stay the same continues to run. If the first new group fails, the cluster undoes the change,
            and the command ends with the cause and exit code 1. Ctrl-C ends the waiting, not the change.
            """,
        options: OptionSpec.replacing + [.revision, .undo],

        positionals: [
            PositionalSpec("FILE", optional: true, completion: .file, "a file with the deployment")
        ],
        examples: [
            "glm-agent apply new.yaml": "change to the deployment in new.yaml",
            "glm-agent apply --revision 3": "return to the deployment of revision 3",
            "glm-agent apply --undo": "undo the last change",
        ])

    static let scale = CommandSpec(
        name: "scale", run: scaleGroups, summary: "change the number of groups of a role",
        discussion: """
            This command applies the deployment in force with other numbers under `groups`. Only the difference
            starts or ends. A group that ends finishes its requests first. While a fallback runs, the command is
            refused.
            """,
        options: OptionSpec.replacing,
        positionals: [
            PositionalSpec(
                "ROLE=N", repeats: true,
                "prefill, decode, mixed or router, and the number of groups")
        ],
        examples: [
            "glm-agent scale prefill=3 decode=1": "run three prefill groups and one decode group"
        ])
}
