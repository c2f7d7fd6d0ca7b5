// The procedure of `apply` and `upgrade` for the files: check all nodes, show the steps, and change the nodes.
// Running agents restart one after the other. If one does not come back, all of them get their old files again.

import ClusterState
import Base
import ControlAPI
import EventLoop
import Node

struct FleetUpdate {
    private let invocation: Invocation
    private let nodes: [RemoteNode]
    let changes: [NodeChange]
    private let limit: Duration

    private var console: Console { invocation.console }

    /// `limit` is the time that each agent has to come back.
    init(_ invocation: Invocation, _ changes: [NodeChange], limit: Duration) {
        self.invocation = invocation
        nodes = changes.map(\.node)
        // The nodes that can roll back try the change first.
        self.changes =
            changes.filter(\.canRollBack) + changes.filter { !$0.canRollBack && !$0.isEmpty }
        self.limit = limit
    }

    func perform() throws {
        guard !changes.isEmpty else { return }
        try record()
        // New agents start together, because they need each other for a majority.
        let isNew = { (change: NodeChange) in change.starts && !change.restarts }
        try changes.filter(isNew).map { try $0.start(expecting: .answers, within: limit) }.values(
            whatToDo:
                "The agent does not start there. Remove the cause, and run this command again.")
        try roll(changes.filter { !isNew($0) })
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

    /// Call ``removeStages()`` afterwards.
    func checkAndShow() throws {
        guard !changes.isEmpty else { return }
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

    func removeStages() {
        do {
            try changes.map { try $0.node.start(["remove_stage", $0.stage]) }.values()
        } catch {
            console.warn(["temporary files stay in /usr/local/lib: \(error)"])
        }
    }

}

extension OptionSpec {
    static let renew = OptionSpec("renew", "renew the lease of the maintenance")
}

/// The command that node.sh runs on a node. The agent there knows the user who has logged in.
func recordChange(_ invocation: Invocation) throws -> ExitCode {
    if invocation.arguments.has(.renew) {
        return try invocation.give("/v1/maintain", OrderBody(.renew))
    }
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
