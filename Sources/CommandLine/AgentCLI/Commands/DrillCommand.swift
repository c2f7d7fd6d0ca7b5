// `glm-agent drill`: kills or freezes a process on purpose and measures how long the cluster takes to detect and repair
// the failure.

import Base
import ClusterState
import ControlAPI
import Glibc
import Node
import Shell
import YAML

extension CommandSpec {
    static let drill = CommandSpec(
        name: "drill", run: runDrill,
        summary: "kill or freeze an engine or agent, and measure the repair",
        discussion: """
            WHAT is one of
              all            every kind of drill once, the cheapest first; writes one report
              kill-shard     SIGKILL to the main process of an engine; TARGET is GROUP/RANK
              freeze-shard   SIGSTOP to all processes of an engine, as if the driver hangs
              thaw-shard     ends a freeze; a drill does this itself if nobody notices it
              kill-agent     SIGKILL to the agent of a node; TARGET is NODE
              freeze-agent   stops the agent of a node for some seconds (--for)

            The group of a killed or frozen engine restarts, and requests that this engine is answering fail.
            Therefore the command asks for confirmation, unless --yes is given. Only processes that an agent
            of this cluster has started can be a target. They may run on any node.

            The report shows how long each part of the restart took: from the failure until its detection,
            until all ranks had ended, until the next launch, and until the group served. The drill of an
            agent passes if no engine restarts. The exit code is 1 if the drill does not pass.

            `all` lists its drills with their cost, and asks once. It stops at the first drill that does not
            pass. Its report also has versions, the doctor's findings, events and logs, with addresses and
            secrets replaced. It has no prompts and no answers, unless --raw-logs is given.
            """,
        options: [.socket, .config, .json, .yes, .preview, .freezeTime, .drillLimit, .drillReport, .rawLogs],
        positionals: [
            PositionalSpec(
                "WHAT", optional: true,
                completion: .words(["all"] + DrillKind.allCases.map(\.rawValue)),
                "what to do (default: print this help)"),
            PositionalSpec("TARGET", optional: true, completion: .shardOrNode, "GROUP/RANK, or NODE"),
        ],
        examples: [
            "glm-agent drill all": "try a new cluster before it gets users",
            "glm-agent drill kill-shard decode-0/1": "kill one rank; its group must restart",
            "glm-agent drill freeze-shard prefill-0/0 --yes --json": "for a script",
            "glm-agent drill kill-agent node-2": "kill an agent; no engine may restart",
        ])
}

func runDrill(_ invocation: Invocation) throws -> ExitCode {
    if invocation.subject == "all" {
        guard invocation.arguments.positional(1) == nil else {
            throw invocation.misuse("all chooses its targets itself")
        }
        return try runAllDrills(invocation)
    }
    guard ![OptionSpec.drillReport, .preview, .rawLogs].contains(where: invocation.arguments.has) else {
        throw invocation.misuse("only `drill all` has --output, --raw-logs and --dry-run")
    }
    guard let what = DrillKind(rawValue: invocation.subject) else {
        invocation.console.show(ArgumentParser.glmAgent.help(of: .drill))
        return .success
    }
    guard let target = invocation.arguments.positional(1) else {
        let form = what.isOfShard ? "GROUP/RANK, as prefill-0/1" : "NODE"
        throw invocation.misuse("\(what.rawValue) needs a target: \(form)")
    }
    let order = try DrillOrder(what, target, invocation)
    let status: ClusterStatus = try invocation.control.status()
    if let unknown = order.unknownTarget(in: status) {
        throw invocation.misuse(unknown)
    }
    guard what != .thawShard else {
        return invocation.show(try invocation.control.inject(order)) { _ in "\(target) goes on\n" }
    }
    if order.isOfShard, status.pause != nil {
        invocation.console.complain("the repairs are paused, so the drill waits for: glm-agent resume")
    }
    if !invocation.arguments.has(.yes) {
        let interrupts = try order.isOfShard && invocation.control.failureInterrupts(order.group)
        let outage = interrupts ? ". No request is answered until it serves again" : ""
        guard try invocation.confirms(order.warning + outage) else { return .failure }
    }
    let (report, text) = try perform(order, invocation)
    invocation.show(report) { _ in text }
    return report.passed ? .success : .failure
}

/// A requested drill.
struct DrillOrder {
    let what: DrillKind
    let target: String
    let seconds: Int
    let limit: Duration

    var isOfShard: Bool { what.isOfShard }
    var title: String { "\(what.rawValue) \(target)" }

    /// The group of a shard: `decode-0` for `decode-0/1`.
    var group: String { String(target.prefix { $0 != "/" && $0 != "." }) }

    /// An error message if the cluster has no such group or node; nil if it does. This is checked before the question
    /// for confirmation.
    func unknownTarget(in status: ClusterStatus) -> String? {
        let known = isOfShard ? status.allGroups.map(\.name) : status.members.map(\.node)
        let name = isOfShard ? group : target
        return known.contains(name) ? nil : unknown(isOfShard ? "group" : "node", name, known: known)
    }

    /// What a person should know before the drill.
    var warning: String {
        switch what {
        case .killShard:
            "\(target) will be killed: its group restarts, and the requests that it is answering fail"
        case .freezeShard:
            "\(target) will be frozen: its group restarts when the cluster notices it, and the "
                + "requests that it is answering fail"
        case .thawShard: "\(target) will continue"
        case .killAgent: "the agent of \(target) will be killed; its engines should continue"
        case .freezeAgent:
            "the agent of \(target) will be frozen for \(seconds) s; its engines should continue"
        }
    }
}

extension DrillOrder {
    /// A drill with the times of the command line.
    init(_ what: DrillKind, _ target: String, _ invocation: Invocation) throws {
        self.init(
            what: what, target: target,
            seconds: try invocation.number(.freezeTime, in: 1...60) ?? 10,
            limit: try what.isOfShard ? invocation.waitLimit() : invocation.waitLimit(or: .seconds(120)))
    }
}

extension ControlClient {
    /// Whether no request is answered while the group is down. For clients, a failure is like a restart at once.
    func failureInterrupts(_ group: String) throws -> Bool {
        let body = OrderBody(group: group, dryRun: true, atOnce: true)
        return (try post("/v1/restart", body) as PreviewAnswer).preview.interrupts
    }

    fileprivate func inject(_ order: DrillOrder) throws -> DrillAnswer {
        let body = DrillBody(what: order.what, target: order.target, seconds: UInt64(order.seconds))
        return try post("/v1/drill", body)
    }
}

/// Causes the fault, and waits for the result.
func perform(_ order: DrillOrder, _ invocation: Invocation) throws -> (report: DrillReport, text: String) {
    let before = try invocation.control.status()
    let lastEvent = try invocation.control.events().last?.sequence ?? 0
    let injection = try invocation.control.inject(order)
    var watch = DrillWatch(order: order, before: before, lastEvent: lastEvent, injection: injection)
    invocation.prose?.show(watch.opening)
    let report = try follow(&watch, invocation)
    return (report, watch.text(of: report))
}

/// Polls the cluster until the drill has a result. The agent that is asked may itself be the target.
private func follow(_ watch: inout DrillWatch, _ invocation: Invocation) throws -> DrillReport {
    let order = watch.order
    _ = try invocation.follow(within: order.limit) {
        do {
            let status = try invocation.control.status()
            let history: RestartsAnswer = try invocation.control.get("/v1/restarts")
            watch.sees(status, history.restarts, events: try invocation.control.events())
        } catch {
            watch.problem = "\(error)"
        }
        return watch.goalState
    }
    if let report = watch.result { return report }
    if order.what == .freezeShard {
        // The drill must not leave processes frozen.
        let thaw = DrillBody(what: .thawShard, target: order.target)
        do {
            let _: DrillAnswer = try invocation.control.post("/v1/drill", thaw)
        } catch {
            invocation.console.complain("\(order.target) may still be frozen: \(error)")
        }
    }
    return watch.givenUp(after: order.limit)
}
