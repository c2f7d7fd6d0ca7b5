// What the state keeps about failed starts: when a group is given up, and which nodes new ranks avoid. `RestartRule` has
// the rules.

public import Base
import Diagnosis
import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    /// The rule for the next start of a group that has failed.
    public func restartRule(of record: GroupRecord) -> RestartRule {
        record.failedStarts.rule(
            on: plan?.group(record.name)?.ranks.map(\.node) ?? [],
            budget: (deployment?.policy.timing ?? Timing()).restartBudget)
    }

    /// Whether starts have failed because of this node.
    public func isAvoided(_ node: NodeID) -> Bool {
        avoidedNodes.contains(node) || groups.contains { $0.failedStarts.suspects.contains(node) }
    }

    /// Counts the end of the running generation.
    mutating func count(_ cause: EndCause, in record: inout GroupRecord) {
        let isEngine = record.name.role?.isEngine == true
        record.failures += cause.isFailure ? 1 : 0
        // A request may end an engine before the leader has seen that it serves.
        let hasServed = record.hasServed || cause.diagnosis?.context.phase == .ready
        if hasServed, record.traffic == .admitted {
            record.failedStarts = FailedStarts()
            let node = record.lastFailure.flatMap { cause.faultyNode(after: $0.cause) }
            if let node, isEngine { avoid([node]) }
        } else if cause.isFailure, record.revision == revision {
            // The failure of a revision that was replaced or undone says nothing about the next start.
            record.failedStarts.add(cause, isEngine: isEngine)
        }
    }

    mutating func avoid(_ nodes: [NodeID]) {
        avoidedNodes = Set(avoidedNodes + nodes).filter(roster.contains).sorted()
    }

    /// A group that starts elsewhere confirms its suspects. A node on which an engine starts is no longer avoided.
    mutating func noteStart(of record: GroupRecord) {
        guard let launched = record.launched, launched.role.isEngine else { return }
        avoid(record.failedStarts.suspects)
        avoidedNodes.removeAll { launched.rank(of: $0) != nil }
    }

    /// An operator says that the node is repaired.
    mutating func stopAvoiding(_ node: NodeID) {
        avoidedNodes.removeAll { $0 == node }
        for index in groups.indices where groups[index].failedStarts.suspects.contains(node) {
            groups[index].revive()
        }
    }

    mutating func giveUp(_ command: Command, _ id: GenerationID) -> CommandRefusal? {
        var record = record(of: id.group)
        let rule = restartRule(of: record)
        guard record.id == id, case .ended(var cause) = record.phase, rule.givesUp else {
            return .wrongGeneration(record.name, record.generation)
        }
        record.phase = .failed(cause)
        groups.put(record, sortedBy: \.name)
        cause.logTail = cause.quotedLog
        cause.diagnosis = record.lastFailure?.cause.diagnosis
        note(command, .gaveUp(id, cause, rule))
        return nil
    }

    /// A group that was given up may launch again if its rule has changed, for example because a spare has come.
    mutating func reconsiderFailed() {
        for (index, record) in groups.enumerated() {
            // A group that only has lost its nodes would take them back.
            guard case .failed(let cause) = record.phase, plan?.group(record.name) != nil,
                !restartRule(of: record).givesUp
            else { continue }
            groups[index].phase = .ended(cause)
        }
    }

    /// Allows failed groups to launch again, after a new deployment or an order by the operator.
    mutating func reviveFailed() {
        for index in groups.indices { groups[index].revive() }
    }
}

extension GroupRecord {
    mutating func forgetFailures() { (failures, failedStarts) = (0, FailedStarts()) }

    /// Forgets the failures. A group that was given up may launch again.
    mutating func revive() {
        forgetFailures()
        if case .failed(let cause) = phase { phase = .ended(cause) }
    }
}
