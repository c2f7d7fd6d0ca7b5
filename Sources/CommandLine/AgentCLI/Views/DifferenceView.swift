// The text output of `glm-agent plan --diff FILE`. It first shows which groups would restart. Then it shows the changed
// environment variables and arguments of every rank.

import Base
import ClusterState
import Node
import Planning

struct DifferenceView {
    let answer: DeploymentDifference
    var screen = Screen()

    var text: String {
        var lines = summary
        if answer.from != answer.profile {
            lines.append("the profile changes from \(answer.from ?? "none") to \(answer.profile)")
        }
        for change in answer.settings where change.setting != "profile" {
            lines.append(
                "\(change.setting): \(change.old ?? "nothing") -> \(change.new ?? "nothing")"
                    .printable)
        }
        for group in answer.groups { lines += [""] + describe(group) }
        return lines.text
    }

    private func describe(_ group: DeploymentDifference.Group) -> [String] {
        let name = group.group
        switch group.change {
        case .none: return ["\(name) goes on: every byte of its launch stays the same"]
        case .ends: return ["\(name) ends: the new deployment has no such group"]
        case .starts, .restarts:
            return ["\(name) \(group.change.rawValue) (generation \(group.generation.shown))"]
                + group.ranks.flatMap(describe)
        }
    }

    private func describe(_ rank: DeploymentDifference.Rank) -> [String] {
        let node = rank.node?.name ?? "no node"
        let moved = rank.oldNode.map { $0 == rank.node ? "" : " (now on \($0))" } ?? ""
        let parts =
            changes(rank.difference.environment, "environment")
            + changes(rank.difference.arguments, "command") + changes(rank.difference.host, "host")
        return ["  rank \(rank.rank) on \(node)\(moved)"]
            + (parts.isEmpty ? ["    no byte differs"] : parts)
    }

    private func changes(_ changes: [WordChange], _ title: String) -> [String] {
        guard !changes.isEmpty else { return [] }
        return ["    \(title)"]
            + changes.flatMap { change -> [String] in
                // A changed value is hard to understand without the option before it.
                let after = title == "command" ? change.after.map { ["        \($0)"] } : nil
                return (after ?? []) + change.old.map { screen.styled("      - \($0)", .bad) }
                    + change.new.map { screen.styled("      + \($0)", .good) }
            }
    }

    /// The groups with this kind of change.
    func groups(_ change: DeploymentDifference.Change) -> [GroupName] {
        answer.groups.filter { $0.change == change }.map(\.group)
    }

    /// Which groups restart, and what users notice.
    var summary: [String] {
        let restarting = groups(.restarts)
        guard !restarting.isEmpty else { return ["nothing that runs would restart"] }
        func list(_ names: [GroupName]) -> String { names.map(\.name).joined(separator: ", ") }
        var lines = [
            "would restart one at a time, each when the previous group serves: "
                + list(restarting)
        ]
        let with = answer.restartWithTheStore
        let untouched = groups(.none).filter { !with.contains($0) }
        if !untouched.isEmpty {
            lines.append("would go on without a restart: \(list(untouched))")
        }
        if let owner = answer.storeOwner {
            if !with.isEmpty {
                lines.append(
                    "would restart with \(owner), whose transfer store they share: \(list(with))")
            } else if restarting.contains(owner), restarting.count > 1 {
                lines.append(
                    "exception: the groups that use the transfer store of \(owner) restart together with it"
                )
            }
        }
        let staying = answer.groups.filter { $0.change != .ends }.map(\.group)
        let outage = staying.outage(ending: restarting + with)?.text
        return lines + (outage.map { [$0] } ?? [])
    }
}
