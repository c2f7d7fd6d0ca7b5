// Shows whether groups serve. It distinguishes a group that nobody can observe from one that is down, and shows when a
// group is launched next.

import Base
import ClusterState
import Node
import Shell
import Supervision

extension StatusView {
    /// Whether the cluster answers requests. If not, or not in full: why, and until when.
    var serving: String {
        let summary = status.service.summary.printable
        let (word, detail) =
            switch status.serving {
            case true? where status.service.level == .reduced:
                (screen.styled("yes, reduced", .attention), summary)
            case true?: (screen.styled("yes", .good), summary)
            case false?: (screen.styled("no", .bad), summary.or("no group is planned"))
            case nil where status.unverified != nil:
                (screen.styled("unverified", .attention), status.unverified?.printable ?? "")
            case nil where status.takesRequests && status.endpoint != nil && status.quorum.ok:
                (screen.styled("unknown", .attention), "the address of `endpoint` is not tested yet")
            case nil: (screen.styled("unknown", .attention), unknownRoles)
            }
        return detail.isEmpty ? word : "\(word) (\(detail))"
    }

    /// What the loss of one node would cost now. Roles with the same cost are named together.
    var lossCosts: String {
        status.lossCosts.grouped(by: \.text).map { text, costs in
            "a \(costs.map(\.role.rawValue).joined(separator: " or ")) node: \(text)"
        }.joined(separator: "; ").or("not known until the groups serve and no change is pending")
    }

    /// Names the roles of which it is not known whether a group answers.
    private var unknownRoles: String {
        status.service.capacity.filter { $0.serving == 0 }
            .map { "no data on \($0.role == .router ? "the router" : "a \($0.role) group")" }
            .joined(separator: ", ")
            .or("\(status.node) has not heard yet from the leader what runs")
    }

    /// The time of the next launch, if there is one, and the current problem or the address of the group.
    func detail(of group: ClusterStatus.Group, or place: String) -> String {
        let why = group.why.or(place)
        guard let next = screen.text(ofLaunch: group.availability.nextLaunch) else {
            return why
        }
        return "next launch \(next): \(why)"
    }
}

extension Screen {
    /// For example `in 4 s`. Nil if no launch is scheduled.
    func text(ofLaunch time: WallTime?) -> String? {
        time.map { $0 > now ? "in \(shortDuration($0 - now))" : "now" }
    }

    /// The last end of a group, if it came after the last failure and had another reason: a restart of the transfer
    /// store, a changed plan, or an operator's order.
    func text(of restart: RestartSummary?, after failure: ClusterStatus.Failure?) -> String? {
        guard let restart, [.dependency, .planChanged, .byOperator].contains(restart.cause),
            failure.map({ restart.endedGeneration.value > $0.generation }) ?? true
        else { return nil }
        return "last restart: generation \(restart.endedGeneration), \(restart.why), "
            + "\(age(of: restart.detectedAt)) ago; no failure of its own"
    }
}

extension Table.Cell {
    /// The state of a group. If the state does not show whether the group answers requests, this is added.
    static func state(of group: ClusterStatus.Group) -> Table.Cell {
        let word =
            switch (group.state, group.availability.serving) {
            case (.degraded, true?): "degraded, serves"
            case (.degraded, false?): "degraded, down"
            case (.ready, nil) where group.availability.isStale, (.degraded, nil) where group.availability.isStale:
                "unwatched"
            default: group.state.rawValue
            }
        return Table.Cell(word, Style(state: group.state))
    }
}

extension LossCost {
    fileprivate var text: String {
        let time = loadSeconds.map { " (\(shortDuration(.seconds($0 * Double(loadsWithoutAnswer)))))" } ?? ""
        let outage =
            loadsWithoutAnswer == 0 ? "no outage" : "no answer for \(counted(loadsWithoutAnswer, "load"))\(time)"
        return switch outcome {
        case .full: "\(outage), then as now"
        case .reduced: "\(outage), then fewer groups"
        case .fallback: "\(outage), then the fallback"
        case .outage: "no answer until it is back"
        }
    }
}
