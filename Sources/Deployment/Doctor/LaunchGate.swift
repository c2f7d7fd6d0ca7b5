// The launch gate: errors that the doctor finds on the nodes of a group prevent the launch of that group. Only errors
// do so, because only they make a launch fail or hang. Unknown results are reported but do not prevent the launch. An
// operator can accept a finding that does no harm.

public import Ascend
public import Base

/// A finding of the doctor that matters for a launch.
public struct GateFinding: Codable, Hashable, Sendable {
    public enum Effect: String, Codable, Hashable, Sendable, CaseIterable {
        /// The finding prevents the launch.
        case blocks
        /// The launch may fail, so another node is preferred.
        case risk
        /// The configuration says that the error or the risk is harmless.
        case accepted
        /// The check could not get the information.
        case unknown
    }

    public var effect: Effect
    public let check: Check
    /// Nil if the finding concerns the whole group.
    public let node: NodeID?
    public let dies: [DieID]
    public let evidence: String
    public let remedy: String

    public init(
        _ effect: Effect, _ check: Check, node: NodeID?, dies: [DieID] = [], evidence: String, remedy: String = ""
    ) {
        self.effect = effect
        self.check = check
        self.node = node
        self.dies = dies
        self.evidence = evidence
        self.remedy = remedy
    }

    /// Whether it is a risk in the software of a whole group, such as a misfit.
    public var isSoftwareRisk: Bool { effect == .risk && check == .versions && node == nil }

    /// For example `die 5 held by process 4711 (python3)`.
    public var text: String { dies.isEmpty ? evidence : "\(dies.shown) \(evidence)" }
}

/// Findings that an operator has accepted as harmless.
public struct GateException: Codable, Hashable, Sendable {
    public let check: Check
    /// Nil for all nodes, including findings about the whole group.
    public let node: NodeID?
    /// Nil for all dies, including findings about the whole node.
    public let die: DieID?

    public init(check: Check, node: NodeID? = nil, die: DieID? = nil) {
        self.check = check
        self.node = node
        self.die = die
    }

    fileprivate func covers(_ finding: Finding, die: DieID?) -> Bool {
        check == finding.check && (node == nil || node == finding.node) && (self.die == nil || self.die == die)
    }
}

extension ClusterExamination {
    /// The findings that matter for the launch of the examined group. Those that prevent it come first. A silent node
    /// and a missing router prevent it even if the hosts were not examined.
    public func gate(accepting accepted: [GateException]) -> [GateFinding] {
        let found = answered.isEmpty ? [] : DoctorReport(of: self).gate(accepting: accepted)
        if found.first?.effect == .blocks { return found }
        var required = self
        required.nodes.removeAll { !silent.contains($0.node) }
        var checker = Checker(required)
        checker.runRequiredChecks()
        return (checker.doctorReport.gate() + found).uniqued
    }
}

extension [GateFinding] {
    /// The sentence of each `isSoftwareRisk`, with its remedy.
    public var softwareRisks: [String] {
        filter(\.isSoftwareRisk).map { "\($0.text); \($0.remedy)".printable }.uniqued
    }

    /// The errors and risks of one node, errors first. What all the nodes have says nothing against one of them, except
    /// a fault of a die.
    public func against(_ node: NodeID, among nodes: [NodeID]) -> [GateFinding] {
        filter { finding in
            guard finding.node == node, [.blocks, .risk].contains(finding.effect) else {
                return false
            }
            return finding.check == .dies || nodes == [node]
                || !nodes.allSatisfy { other in
                    contains { $0.node == other && $0.evidence == finding.evidence }
                }
        }
    }

    /// The finding because of which another node should replace this one of a group. Weights and software count only if
    /// they are not wrong on all nodes of the group.
    public func obstacle(of node: NodeID, among nodes: [NodeID]) -> GateFinding? {
        let blocking = filter { $0.effect == .blocks }
        return blocking.first { finding in
            guard finding.node == node else { return false }
            let isExceptional =
                nodes == [node]
                || nodes.contains { other in
                    !blocking.contains { $0.check == finding.check && $0.node ?? other == other }
                }
            return finding.check.isOfOneNode || [.weights, .versions].contains(finding.check) && isExceptional
        }
    }
}

extension DoctorReport {
    /// The findings that matter for a launch. Those that prevent it come first.
    public func gate(accepting accepted: [GateException] = []) -> [GateFinding] {
        func effect(_ finding: Finding, _ die: DieID?) -> GateFinding.Effect? {
            guard finding.severity >= .risk else {
                return finding.severity == .unknown ? .unknown : nil
            }
            if accepted.contains(where: { $0.covers(finding, die: die) }) { return .accepted }
            return finding.severity == .error ? .blocks : .risk
        }
        return GateFinding.Effect.allCases.flatMap { wanted in
            findings.compactMap { finding -> GateFinding? in
                // A finding is split if only some of its dies are accepted.
                let dies = finding.dies.filter { effect(finding, $0) == wanted }
                let applies = finding.dies.isEmpty ? effect(finding, nil) == wanted : !dies.isEmpty
                guard applies else { return nil }
                return GateFinding(
                    wanted, finding.check, node: finding.node, dies: dies,
                    evidence: finding.evidence, remedy: finding.remedy)
            }
        }
    }
}
