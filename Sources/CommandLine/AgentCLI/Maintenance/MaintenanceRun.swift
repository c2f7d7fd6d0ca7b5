// Carries out the steps of `glm-agent maintain`. Before each step it waits until the cluster is calm, and asks the planner
// again. So a second run, or a fault in the middle, needs no code of its own.

import Base
import ClusterState
import ControlAPI
import Doctor
import EventLoop
import Glibc
import Membership
import Node
import Supervision

struct MaintenanceRun {
    let invocation: Invocation
    let hosts: [RemoteNode]
    /// A line for the shell.
    let command: String
    let limit: Duration
    var record: MaintenanceRecord
    var mayInterrupt = false
    /// The event of the last record that this run has written.
    private(set) var saved: UInt64?

    private var control: ControlClient { invocation.control }
    private var console: Console { invocation.console }

    /// How long an agent, a driver or an election may take after a boot.
    private static let patience = Duration.seconds(120)

    func planner(_ status: ClusterStatus) -> MaintenancePlanner {
        let nodes = hosts.map { NodeID($0.name) }
        return MaintenancePlanner(
            nodes: nodes,
            absent: status.members.filter { $0.state != .alive }.map { NodeID($0.node) }
                .filter { !nodes.contains($0) },
            holder: status.routers.first { $0.holdsAddress == true }?.node.map { NodeID($0) },
            own: control.isURL ? nil : NodeID(status.node))
    }

    mutating func run() throws {
        try save()
        while true {
            // A drained node may be rebooting. Its turn does its own waiting.
            if record.node == nil { try waitForCalm() }
            let (planner, state) = (planner(try control.status()), try control.state())
            guard let step = planner.next(record, in: state) else { break }
            guard mayInterrupt || !planner.outcome(of: step, in: state).preview.interrupts else {
                throw CommandFailure(
                    "the cluster has changed, and this step would interrupt the service: \(step.text)"
                )
            }
            try perform(step, in: state)
        }
        record.isFinished = true
        try save()
    }

    private mutating func perform(_ step: MaintenanceStep, in state: ReplicatedState) throws {
        console.out(step.text)
        let isNew = record.node == nil
        if let node = step.node, isNew { try checkQuorum(without: node.name) }
        record.begin(step, in: state)
        try save()
        try step.orders.forEach(give)
        if let node = step.node, let host = hosts.first(where: { $0.name == node.name }) {
            if !record.done.contains(node) { try work(on: host) }
            try record.release.forEach(give)
            console.out("\(node): done")
        }
        record.finish(step)
        try save()
    }

    private mutating func work(on host: RemoteNode) throws {
        let job = RemoteCommand(host: host, name: "\(record.id)-\(host.name)", line: command)
        var found = RemoteCommand.State.unreachable
        try follow(settling: .zero, stall: Self.patience) {
            found = try job.state()
            return [.unreachable, .goingDown].contains(found)
                ? [Pending(subject: host.name, state: "is not up")] : []
        }
        if found.mustRun {
            try waitForCalm(emptying: NodeID(host.name))
            record.formerErrors =
                try record.formerErrors ?? errors(on: host.name).map(\.key).uniqued
            try save()
            try handOver(from: host.name)
            try checkQuorum(without: host.name)
            try wait(for: job, begunAs: job.start())
        } else {
            try wait(for: job, begunAs: nil)
        }
        console.show(try job.output())
        try waitForDoctor(on: host.name)
        record.done.append(NodeID(host.name))
        try save()
    }

    // MARK: - Orders

    /// Stops this run if another one has written a record, because two runs could take two nodes down.
    private mutating func save() throws {
        let last = try control.state().lastMaintenance
        guard saved == nil || last == nil || last?.event.sequence == saved else {
            throw CommandFailure("another `glm-agent maintain` has taken over")
        }
        guard saved == nil || last?.record != record else { return }
        var body = OrderBody()
        body.text = record.text
        try post("/v1/record", body)
        saved = try control.state().lastMaintenance?.event.sequence
    }

    private func give(_ order: Order) throws {
        var (path, body) = ("", OrderBody())
        switch order {
        case .stop(let group, _): (path, body.group) = ("stop", group?.name)
        case .start(let group): (path, body.group) = ("start", group?.name)
        case .cordon(let node, let kind, _): (path, body.node) = (kind.rawValue, node.name)
        case .uncordon(let node): (path, body.node) = ("uncordon", node.name)
        default: fatalError("a maintenance does not order \(order)")
        }
        body.interrupt = mayInterrupt
        try post("/v1/" + path, body)
    }

    private func post(_ path: String, _ body: some Encodable) throws {
        let _: OrderAnswer = try patiently { try control.post(path, body) }
    }

    private func checkQuorum(without node: String) throws {
        let status = try control.status()
        guard status.losesQuorum(without: node), status.quorum.voters > 2 else { return }
        throw CommandFailure(
            "without \(node) the cluster would have no majority, because these voters are missing: "
                + status.quorum.missing.joined(separator: ", "), whatToDo: "Start their agents.")
    }

    private func handOver(from node: String) throws {
        let status = try control.status()
        let others = status.members.filter {
            $0.node != node && $0.role == .voter && $0.state == .alive
        }.map(\.node)
        guard status.leader == node,
            let next = others.first(where: { record.done.contains(NodeID($0)) }) ?? others.last
        else { return }
        console.out("\(node): \(next) takes over as the leader")
        try post(
            "/v1/members",
            MembersBody(order: .lead, node: next, address: nil, superPod: nil, force: nil))
        try wait { $0.leader == node ? [Pending(subject: node, state: "still leads")] : [] }
    }

    // MARK: - Waiting

    private func follow(settling: Duration, stall: Duration, _ pending: () throws -> [Pending])
        throws
    {
        let ending = try invocation.follow(within: limit, settling: settling, stallTimeout: stall) {
            do {
                return GoalState(pending: try pending())
            } catch let error as CommandFailure where error.mayPass {
                let obstacle = Pending.Obstacle.passing(error.description)
                return GoalState(pending: [
                    Pending(subject: "the agent", state: "does not answer", obstacle: obstacle)
                ])
            }
        }
        switch ending {
        case .reached: break
        case .impossible(let text), .late(let text):
            throw CommandFailure(text, exitCode: ending.exitCode)
        }
    }

    private func wait(settling: Duration = .zero, _ pending: (ClusterStatus) throws -> [Pending])
        throws
    {
        try follow(settling: settling, stall: Self.patience) {
            let status = try control.status()
            return try status.missingLeader.map { [$0] } ?? pending(status)
        }
    }

    /// Waits until every group serves that has nodes, no generation is on its way out, and no process is left on the node.
    private func waitForCalm(emptying node: NodeID? = nil) throws {
        try wait(settling: .seconds(1)) { status in
            let unplaced = status.allGroups.filter(\.availability.unplaced).map(\.name)
            // A router does not serve while a role is stopped.
            let excused = unplaced + (status.lacksRole ? status.routers.map(\.name) : [])
            let groups = ServingGoal(skipsStopped: true).progress(at: status).pending
                .filter { !excused.contains($0.subject) }
            guard groups.isEmpty else { return groups }
            let state = try control.state()
            let leaving =
                state.instances.filter {
                    $0.isRetired || $0.isPending || state.change(of: $0) != nil
                }
            guard leaving.isEmpty, let node else {
                return leaving.map {
                    let state =
                        $0.isPending ? "is being tested" : "hands over its requests"
                    return Pending(
                        subject: "\($0.name) generation \($0.generation.value)", state: state)
                }
            }
            return status.remains(on: node.name, state)
        }
    }

    /// A reboot may begin some seconds after the command has ended, so the result must last for a while.
    private func wait(for job: RemoteCommand, begunAs started: ShellJob?) throws {
        let node = job.host.name
        func pending(_ state: String, _ obstacle: Pending.Obstacle? = nil) -> [Pending] {
            [Pending(subject: node, state: state, obstacle: obstacle)]
        }
        try follow(settling: .seconds(4), stall: Self.patience) {
            _ = job.host.loop.run(within: .seconds(1)) { false }
            guard started?.hasEnded != false else { return pending("runs the command") }
            switch try job.state() {
            case .running: return pending("runs the command")
            case .unreachable: return pending("does not answer over ssh; it may be rebooting")
            case .goingDown: return pending("shuts down")
            case .rebooted, .exited(0): return []
            case .exited(let code):
                throw CommandFailure(
                    "\(node): the command has failed with exit code \(code)\n\(try job.output())")
            case .new:
                throw CommandFailure(try started?.complaint() ?? "\(node): the command has not run")
            case .killed:
                // A soft reboot keeps the kernel and its boot ID, but it ends the agent too.
                let hasRestarted = try control.state().ledger.contains { event in
                    guard case .lost(let nodes) = event.content else { return false }
                    return event.sequence > saved ?? 0 && nodes.contains(NodeID(node))
                }
                let why = "\(node): the command was killed, and the node has not rebooted\n"
                return hasRestarted
                    ? [] : pending("has no result", .passing(why + (try job.output())))
            }
        }
    }

    private func waitForDoctor(on node: String) throws {
        var old: [String] = []
        try wait { status in
            guard status.members.contains(where: { $0.node == node && $0.state == .alive }) else {
                let why = "the agent of \(node) is not back. Read `journalctl -u glm-agent` there."
                return [Pending(subject: node, state: "has no agent yet", obstacle: .passing(why))]
            }
            let all = try errors(on: node)
            // Versions differ until the last node is done.
            let tolerated = (record.formerErrors ?? []).filter { $0 != "\(Check.answers)" }
            let new = all.filter { !(tolerated + ["\(Check.versions)"]).contains($0.key) }
            old = all.map(\.text)
            guard let first = new.first else { return [] }
            let why = (["\(node) does not pass the doctor:"] + new.map(\.text)).joined(
                separator: "\n    ")
            return [
                Pending(
                    subject: node, state: "does not pass the doctor: \(first.text)",
                    obstacle: .passing(why))
            ]
        }

        console.warn(old.map { "\(node): \($0)" })
    }

    /// The doctor's errors that concern a node or the whole cluster, each with the name of its check.
    private func errors(on node: String) throws -> [(key: String, text: String)] {
        let report: DoctorReport = try control.last("/v1/doctor") { _ in }
        let found = report.findings.filter {
            $0.severity == .error && ($0.node == nil || $0.node?.name == node)
        }.map { ("\($0.check)", "\($0.evidence); \($0.remedy)".printable) }
        let isExamined = !report.unexamined.contains(NodeID(node))
        return found + (isExamined ? [] : [("unexamined", "its dies cannot be examined")])
    }
}

extension ClusterStatus {
    func losesQuorum(without node: String) -> Bool {
        let present = members.count { $0.role == .voter && $0.state == .alive && $0.node != node }
        return present < quorum.need
    }

    fileprivate var lacksRole: Bool {
        groups.contains { group in
            groups.allSatisfy { $0.role != group.role || $0.state == .stopped }
        }
    }

    /// What may still run on a drained node. A stopped router stays in the plan if it has no other node.
    fileprivate func remains(on node: String, _ state: ReplicatedState) -> [Pending] {
        guard members.first(where: { $0.node == node })?.cordon != .drained else { return [] }
        let held = state.ranks(of: NodeID(node)).map(\.group)
        guard held.isEmpty || held.contains(where: state.isWanted) else {
            return held.flatMap { StoppedGoal(group: $0.name).progress(at: self).pending }
        }
        let why = "\(node) does not become empty. `glm-agent status` shows what runs there."
        return [Pending(subject: node, state: "is draining", obstacle: .passing(why))]
    }
}

extension ControlClient {
    /// The replicated state, confirmed by a majority.
    func state() throws -> ReplicatedState {
        let answer: StateAnswer = try patiently { try confirmed("/v1/state") }
        return try reading(answer.state)
    }
}
