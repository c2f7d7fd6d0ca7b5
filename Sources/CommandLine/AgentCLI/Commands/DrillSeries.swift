// `glm-agent drill all`: runs every kind of drill once, and writes one report that a person can send to the developers.

import Membership
import Base
import ClusterState
import ControlAPI
import Node
import Profiles
import Shell

/// The drills for a cluster, in the order of their cost.
struct DrillSeries {
    enum Cost: Comparable {
        case nothing, router, onlyRouter, load, loadWithoutAnswer
    }

    let drills: [(order: DrillOrder, cost: Cost)]

    /// `interrupts` tells whether the cluster answers no request while this group restarts.
    init(
        for status: ClusterStatus, order: (DrillKind, String) throws -> DrillOrder, interrupts: (String) throws -> Bool
    ) rethrows {
        var drills: [(order: DrillOrder, cost: Cost)] = []
        // The leader comes last, so that the first target is still a follower.
        if let follower = status.members.last(where: {
            $0.state == .alive && $0.node != status.leader
        }) {
            drills.append((try order(.freezeAgent, follower.node), .nothing))
            drills.append((try order(.killAgent, follower.node), .nothing))
        }
        if let leader = status.leader { drills.append((try order(.killAgent, leader), .nothing)) }
        if let router = status.routers.first(where: { $0.holdsAddress == true }) ?? status.routers.first {
            let cost: Cost = status.routers.count > 1 ? .router : .onlyRouter
            drills.append((try order(.killShard, "\(router.name)/0"), cost))
        }
        // With an old MemFabric all groups restart with the first prefill group, so the last group is the target.
        let engines = status.groups.filter { $0.role.isEngine && !$0.ranks.isEmpty }
        let targets = try engines.filter { group in
            group.name == engines.last { $0.role == group.role }?.name
        }.map { group -> (group: ClusterStatus.Group, cost: Cost) in
            let cost: Cost = try interrupts(group.name) ? .loadWithoutAnswer : .load
            return (group, cost)
        }
        // Two failures in a row on one node would taint it. So the kill and the freeze hit different ranks.
        drills += try targets.map { (try order(.killShard, "\($0.group.name)/0"), $0.cost) }
        if let (group, cost) = targets.min(by: { $0.cost < $1.cost }) {
            drills.append((try order(.freezeShard, "\(group.name)/\(group.ranks.count - 1)"), cost))

        }
        self.drills = drills.sorted { $0.cost < $1.cost }
    }

    var text: String {
        drills.enumerated().map { "\($0 + 1). \($1.order.title): \($1.cost.text)" }.text
    }

    var warning: String {
        let loads = drills.count { $0.cost >= .load }
        return "these drills cost \(counted(loads, "load")), and requests fail"
    }
}

extension DrillSeries.Cost {
    fileprivate var text: String {
        switch self {
        case .nothing: "the engines should continue"
        case .router: "its requests fail, and another router answers"
        case .onlyRouter: "no answer for some seconds"
        case .load: "one load; its requests fail, and other groups answer"
        case .loadWithoutAnswer: "no answer for the time of one load"
        }
    }
}

func runAllDrills(_ invocation: Invocation) throws -> ExitCode {
    let control = invocation.control
    let before = try control.status()
    guard before.ready else {
        throw CommandFailure(
            "no drill was run, because the cluster is not ready",
            whatToDo: "`glm-agent why` tells the reason.", exitCode: .failure)
    }
    let series = try DrillSeries(
        for: before, order: { try DrillOrder($0, $1, invocation) }, interrupts: control.failureInterrupts)
    if invocation.arguments.has(.preview) {
        return invocation.show(["drills": series.drills.map(\.order.title)]) { _ in series.text }
    }
    invocation.prose?.show(series.text)
    guard try invocation.confirms(series.warning) else { return .failure }

    struct Outcome: Encodable {
        let file: String
        var passed = true
        var drills: [DrillReport] = []
    }
    var outcome = Outcome(file: invocation.arguments[.drillReport] ?? "glm-agent-drills.txt")
    var bundle = Bundle(from: control, status: before, hasRawLogs: invocation.arguments.has(.rawLogs))
    var groups: [String] = []
    bundle.add("drills") { series.text }
    for (order, _) in series.drills where outcome.passed {
        // The drills may take an hour. An interrupted run leaves the results so far.
        try bundle.write(to: outcome.file)
        invocation.prose?.out()
        var text = ""
        var restartReason: String?
        do {
            let (report, result) = try perform(order, invocation)
            outcome.drills.append(report)
            (outcome.passed, text) = (report.passed, result)
            restartReason = report.shard?.restart?.why
        } catch {
            (outcome.passed, text) = (false, "not passed: \(error)\n")
            if invocation.isJSON { invocation.console.complain("\(order.title): \(error)") }
        }
        invocation.prose?.show(text)
        bundle.addDrill(order.title, result: text, restartReason: restartReason)
        if order.isOfShard { groups.append(order.group) }
    }
    bundle.collect(groups: groups.uniqued, nodes: outcome.drills.map(\.node), onProgress: invocation.console.complain)
    try bundle.write(to: outcome.file)
    let passed = outcome.drills.count(where: \.passed)
    invocation.show(outcome) { _ in
        "\n\(passed) of \(series.drills.count) drills passed\n" + bundle.advice(for: outcome.file)
    }
    return outcome.passed ? .success : .failure
}
