// `glm-agent drill`: kills or freezes a process on purpose and measures how long the cluster takes to detect and repair
// the failure.

import Base
import ClusterState
import ControlAPI
import Glibc
import Node
import YAML

extension CommandSpec {
    static let drill = CommandSpec(
        name: "drill", run: runDrill,
        summary: "kill or freeze an engine or agent, and measure the repair",
        discussion: """
            WHAT is one of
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
            """,
        options: [.socket, .json, .yes, .freezeTime, .drillLimit],
        positionals: [
            PositionalSpec(
                "WHAT", optional: true, completion: .words(DrillKind.allCases.map(\.rawValue)),
                "what to do (default: print this help)"),
            PositionalSpec(
                "TARGET", optional: true, completion: .shardOrNode, "GROUP/RANK, or NODE"),
        ],
        examples: [
            "glm-agent drill kill-shard decode-0/1": "kill one rank; its group must restart",
            "glm-agent drill freeze-shard prefill-0/0 --yes --json": "for a script",
            "glm-agent drill kill-agent node-2": "kill an agent; no engine may restart",
        ])
}

func runDrill(_ invocation: Invocation) throws -> ExitCode {
    guard let what = DrillKind(rawValue: invocation.subject) else {
        invocation.console.show(ArgumentParser.glmAgent.help(of: .drill))
        return .success
    }
    guard let target = invocation.arguments.positional(1) else {
        let form = what.isOfShard ? "GROUP/RANK, as prefill-0/1" : "NODE"
        throw invocation.misuse("\(what.rawValue) needs a target: \(form)")
    }
    let order = DrillOrder(
        what: what, target: target, seconds: try invocation.number(.freezeTime, in: 1...60) ?? 10,
        limit: try invocation.waitLimit(or: .seconds(what.isOfShard ? 3600 : 120)))
    return try run(order, invocation)
}

/// A requested drill.
struct DrillOrder {
    let what: DrillKind
    let target: String
    let seconds: Int
    let limit: Duration

    var isOfShard: Bool { what.isOfShard }

    /// The group of a shard: `decode-0` for `decode-0/1`.
    var group: String { String(target.prefix { $0 != "/" && $0 != "." }) }

    /// An error message if the cluster has no such group or node; nil if it does. This is checked before the question
    /// for confirmation.
    func unknownTarget(in status: ClusterStatus) -> String? {
        let known =
            isOfShard ? status.allGroups.map(\.name) : status.members.map(\.node)
        let name = isOfShard ? group : target
        return known.contains(name)
            ? nil : unknown(isOfShard ? "group" : "node", name, known: known)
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

private func run(_ order: DrillOrder, _ invocation: Invocation) throws -> ExitCode {
    let before = try invocation.control.status()
    if let unknown = order.unknownTarget(in: before) { throw invocation.misuse(unknown) }
    let lastEvent = try invocation.control.events().last?.sequence ?? 0
    if order.what != .thawShard, !invocation.arguments.has(.yes) {
        var warning = order.warning
        if order.isOfShard {
            // For clients, a failure is like a restart at once.
            let body = OrderBody(group: order.group, dryRun: true, atOnce: true)
            let restart: PreviewAnswer = try invocation.control.post("/v1/restart", body)
            if restart.preview.interrupts {
                warning += ". No request is answered until it serves again"
            }
        }

        guard try invocation.confirms(warning) else { return .failure }
    }
    let injection: DrillAnswer = try invocation.control.post(
        "/v1/drill",
        DrillBody(what: order.what, target: order.target, seconds: UInt64(order.seconds)))
    var watch = DrillWatch(order: order, before: before, lastEvent: lastEvent, injection: injection)
    guard order.what != .thawShard else {
        return invocation.show(injection) { _ in "\(order.target) goes on\n" }
    }
    if !invocation.isJSON { invocation.console.show(watch.opening) }
    let report = try follow(&watch, invocation)
    invocation.show(report) { _ in watch.text(of: report) }
    return report.passed ? .success : .failure
}

/// Polls the cluster until the drill has a result. The agent that is asked may itself be the target.
private func follow(_ watch: inout DrillWatch, _ invocation: Invocation) throws -> DrillReport {
    let order = watch.order
    _ = try invocation.follow(within: order.limit) {
        do {
            let status = try invocation.control.status()
            let ledger: RestartsAnswer = try invocation.control.get("/v1/restarts")
            watch.sees(status, ledger.restarts, events: try invocation.control.events())
        } catch {
            watch.trouble = "\(error)"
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
