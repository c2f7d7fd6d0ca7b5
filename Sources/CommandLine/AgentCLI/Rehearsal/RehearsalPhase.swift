// The phases of a starting cluster, derived from the nodes' status. The functions are pure, so tests need no cluster.

import Membership
import Node
import Supervision

/// A phase of a starting cluster. Each one requires the earlier ones.
enum RehearsalPhase: String, CaseIterable, Sendable {
    /// All agents answer and see all members alive.
    case formed
    /// All agents name the same leader.
    case elected
    /// All agents have the committed plan.
    case planned
    /// All ranks and the router have a process.
    case launched
    /// Everything that is wanted serves.
    case ready

    /// Whether the cluster has reached this phase. `statuses` has one entry per node; nil for a node that does not
    /// answer.
    func isReached(_ statuses: [ClusterStatus?]) -> Bool {
        let answered = statuses.compactMap { $0 }
        guard answered.count == statuses.count, !answered.isEmpty else { return false }
        switch self {
        case .formed:
            return answered.allSatisfy { status in
                status.members.count == statuses.count && status.members.allSatisfy { $0.state == .alive }
            }
        case .elected:
            let leaders = Set(answered.map(\.leader))
            return leaders.count == 1 && leaders != [nil]
        case .planned:
            return answered.allSatisfy { !$0.groups.isEmpty }
        case .launched:
            return answered.contains { status in
                let ranks = status.allGroups.flatMap(\.ranks)
                return !ranks.isEmpty && ranks.allSatisfy { $0.pid != nil }
            }
        case .ready:
            return answered.contains(where: \.ready)
        }
    }

    /// What is missing, for the progress line and for error messages.
    func whatIsMissing(_ statuses: [ClusterStatus?], names: [String]) -> String {
        let silent = zip(names, statuses).filter { $0.1 == nil }.map(\.0)
        guard silent.isEmpty else { return "no answer yet from \(silent.joined(separator: ", "))" }
        let answered = statuses.compactMap { $0 }
        let first = answered.first { $0.leader == $0.node } ?? answered.first
        guard let first else { return "no node answers" }
        switch self {
        case .formed:
            let alive = answered.map { "\($0.members.count { $0.state == .alive })" }
            return "members seen alive: \(alive.joined(separator: ", "))"
        case .elected: return "term \(first.term), no common leader"
        case .planned: return first.reasons.first ?? "no plan yet"
        case .launched, .ready:
            return first.allGroups.map { "\($0.name) \($0.state)" }.joined(separator: ", ")
        }
    }

    /// The group that has failed too often, and why; nil if there is none. Only an operator can start it again.
    static func whatIsGivenUp(_ statuses: [ClusterStatus?]) -> String? {
        statuses.compactMap { $0 }.flatMap(\.allGroups).first { $0.state == .failed }
            .map { "\($0.name) has failed: \($0.why)" }
    }
}
