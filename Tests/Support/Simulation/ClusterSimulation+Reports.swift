// The status that a node shows to a person. The node first asks the other nodes for their reports.

import Base
import ClusterState
import Node
import WireProtocol

extension ClusterSimulation {
    /// A copy of the node after it has received the reports of the others. Nil if its agent does not run. All reachable
    /// nodes answer at once, and the simulated cluster does not change.
    func asked(_ index: Int) -> NodeMachine? {
        guard var reader = machines[index] else { return nil }
        var actions: [NodeAction] = []
        reader.step(.operate(RequestID(0), .refresh), at: now, wall: wall(of: index), into: &actions)
        for case .send(let question, let node) in actions where Self.concernsReports(question) {
            guard let other = indexOfNode[node], talk(index, other), var answerer = machines[other] else { continue }
            var answers: [NodeAction] = []
            answerer.step(.frame(question, from: nodes[index].node), at: now, wall: wall(of: other), into: &answers)
            for case .send(let answer, nodes[index].node) in answers
            where Self.concernsReports(answer) {
                var ignored: [NodeAction] = []
                reader.step(.frame(answer, from: node), at: now, wall: wall(of: index), into: &ignored)
            }
        }
        return reader
    }

    /// Whether the frame requests or carries reports. Its content is [version, kind, …].
    private static func concernsReports(_ frame: [UInt8]) -> Bool {
        frame.count > 2 && (frame[2] == 11 || frame[2] == 12)
    }

    private func talk(_ one: Int, _ other: Int) -> Bool {
        let link = network[.init(one, other)]
        return link.isOpen && !link.isCut && hosts[other].isAgentUp
            && hosts[other].pausedUntil <= now
            && hosts[one].speaksOtherVersion == hosts[other].speaksOtherVersion
    }

    /// A rank whose state is missing in the status of some node, although everything is healthy. Nil if every node
    /// shows all ranks.
    var unreportedRank: String? {
        for index in memberIndices {
            guard let status = asked(index)?.status(at: now, wall: wall(of: index)) else {
                continue
            }
            for group in status.groups {
                for rank in group.ranks where [.absent, .unwatched].contains(rank.state) {
                    return
                        "\(nodes[index].node) says that rank \(rank.rank) of \(group.name) is \(rank.state): "
                        + rank.why
                }
            }
        }
        return nil
    }
}
