// `glm-agent maintain`: shows the plan, asks, and runs a command on one emptied node after the other.

import Ascend
import Base
import ClusterState
import Node
import YAML

func maintainNodes(_ invocation: Invocation) throws -> ExitCode {
    let (words, console) = (invocation.arguments.positionals, invocation.console)
    let command = words.count == 1 ? words[0] : shellLine(words)
    let limit = try invocation.waitLimit()
    let (status, state) = (try invocation.control.status(), try invocation.control.state())
    let members = try selectedMembers(invocation, status)
    let record = MaintenanceRecord(
        checksum: String(sha256(command).prefix(8)), nodes: members.map { NodeID($0.node) },
        in: state, startsOver: invocation.arguments.has(.startOver))
    let entries = members.filter {
        !record.done.contains(NodeID($0.node)) || $0.node == record.node?.name
    }.map { (name: $0.node, destination: $0.address, address: String?.some($0.address)) }
    var run = MaintenanceRun(
        invocation: invocation,
        hosts: try RemoteNode.connect(invocation, to: entries, rebooting: record.node?.name),
        command: command, limit: limit, record: record)

    let planner = run.planner(status)
    let plan = planner.plan(from: record, in: state)
    if !record.done.isEmpty {
        console.out(
            "this continues an earlier run, which has finished "
                + "\(record.done.map(\.name).joined(separator: ", ")); --start-over repeats them")
    }
    console.show(plan.text(planner, status, console.screen))
    if invocation.arguments.has(.preview) { return .success }
    if plan.preview.interrupts {
        let warning = "with these nodes, the maintenance interrupts the service"
        guard try invocation.confirms(warning) else { return .failure }
    }
    run.mayInterrupt = plan.preview.interrupts
    do {
        try run.run()
    } catch {
        let failure = CommandFailure(wrapping: error)
        let lines = failure.description.split(separator: "\n")
        throw CommandFailure(
            lines.joined(separator: "\n"), whatToDo: run.record.advice, exitCode: failure.exitCode)
    }
    console.out("done: the command has run on \(counted(run.record.done.count, "node"))")
    return .success
}

private func selectedMembers(_ invocation: Invocation, _ status: ClusterStatus) throws
    -> [ClusterStatus.Member]
{
    let known = status.members.map(\.node)
    let names = invocation.arguments[.someNodes]?.split(separator: ",").map(String.init) ?? known
    if let name = names.first(where: { !known.contains($0) }) {
        throw invocation.misuse(unknown("node", name, known: known))
    }
    // The rest of a record has less than 300 bytes.
    guard names.joined(separator: " ").utf8.count + 300 <= MaintenanceRecord.limitBytes else {
        throw invocation.misuse("these are too many nodes for one run; select some with --nodes")
    }
    return status.members.filter { names.contains($0.node) }
}

extension MaintenanceStep {
    var text: String {
        let groups = [("stop", stop), ("start", start)].filter { !$1.isEmpty }.map {
            "\($0) \($1.map(\.name).joined(separator: ", "))"
        }
        return (groups + (node.map { ["drain \($0) and run the command there"] } ?? []))
            .joined(separator: "; ")
    }
}

extension MaintenancePlan {
    fileprivate func text(_ planner: MaintenancePlanner, _ status: ClusterStatus, _ screen: Screen)
        -> String
    {
        var notes: [String] = []
        if preview.loadsWithoutAnswer > 0, steps.contains(where: { !$0.stop.isEmpty }) {
            notes.append("The time of the command on the nodes of a stopped role comes on top.")
            notes.append(
                "If this command ends early, that role stays stopped until you run it again. So run it in tmux."
            )
        }
        if addressMoves > 0 {
            notes.append(
                "The floating address moves \(counted(addressMoves, "time")). A move cuts the requests in flight."
            )
        }
        if status.routers.count == 1, status.endpoint == nil,
            status.routers[0].node.map({ planner.nodes.contains(NodeID($0)) }) == true
        {
            notes.append("The only router leaves its node. Clients that use its address lose it.")
        }
        if status.quorum.voters <= 2 {
            notes.append("While a voter is down, the cluster has no leader and repairs nothing.")
        }
        if let own = planner.own, planner.nodes.contains(own) {
            notes.append(
                "This command runs on \(own). If that node reboots, run the command again, on any node."
            )
        }
        return (["the orders:"] + steps.map { "  " + $0.text } + ["what the cluster does:"]).text
            + PreviewView(preview: preview, screen: screen).text + notes.text
    }
}

extension MaintenanceRecord {
    fileprivate var advice: String {
        let undo =
            (release.isEmpty ? [] : node.map { ["glm-agent uncordon \($0)"] } ?? [])
            + stopped.map { "glm-agent start \($0)" }
        return
            "No further node is changed. Remove the cause, and run the same command again to continue."
            + (undo.isEmpty ? "" : "\n  To give up instead: \(undo.joined(separator: "; "))")
    }
}

extension OptionSpec {
    fileprivate static let someNodes = OptionSpec(
        "nodes", value: "A,B,…", "only these nodes, as status names them")
    fileprivate static let startOver = OptionSpec(
        "start-over", "repeat the nodes that an unfinished run has done")
}

extension CommandSpec {
    static let maintain = CommandSpec(
        name: "maintain", run: maintainNodes,
        summary: "empty one node after the other, and run a command there",
        discussion: """
            The command runs as root over ssh, with the name of the node in $GLM_AGENT_NODE. It may reboot the
            node. When the agent is back and the doctor finds no new error, the next node follows. The order of the
            nodes needs as few loads as possible. If the service must be interrupted, you are asked first.

            The first failure stops the maintenance. The same command continues it, on any node, also after the
            terminal was lost. --timeout limits each single wait.
            """,
        options: [.socket, .someNodes, .ssh, .preview, .yes, .startOver, .waitLimit],
        positionals: [
            PositionalSpec(
                "COMMAND", repeats: true,
                "after --: a program with its arguments, or one line for bash")
        ],
        examples: [
            "glm-agent maintain --dry-run -- reboot": "show the order and the loads",
            "glm-agent maintain -- 'dnf -y upgrade && reboot'": "patch all nodes",
        ])
}
