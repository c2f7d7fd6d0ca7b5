// A short status for small terminals, with one line per group, so that an outage is always visible.

import Node
import Shell
import Supervision

extension StatusView {
    /// The groups and the router, those with the most serious problems first.
    var overview: [String] {
        let groups = Self.sorted(status.allGroups)
        var table = Table("GROUP", "STATE", "DETAIL")
        for group in groups {
            table.add(group.name, Table.Cell.state(of: group), detail(of: group, or: ""))
        }
        return groups.isEmpty ? [] : table.lines(colour: screen.colour)
    }

    /// The engine groups, those with the most serious problems first.
    var sortedGroups: [ClusterStatus.Group] { Self.sorted(status.groups) }

    /// Groups with equally serious problems keep the order of the plan.
    private static func sorted(_ groups: [ClusterStatus.Group]) -> [ClusterStatus.Group] {
        groups.sorted { level($0) < level($1) }
    }

    /// The urgency of a group's state. 0 is the most urgent.
    private static func level(_ group: ClusterStatus.Group) -> Int {
        switch (group.state, group.availability.serving) {
        case (.failed, _): 0
        // An operator stopped the group intentionally.
        case (.stopped, _): 3
        case (_, false?): 1
        case (_, nil): 2
        case (.ready, _): 5
        default: 4
        }
    }

    /// Cuts a line to the width of the terminal.
    func cut(_ line: String) -> String {
        guard let width = screen.width, line.columns > width else { return line }
        return (line.wrapped(to: width - 2).first ?? "") + " …"
    }
}
