// The procedure of `install`, `upgrade` and `config push`: check all nodes, show the steps, ask, and change the nodes.
// Running agents restart one after the other. If one does not come back, all of them get their old files again.

import Base
import ControlAPI
import EventLoop
import Node

struct FleetUpdate {
    private let invocation: Invocation
    private let nodes: [RemoteNode]
    private let changes: [NodeChange]
    private let limit: Duration

    private var console: Console { invocation.console }

    init(_ invocation: Invocation, _ changes: [NodeChange]) throws {
        self.invocation = invocation
        nodes = changes.map(\.node)
        // The nodes that can roll back try the change first.
        self.changes =
            changes.filter(\.canRollBack) + changes.filter { !$0.canRollBack && !$0.isEmpty }
        limit = try invocation.waitLimit(or: .seconds(120))
    }

    func run() throws -> ExitCode {
        let isDry = invocation.arguments.has(.onlyShow)
        guard !changes.isEmpty else {
            console.out("nothing to change on \(counted(nodes.count, "node"))")
            return isDry ? .success : try showStatus()
        }
        defer { removeStages() }
        try checkAndShow()
        if isDry { return .success }
        guard try invocation.confirms("this changes \(counted(changes.count, "node"))") else {
            return .failure
        }
        try record()
        // New agents start together, because they need each other for a majority.
        let isNew = { (change: NodeChange) in change.starts && !change.restarts }
        try changes.filter(isNew).map { try $0.start(expecting: .answers, within: limit) }.values(
            whatToDo:
                "The agent does not start there. Remove the cause, and run this command again.")
        try roll(changes.filter { !isNew($0) })
        return try showStatus()
    }

    /// Records the change as an event. A failure is only a warning, because a cluster without a majority needs repairs.
    private func record() throws {
        guard let node = nodes.first(where: \.isStarted) else { return }
        let names = changes.map(\.node.name).joined(separator: ", ").shortened(to: 400)
        let text = "`\(invocation.arguments.command.name)` for \(names)"
        let job = try node.start(["ask", "glm-agent", "record", text])
        if !job.succeeds() {
            console.warn(["the events will not show this change: \(try job.complaint())"])
        }
    }

    private func checkAndShow() throws {
        console.out("checking \(counted(changes.count, "node"))")
        let reports = try changes.map { try $0.startCheck() }.values(
            whatToDo: "Nothing was changed.")
        let steps = zip(changes, reports).map { change, report in
            let lines = report.split(separator: "\n")
            let warnings = lines.dropFirst().map(\.printable)
            return (change.node.name, change.steps(version: lines.first ?? "") + warnings)
        }
        console.show(byNode(steps))
    }

    private typealias Done = (change: NodeChange, health: RemoteNode.Health)

    private func roll(_ changes: [NodeChange]) throws {
        var done: [Done] = []
        for change in changes {
            let node = change.node
            // The agent must become as healthy as it is now.
            var health = try node.health()
            if health == .silent { health = .answers }
            let serving = try node.reportedGroups(onlyServing: true)
            if change.restarts { console.out("\(node.name): the agent restarts") }
            let job = try change.start(expecting: health, within: limit)
            guard job.succeeds() else { throw try failure(of: job, undoing: done) }
            let running = try node.reportedGroups()
            if let lost = serving.first(where: { !running.contains($0) }) {
                throw CommandFailure(
                    "\(lost) has ended during the change of \(node.name), so no further node is changed",
                    whatToDo:
                        "`glm-agent why GROUP` shows the cause. Run this command again to continue."
                )
            }
            console.out("\(node.name): done")
            done.append((change, health))
        }
    }

    /// Rolls back the earlier nodes, but only if the failed node has shown that the old files still work.
    private func failure(of job: ShellJob, undoing done: [Done]) throws -> CommandFailure {
        console.complain(try job.complaint())
        let advice = "Read `journalctl -u glm-agent` there. Then run this command again."
        guard job.wait() == .exited(code: 10) else {
            let what =
                job.wait() == .exited(code: 11)
                ? "has failed, and going back to its old files has failed too"
                : "has not reported a result"
            let kept = done.map { "; \($0.change.node.name) keeps the new files" }.joined()
            return CommandFailure("\(job.subject) \(what)\(kept)", whatToDo: advice)
        }
        console.out("\(job.subject): has its old files again")
        for (change, health) in done.reversed() {
            try [change.startUndo(expecting: health, within: limit)].values(
                whatToDo: "This node could not go back to its old files. " + advice)
            console.out("\(change.node.name): has its old files again")
        }
        return CommandFailure(
            "the agent of \(job.subject) did not come back, so the change was undone",
            whatToDo: advice)
    }

    private func removeStages() {
        do {
            try changes.map { try $0.node.start(["remove_stage", $0.stage]) }.values()
        } catch {
            console.warn(["temporary files stay in /usr/local/lib: \(error)"])
        }
    }

    /// Waits for a leader, but not for the engines. They may load for half an hour.
    private func showStatus() throws -> ExitCode {
        guard let node = nodes.first(where: \.isStarted) ?? changes.first(where: \.starts)?.node
        else {
            console.out("no agent runs; `glm-agent install` starts the agents")
            return .notReady
        }
        let job = try node.start(["show_status", "\(Int(limit.inSeconds))"])
        console.show("\n" + (try job.output()))
        guard job.succeeds() else { throw CommandFailure(try job.complaint(), exitCode: .notReady) }
        return .success
    }
}

/// The command that ``FleetUpdate`` runs on a node. The agent there knows the user who has logged in.
func recordChange(_ invocation: Invocation) throws -> ExitCode {
    var body = OrderBody()
    body.text = invocation.subject
    return try invocation.give("/v1/record", body)
}

/// Indented lines below the names of their nodes. Nodes with the same lines appear together.
func byNode(_ nodes: [(name: String, lines: [String])]) -> String {
    nodes.map(\.lines).uniqued.flatMap { lines in
        let names = nodes.filter { $0.lines == lines }.map(\.name).joined(separator: ", ")
        return ["\(names):"] + lines.map { "  " + $0 }
    }.text
}
