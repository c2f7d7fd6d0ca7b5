// Everything that is wrong now, with its explanation. `glm-agent why` prints this list. The page marks something as
// faulty only if it is in this list, so every mark has an explanation.

import Ascend
import Base
import ClusterState
import Doctor
import Membership
public import Node
import Profiles
import Supervision

/// `GET /v1/problems`.
public struct ProblemsAnswer: Codable, Sendable {
    /// Errors come first.
    public let problems: [Problem]
    public let briefing: Briefing?
    /// The wrong calls of clients. They are no problem of the cluster.
    public let notes: [String]

    init(_ status: ClusterStatus, distrust: [String] = [], revoked: [NodeID] = []) {
        // A refused node looks like one that is stopped or cut off, so this comes first.
        var all = distrust.map { words in
            let node = revoked.first { Credential.Refusal.revoked.text(about: $0) == words }
            guard let node, node.name != status.node else {
                return Problem(severity: .error, title: "A node is refused", sentences: [words])
            }
            return Problem(
                severity: .warning, title: "The agent of the revoked node \(node) still runs",
                sentences: [
                    "The cluster refuses it, as an operator has ordered.",
                    "What to do: switch \(node) off, or reinstall it.",
                ])
        }
        if let pause = status.pause {
            all.append(Problem(severity: .warning, title: "Repairs are paused", sentences: [pause.text]))
        }
        if let maintenance = status.maintenance {
            let title = "A maintenance \(maintenance.isRunning ? "runs" : "is unfinished")"
            all.append(
                Problem(severity: .warning, nodes: maintenance.drained, title: title, sentences: [maintenance.text]))
        }
        all += Problem.ofCluster(status) + Problem.ofEndpoint(status)
        all += status.service.failedPercent.map { [Problem(failedPercent: $0)] } ?? []
        let lacksEngine = status.groups.contains { $0.availability.serving == false }
        // If the whole deployment is stopped, the problem of the cluster explains all groups.
        for group in status.allGroups where status.wanted != .stopped && !group.isHandingOver {
            if status.maintenance?.stopped.contains(group.name) ?? false { continue }
            if status.isEndingFallback, [.waiting, .starting, .ready].contains(group.state) {
                continue
            }
            let answer = WhyAnswer(group, status)
            guard var problem = Problem(answer, group.availability) else { continue }
            // A router without engines is a consequence, and must not look like a second cause.
            if group.role == .router, group.state == .degraded, lacksEngine {
                problem.severity = .warning
                problem.isDetail = status.briefing != nil
            }
            // If a request may be the cause, only a taint points to a node.
            let isTainted = status.members.contains { problem.nodes.contains($0.node) && !$0.taints.isEmpty }
            if group.lastFailure?.suspicion != nil, !isTainted { (problem.nodes, problem.dies) = ([], []) }
            if status.service.partlyFailing?.contains(group.name) == true { problem.severity = .error }
            if group.tests == .failing {
                problem.sentences += [
                    "No probe has ever passed, so the probes restart nothing.",
                    """
                    What to do: run `glm-agent doctor`, and check the weights and the network between the groups. \
                    `glm-agent logs \(group.name)/0` shows the log.
                    """,
                ]
            }
            all.append(problem)
        }
        all += status.groups.filter { $0.tests != .pending || status.unverified != nil }.compactMap(Problem.ofTests)
        all += status.groups.compactMap(Problem.ofStalls)
        all += Problem.ofAgents(status.members, told: status.briefing?.nodes ?? [])
        all += status.members.compactMap(Problem.ofTaints)
        all += Problem.ofDies(status.members.filter { Problem.ofTaints($0) == nil })
        all += Problem.ofNotes(status.notes)
        briefing = status.briefing
        notes = status.notes.map(\.text).filter { $0.contains(Profile.callsGuide) || $0.contains(Routing.guide) }
        for index in all.indices { all[index].isDetail = all[index].isDetail ?? status.explains(all[index].group) }
        problems = all.filter { $0.severity == .error } + all.filter { $0.severity != .error }
    }
}

extension ClusterStatus {
    fileprivate func explains(_ group: String?) -> Bool { briefing?.groups.contains { $0 == group } == true }

    /// Whether a fallback still serves, while the wanted deployment is in force again.
    fileprivate var isEndingFallback: Bool {
        service.cause == .fallback && takesRequests && fallback == nil && rollout?.isHalted == false
    }
}

/// A problem of a group, of nodes, or of the cluster if it names neither.
public struct Problem: Codable, Sendable {
    public enum Severity: String, Codable, Sendable { case error, warning }

    public var severity: Severity
    public var group: String?
    /// For a group, this is the node that failed first.
    public var nodes: [String] = []
    /// The affected dies of these nodes.
    public var dies: [Int] = []
    public var title: String
    /// The most important sentence comes first.
    public var sentences: [String]
    /// Whether it only adds to what the briefing says.
    public var isDetail: Bool?
}

extension Problem {
    /// Nil if the group serves or starts normally.
    fileprivate init?(_ answer: WhyAnswer, _ availability: ClusterStatus.Availability) {
        // The title already has the state of a group that waits.
        let current = Array(answer.stateSentences.suffix(1)) + answer.rankSentences
        let phrases: [GroupCondition: String] = [
            .ready: "reports a problem", .failed: "has failed",
            .backoff: "is down until its next launch",
        ]
        let phrase = phrases[answer.state] ?? "is \(answer.state)"
        self.init(severity: .warning, group: answer.group, title: "\(answer.group) \(phrase)", sentences: current)
        switch (answer.state, answer.presentFailure) {
        case (.ready, let failure?) where failure.suspicion != nil && failure.restartRule != nil:
            title = "\(answer.group) has crashed, and serves again"
            sentences = answer.sentences(of: failure)
        case (.ready, _):
            // Without a leader, every group has the remark that nobody checks it.
            let isUnchecked = availability.isStale && answer.serving != false
            if isUnchecked || !answer.hasNewProblem { return nil }
            if answer.why.isEmpty { sentences = answer.rankSentences }
        case (_, let failure?):
            sentences = answer.sentences(of: failure) + (answer.hasNewProblem ? current : [])
            severity = .error
            nodes = (failure.diagnosis?.node.name ?? failure.node).map { [$0] } ?? []
            dies = failure.diagnosis?.die.map { [$0] } ?? []
        case (.starting, nil), (.stopping, nil): return nil
        case (.stopped, nil): break
        case (.waiting, nil): if availability.needsOperator { severity = .error }
        default: if answer.serving == false { severity = .error }
        }
    }

    fileprivate init(failedPercent: Int) {
        self.init(
            severity: .warning, title: "Requests fail",
            sentences: [
                "By the counters of the routers and engines, \(ServiceStatus.text(failedPercent: failedPercent)).",
                "The agent probes more often now. It restarts a group only if its probes fail too.",
                "What to do: look at the errors of the clients, and at `glm-agent logs`.",
            ])
    }

    fileprivate static func ofCluster(_ status: ClusterStatus) -> [Problem] {
        // The reasons of the status begin with those that concern the whole cluster.
        func problem(_ severity: Severity, _ title: String) -> [Problem] {
            status.reasons.prefix(1).map {
                Problem(severity: severity, title: title, sentences: [$0], isDetail: status.briefing != nil)
            }
        }
        if !status.quorum.ok { return problem(.error, "\(status.node) has no leader") }
        if status.wanted == .stopped { return problem(.warning, "The deployment is stopped") }
        if status.isEndingFallback {
            let text = "The wanted deployment loads. The fallback serves until its nodes are needed."
            return [Problem(severity: .warning, title: "The fallback ends", sentences: [text])]
        }
        if let fallback = status.fallback, fallback.stays {
            let sentences = [fallback.causeText + "."] + (fallback.failure?.report ?? []) + [fallback.returnText + "."]
            return [Problem(severity: .error, title: "The fallback stays", sentences: sentences)]
        }
        if status.service.cause == .fallback, status.maintenance == nil {
            let remedy =
                status.fallback?.latestReturn == nil
                ? "What to do: run `glm-agent status`, which says what the return waits for."
                : "The wanted deployment returns by itself. `glm-agent status` says when."
            let sentences = [status.service.summary, remedy]
            return [Problem(severity: .warning, title: "The fallback runs", sentences: sentences, isDetail: true)]
        }
        return status.groups.isEmpty ? problem(.warning, "No group is planned") : []
    }

    fileprivate static func ofEndpoint(_ status: ClusterStatus) -> [Problem] {
        guard let text = status.endpointProblem, status.quorum.ok else { return [] }
        guard status.serving == false else {
            return [Problem(severity: .warning, title: "The address is unverified", sentences: [text])]
        }
        let holder = status.routers.filter { $0.holdsAddress == true }.compactMap(\.node)
        let remedy = "What to do: check the firewall and the network of \(holder.first ?? "the routers' nodes")."
        return [Problem(severity: .error, nodes: holder, title: "The address fails", sentences: [text + ".", remedy])]
    }

    fileprivate static func ofTests(_ group: ClusterStatus.Group) -> Problem? {
        guard let why = group.unverified else { return nil }
        guard group.tests == .unverified else {
            return Problem(severity: .warning, group: group.name, title: why, sentences: [])
        }
        return Problem(
            severity: .error, group: group.name,
            title: "The answers of \(group.name) are unverified",
            sentences: [
                "\(why).", "The agent restarts nothing for that.",
                "What to do: \(TestReport.remedy).",
            ])
    }

    fileprivate static func ofStalls(_ group: ClusterStatus.Group) -> Problem? {
        group.stalls.map {
            Problem(
                severity: .warning, group: group.name, title: "\(group.name) keeps stalling",
                sentences: [TestReport.text(stalls: $0, of: group.name) + "."], isDetail: false)
        }
    }

    /// Agents in the same state share one problem, so that the loss of a rack does not hide all other problems.
    fileprivate static func ofAgents(_ members: [ClusterStatus.Member], told: [String]) -> [Problem] {
        let expected = members.filter { $0.role != .leaving && $0.cordon != .drained }
        let check = "check the node and its network, and run `systemctl status glm-agent` there"
        let table: [(state: MemberState, severity: Severity, title: String, remedy: String)] = [
            (.dead, .error, "No contact with", check),
            (.suspect, .warning, "Late answers from", "if this repeats, \(check)"),
            (.left, .warning, "The agent was stopped on", "run `systemctl start glm-agent` there"),
        ]
        let failed = expected.compactMap { member in
            member.endError.map {
                Problem(
                    severity: .error, nodes: [member.node], title: "The agent of \(member.node) had to end",
                    sentences: ["Its error: \($0)."])
            }
        }
        let silent: [Problem] = table.compactMap { row in
            let nodes = expected.filter { $0.state == row.state && ($0.endError == nil || $0.state != .left) }.map(
                \.node)
            guard let first = nodes.first else { return nil }
            return Problem(
                severity: row.severity, nodes: nodes,
                title: "\(row.title) \(nodes.count == 1 ? first : "\(nodes.count) nodes")",
                sentences: [
                    "The agent does not answer on \(nodes.joined(separator: ", ")).",
                    "What to do: \(row.remedy).",
                ], isDetail: nodes.allSatisfy(told.contains))
        }
        return failed + silent
    }

    fileprivate static func ofTaints(_ member: ClusterStatus.Member) -> Problem? {
        guard let taint = member.taints.first(where: { [.unfit, .fault].contains($0.cause) }) else {
            return nil
        }
        let isFault = taint.cause == .fault
        return Problem(
            severity: isFault ? .error : .warning, nodes: [member.node],
            dies: (member.inventory?.unhealthyDies ?? []).map(\.value),
            title: isFault ? "\(member.node) has a serious chip fault" : "The spare \(member.node) is useless",
            sentences: [
                "The node is avoided, because \(taint.why)" + (taint.why.hasSuffix(".") ? "" : "."),
                "What to do: run `glm-agent doctor`, which shows the remedy. The taint ends with the finding.",
            ])
    }

    /// Nodes with the same unhealthy dies share one problem.
    fileprivate static func ofDies(_ members: [ClusterStatus.Member]) -> [Problem] {
        members.grouped { $0.inventory?.unhealthyDies ?? [] }.compactMap { dies, alike in
            guard !dies.isEmpty else { return nil }
            let nodes = alike.map(\.node)
            return Problem(
                severity: .warning, nodes: nodes, dies: dies.map(\.value),
                title: "\(nodes.joined(separator: ", ")) \(nodes.count == 1 ? "has" : "have") "
                    + (dies.count == 1 ? "an unhealthy die" : "unhealthy dies"),
                sentences: [
                    "npu-smi does not report the health OK for \(dies.shown).",
                    "What to do: run `glm-agent doctor`, which shows the error codes and the remedy.",
                ])
        }
    }

    /// The errors among the notes, and the troubles of hosts. Those of the same nodes share one problem.
    fileprivate static func ofNotes(_ notes: [ClusterStatus.Note]) -> [Problem] {
        notes.filter { $0.severity == .error || $0.trouble != nil }.grouped(by: \.nodes).map { nodes, alike in
            let subject = nodes.isEmpty ? "The cluster" : nodes.joined(separator: ", ")
            return Problem(
                severity: alike.contains { $0.severity == .error } ? .error : .warning, nodes: nodes,
                title: "\(subject) \(nodes.count > 1 ? "need" : "needs") an operator",
                sentences: alike.map(\.text))
        }
    }
}
