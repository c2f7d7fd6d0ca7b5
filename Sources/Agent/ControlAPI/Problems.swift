// Everything that is wrong now, with its explanation. `glm-agent why` prints this list. The page marks something as
// faulty only if it is in this list, so every mark has its sentences.

import Ascend
import Base
import ClusterState
import Doctor
import Node

/// `GET /v1/problems`.
public struct ProblemsAnswer: Codable, Sendable {
    /// Errors come first.
    public let problems: [Problem]

    init(_ status: ClusterStatus, _ state: ReplicatedState) {
        var all = Problem.ofCluster(status)
        // If the whole deployment is stopped, the problem of the cluster explains all groups.
        for group in status.allGroups where status.wanted != "stopped" {
            let answer = WhyAnswer(group, status, state)
            if let problem = Problem(answer, group.standing) { all.append(problem) }
        }
        all += status.members.flatMap(Problem.ofNode)
        problems = all.filter { $0.severity == .error } + all.filter { $0.severity != .error }
    }
}

/// A problem of a group, of a node, or of the cluster if it names neither.
public struct Problem: Codable, Sendable {
    public enum Severity: String, Codable, Sendable { case error, warning }

    public var severity: Severity
    public var group: String?
    /// For a group, this is the node that failed first.
    public var node: String?
    /// The affected dies of that node.
    public var dies: [Int] = []
    public var title: String
    /// The most important sentence comes first.
    public var sentences: [String]
}

extension Problem {
    /// Nil if the group serves or starts normally.
    fileprivate init?(_ answer: WhyAnswer, _ standing: ClusterStatus.Standing) {
        // The title already has the state of a group that waits.
        let current = Array(answer.stateSentences.suffix(1)) + answer.rankSentences
        self.init(
            severity: .warning, group: answer.group, title: "\(answer.group) is \(answer.state)",
            sentences: current)
        switch (answer.state, answer.presentFailure) {
        case ("ready", _):
            // Without a leader, every group has the remark that nobody checks it.
            let isUnchecked = standing.isStale && answer.serving != false
            if isUnchecked || !answer.hasNewProblem { return nil }
            title += ", but reports a problem"
            if answer.why.isEmpty { sentences = answer.rankSentences }
        case (_, let failure?):
            let (what, why, remedy) = answer.sentences(of: failure)
            sentences = [what, why, remedy] + (answer.hasNewProblem ? current : [])
            severity = .error
            node = failure.diagnosis?.node.name ?? failure.node
            dies = failure.diagnosis?.die.map { [$0] } ?? []
        case ("starting", nil), ("stopping", nil): return nil
        case ("stopped", nil): break
        case ("waiting", nil): if standing.needsOperator { severity = .error }
        default: if answer.serving == false { severity = .error }
        }
    }

    fileprivate static func ofCluster(_ status: ClusterStatus) -> [Problem] {
        // The reasons of the status begin with those that concern the whole cluster.
        func problem(_ severity: Severity, _ title: String) -> [Problem] {
            status.reasons.prefix(1).map { Problem(severity: severity, title: title, sentences: [$0]) }
        }
        if !status.quorum.ok { return problem(.error, "\(status.node) has no leader") }
        if status.wanted == "stopped" { return problem(.warning, "The deployment is stopped") }
        return status.groups.isEmpty ? problem(.warning, "No group is planned") : []
    }

    fileprivate static func ofNode(_ member: ClusterStatus.Member) -> [Problem] {
        let node = member.node
        var problems: [Problem] = []
        if member.state != "alive", member.role != "leaving" {
            let fact = member.state == "left" ? "was stopped" : "does not answer"
            problems.append(
                Problem(
                    severity: member.state == "dead" && member.cordon != "drained" ? .error : .warning,
                    node: node, title: "The agent of \(node) \(fact)",
                    sentences: [
                        "The agent at \(member.address) has had the state \(member.state) since \(member.since).",
                        "What to do: check the node and its network, and run `systemctl status glm-agent` there.",
                    ]))
        }
        if let dies = member.inventory?.unhealthyDies, !dies.isEmpty {
            problems.append(
                Problem(
                    severity: .error, node: node, dies: dies.map(\.value),
                    title: "\(node) has \(dies.count == 1 ? "an unhealthy die" : "unhealthy dies")",
                    sentences: [
                        "npu-smi does not report the health OK for \(dies.shown).",
                        "What to do: run `glm-agent doctor`, which shows the error codes and the remedy.",
                    ]))
        }
        return problems
    }
}
