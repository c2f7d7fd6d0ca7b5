// The text of times, nodes and notes in sentences.

import Base
import WireProtocol

extension WallTime {
    /// The time of `instant` as text, to the second. `self` is the current time.
    func text(of instant: Instant, at now: Instant) -> String {
        "\(second(of: instant, at: now).description.prefix(19))Z"
    }

    /// The same time as a value. It is rounded to the second, so that a repeated message does not change when two
    /// clocks drift.
    func second(of instant: Instant, at now: Instant) -> WallTime {
        let time = (self + (instant - now)).millisecondsSinceEpoch
        return WallTime(millisecondsSinceEpoch: time - (time % 1000 + 1000) % 1000)
    }
}

extension [NodeID] {
    /// The names as text for people.
    var names: String { map(\.name).joined(separator: ", ") }
}

extension NodeNote {
    /// The note as a sentence about that node.
    func text(on node: NodeID) -> String {
        switch self {
        case .planFailure(let why): "no new plan can be made: \(why)"
        case .deploymentDifference(let differences):
            "its file wants another deployment: \(differences)"
        case .nodesDifference(let differences):
            "its file differs from the cluster: it \(differences); the cluster uses the agreed nodes: make "
                + "`nodes` the same, or use `glm-agent members add` and `remove`"
        case .settingsDifference(let differences, let leader):
            "its file has other settings than that of \(leader), which leads: \(differences); every leader "
                + "uses its own file: make them the same on every node, then restart the agents"
        case .builtInRouter:
            "router: built-in, since sglang_router is not installed on \(node); pip install "
                + "sglang-router==0.3.2, then `glm-agent restart router`"
        case .text(let text): text
        }
    }
}

/// Remedies for operators.
public enum Advice {
    public static let nodes = "`glm-agent members` lists the nodes"
    public static let groups = "`glm-agent plan` lists groups and ranks"
    public static let missing = "`glm-agent members` shows who is missing; then try again"
    public static let again = "try again in a moment"
}
