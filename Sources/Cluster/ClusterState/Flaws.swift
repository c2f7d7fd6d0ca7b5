// Commands and states that no correct leader writes. Names become file names, addresses become arguments, and counters
// are increased. So a node checks them before it uses them. These rules must be the same in every version, because all
// nodes must skip the same entries.

import Base
import Planning

/// No real cluster counts this far, and adding to a smaller number cannot overflow.
private let countLimit: UInt64 = 1 << 62

extension Command.Action {
    /// Why no node can apply this command, whatever the state is. Nil if the command is well-formed.
    public var flaw: String? {
        switch self {
        case .plan(let plan): plan.flaw
        case .adopt(let group, let generation, _, _):
            group.flaw ?? (generation.value < countLimit / 2 ? nil : "a generation is too high")
        case .enrol(let nodes): nodes.firstFlaw(\.flaw)
        case .admit(let node), .recoverAlone(let node), .invite(let node, _): node.flaw
        default: nil
        }
    }

    /// Whether an operator may ask for this command. Only a leader decides on all others.
    public var isOrder: Bool {
        switch self {
        case .deploy, .apply, .stop, .start, .restart, .cordon, .uncordon, .record: true
        default: false
        }
    }
}

extension ReplicatedState {
    /// Why this state cannot result from any commands. Nil if no such reason is known.
    public var flaw: String? {
        let counters =
            [deploymentSerial, epoch.value, nextSequence, roster.serial]
            + groups.flatMap { [$0.generation.value, UInt64($0.failures), UInt64($0.restarts)] }
        guard counters.allSatisfy({ $0 < countLimit }) else { return "a counter is too high" }
        let nodes = roster.nodes + roster.departures.map(\.node)
        return plan?.flaw ?? groups.firstFlaw(\.flaw) ?? nodes.firstFlaw(\.flaw)
    }
}

extension GroupRecord {
    fileprivate var flaw: String? {
        guard phase != .running || launched != nil && generation != .none else {
            return "a group runs without a launch"
        }
        return name.flaw ?? launched?.flaw
    }
}

extension Plan {
    fileprivate var flaw: String? {
        Set(groups.map(\.name)).count < groups.count
            ? "two groups have the same name" : groups.firstFlaw(\.flaw)
    }
}

extension PlannedGroup {
    fileprivate var flaw: String? {
        guard !ranks.isEmpty, Set(ranks.map(\.node)).count == ranks.count else {
            return "a group has no ranks, or two ranks on one node"
        }
        let endpoints = [http, distInit, bootstrap, store].compactMap { $0 } + workers.map(\.http)
        return name.flaw ?? (ranks.map(\.address) + endpoints.map(\.host)).firstFlaw(addressFlaw)
    }
}

extension GroupName {
    fileprivate var flaw: String? { name.isSafeName ? nil : "the name of a group is invalid" }
}

extension ConfiguredNode {
    fileprivate var flaw: String? {
        node.name.isSafeName ? addressFlaw(address) : "the name of a node is invalid"
    }
}

private func addressFlaw(_ text: String) -> String? {
    let isNumeric = text.allSatisfy { $0.isASCII && $0.isHexDigit || $0 == "." || $0 == ":" }
    return isNumeric && text.contains { !$0.isHexDigit } && !text.contains("..")
        ? nil : "an address is invalid"
}

extension Array {
    fileprivate func firstFlaw(_ flaw: (Element) -> String?) -> String? {
        compactMap(flaw).first
    }
}
