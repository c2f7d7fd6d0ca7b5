// Shows whether groups serve. It distinguishes a group that nobody can observe from one that is down, and shows when a
// group is launched next.

import Base
import ClusterState
import Node
import Supervision

extension StatusView {
    /// Whether the cluster answers requests, even if it has other problems.
    var serving: String {
        switch status.serving {
        case true?: screen.styled("yes", .good)
        case false?: "\(screen.styled("no", .bad)) (\(silent(where: false)))"
        case nil: "\(screen.styled("unknown", .attention)) (\(silent(where: nil)))"
        }
    }

    /// Names the roles in which no group answers. If `serving` is nil, names those for which this is unknown.
    private func silent(where serving: Bool?) -> String {
        let groups = status.allGroups.filter { $0.role != .store }
        let noView = "\(status.node) has not heard yet from the leader what runs"
        guard !groups.isEmpty else { return serving == nil ? noView : "no group is planned" }
        let ofRole = Dictionary(grouping: groups, by: \.role)
        let roles = groups.map(\.role).uniqued.filter { role in
            let answers = (ofRole[role] ?? []).map(\.availability.serving)
            return !answers.contains(true) && answers.contains(nil) == (serving == nil)
        }
        guard !roles.isEmpty else { return noView }
        return roles.map { role in
            let isRouter = role == .router
            guard serving == false else {
                return "no data on \(isRouter ? "the router" : "a \(role) group")"
            }
            return isRouter ? "the router does not answer" : "no \(role) group answers"
        }.joined(separator: ", ")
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
            case (.ready, nil) where group.availability.isStale,
                (.degraded, nil) where group.availability.isStale:
                "unwatched"
            default: group.state.rawValue
            }
        return Table.Cell(word, Style(state: group.state))
    }
}
