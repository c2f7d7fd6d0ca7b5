// The procedure of `apply` and `upgrade` for the files: check all nodes, show the steps, and change the nodes.
// Running agents restart one after the other. If one does not come back, all of them get their old files again.

import ClusterState
import Base
import EventLoop
import Node
public import Shell

public final class FleetUpdate {
    /// The name of the change in the events.
    private let purpose: String
    private let lock: FleetLock
    private let console: Console
    private let nodes: [RemoteNode]
    private let targets: [(host: RemoteNode, change: NodeChange)]
    /// The time that each agent has to come back.
    private let limit: Duration
    /// The nodes that have changed, each with the call that takes it back.
    private var rollbackCalls: [(host: RemoteNode, call: [String])] = []

    /// What `glm-agent version` will print on the nodes that change. `tryAndShow` finds it out.
    public private(set) var newVersions: [Substring] = []

    /// Whether an agent has failed with the new files, and all nodes have their old ones again.
    public private(set) var hasRolledBack = false

    private var stage: String { lock.stage }

    public init(
        _ changes: [NodeChange], on nodes: [RemoteNode], for purpose: String, limit: Duration, _ lock: FleetLock,
        _ console: Console
    ) {
        (self.purpose, self.limit, self.lock, self.console) = (purpose, limit, lock, console)
        self.nodes = nodes
        targets = changes.compactMap { change in
            nodes.first { $0.name == change.node.name }.map { ($0, change) }
        }
    }

    /// Tries the program and the file on each node, and shows what will change there. `endpoint` must be a free
    /// address.
    public func tryAndShow(checksFile: Bool = true, endpoint: String? = nil) throws {
        guard !targets.isEmpty else { return }
        console.out("checking \(counted(targets.count, "node"))")
        let trial = stage + "-trial"
        let reports = try targets.map { host, change in
            var script = change.trialScript(in: trial, checksFile: checksFile)
            if let endpoint, host.name == targets[0].host.name {
                script +=
                    (shellLine([
                        change.program(in: trial), "check-endpoint", endpoint, host.address,
                    ]) + "\n").utf8
            }
            return try host.start(script: script)
        }.values(whatToDo: "Nothing was changed.")
        newVersions = reports.compactMap { $0.split(separator: "\n").first }
        let steps = zip(targets, reports).map { target, report in
            let lines = report.split(separator: "\n")
            return (
                target.host.name, target.change.steps(version: lines.first ?? "") + lines.dropFirst().map(\.printable)
            )
        }
        console.show(byNode(steps))
        if !checksFile {
            console.out("the file has keys or settings of your own, so the nodes check it only after your yes")
        }
    }

    /// - Returns: false if the step is not about files.
    @discardableResult public func perform(_ step: FleetPlan.Step) throws -> Bool {
        switch step {
        case .stageFiles: try stageFiles()
        case .startAgents(let names):
            try targets.filter { names.contains($0.host.name) }.map {
                try install($1, on: $0, expecting: .answers)
            }
            .values(whatToDo: "The agent does not start there. Remove the cause, and run this command again.")
        case .changeFiles(let name):
            for (host, change) in targets where host.name == name { try replace(change, on: host) }
        case .refreshFiles(let names):
            try targets.filter { names.contains($0.host.name) }.map { host, change in
                try host.start(
                    script: change.stageScript(in: stage) + (shellLine(["refresh", stage] + change.paths) + "\n").utf8)
            }.values(whatToDo: "Only the copy of the file is missing there. Run this command again.")
        default: return false
        }
        return true
    }

    private func stageFiles() throws {
        let staged = targets.filter { !$0.change.isRefresh }
        let reports = try staged.map {
            try $0.start(script: $1.stageScript(in: stage) + $1.checkScript(in: stage))
        }
        .values(whatToDo: "Nothing was changed.")
        // The first line is the version.
        let warnings = zip(staged, reports).map { target, report in
            (name: target.host.name, lines: report.split(separator: "\n").dropFirst().map(\.printable))
        }
        console.show(byNode(warnings.filter { !$0.lines.isEmpty }))
        try record()
    }

    /// Records the change as an event. A failure is only a warning, because a cluster without a majority needs repairs.
    private func record() throws {
        guard let node = nodes.first(where: \.survey.isStarted) else { return }
        let names = targets.map(\.host.name).joined(separator: ", ").shortened(to: 400)
        let text = "`\(purpose)` for \(names)"
        let job = try node.start(["ask", "glm-agent", "record", text])
        if !job.succeeds() {
            console.warn(["the events will not show this change: \(try job.complaint())"])
        }
    }

    private func install(
        _ change: NodeChange, on host: RemoteNode, expecting health: RemoteNode.Health
    ) throws -> ShellJob {
        try host.start(
            ["keep_old", stage] + change.paths,
            change.installation(of: "new", in: stage, expecting: health, within: limit),
            change.enables ? ["systemctl", "enable", "--quiet", "glm-agent"] : [])
    }

    private func replace(_ change: NodeChange, on host: RemoteNode) throws {
        // The agent must become as healthy as it is now.
        var health = try host.health()
        if health == .silent { health = .answers }
        let before = try host.status()
        // During a rollout, a failed successor ends the readiness. That says nothing about the agent.
        if health == .ready, before?.rollout != nil { health = .confirmed }
        if change.restarts { console.out("\(host.name): the agent restarts") }
        let job = try install(change, on: host, expecting: health)
        guard job.succeeds() else { throw try failure(of: job) }
        if let lost = try before?.loss(until: host.status()) {
            throw CommandFailure(
                "\(lost) has ended during the change of \(host.name), so no further node is changed",
                whatToDo: "`glm-agent why` shows the cause. Run this command again when the cluster serves.")
        }
        console.out("\(host.name): done")
        rollbackCalls.append((host, change.installation(of: "old", in: stage, expecting: health, within: limit)))
    }

    /// Rolls back the earlier nodes, but only if the failed node has shown that the old files still work.
    private func failure(of job: ShellJob) throws -> CommandFailure {
        try lock.check()
        console.complain(try job.complaint())
        let advice = """
            Read `journalctl -u glm-agent` there. A group that fails meanwhile can cause this too: \
            `glm-agent why` shows that. Then run this command again.
            """
        guard job.wait() == .exited(code: 10) else {
            let what =
                job.wait() == .exited(code: 11)
                ? "has failed, and going back to its old files has failed too"
                : "has not reported a result"
            let kept = rollbackCalls.map { "; \($0.host.name) keeps the new files" }.joined()
            return CommandFailure("\(job.subject) \(what)\(kept)", whatToDo: advice)
        }
        console.out("\(job.subject): has its old files again")
        if !rollbackCalls.isEmpty, targets.contains(where: \.change.replacesKey) {
            return CommandFailure(
                """
                \(job.subject) was not healthy in time. \
                The nodes before it keep the new files, because these have the new API key
                """,
                whatToDo: advice)
        }
        for (host, call) in rollbackCalls.reversed() {
            try [host.start(call)].values(whatToDo: "This node could not go back to its old files. " + advice)
            console.out("\(host.name): has its old files again")
        }
        hasRolledBack = true
        return CommandFailure(
            "\(job.subject) was not healthy in time, so the change was rolled back", whatToDo: advice)
    }

    public func removeStages() {
        do {
            try targets.map { try $0.host.start(["remove_stage", stage]) }.values()
        } catch {
            console.warn(["temporary files stay in /usr/local/lib: \(error)"])
        }
    }

}

/// Indented lines below the names of their nodes. Nodes with the same lines appear together.
public func byNode(_ nodes: [(name: String, lines: [String])]) -> String {
    nodes.map(\.lines).uniqued.flatMap { lines in
        let names = nodes.filter { $0.lines == lines }.map(\.name).joined(separator: ", ")
        return ["\(names):"] + lines.map { "  " + $0 }
    }.text
}
