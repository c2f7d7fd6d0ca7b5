// What the checks say against a node at a time when no launch is near. The leader makes a taint of it.

public import Ascend
import Base

/// The worst finding against a node.
public struct NodeFinding: Codable, Hashable, Sendable {
    /// In increasing order.
    public enum Level: String, Codable, Hashable, Sendable, CaseIterable {
        /// Another node is preferred.
        case risk
        /// A fault of a die that may heal by itself.
        case passingFault
        /// The launch gate would let no group start with this spare.
        case unfit
        /// A die needs a reset or a repair.
        case fault
    }

    public var level: Level
    public let evidence: String

    public init(_ level: Level, _ evidence: String) {
        (self.level, self.evidence) = (level, evidence.shortened(to: 500))
    }

    /// Nil if there are no findings. An error on a node that serves is only a risk, because the engine shows that it
    /// works.
    public init?(_ findings: [GateFinding], dies: [Die], isSpare: Bool) {
        let all = findings.map { finding in
            let faults = dies.filter { finding.check == .dies && finding.dies.contains($0.id) }.compactMap(\.fault)
            let level: Level =
                switch faults.max() {
                case .serious, .fatal: .fault
                case _ where isSpare && finding.effect == .blocks: .unfit
                case .passing: .passingFault
                default: .risk
                }
            return NodeFinding(level, finding.text)
        }
        guard
            let worst = Level.allCases.reversed().lazy.compactMap({ level in
                all.first { $0.level == level }
            }).first
        else { return nil }
        self = worst
    }
}
