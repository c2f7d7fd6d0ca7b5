// The text output of `glm-agent plan` and `glm-agent members`.

import Ascend
import Base
import ControlAPI
import Doctor
import Node
import Shell

/// The committed plan as lines of text.
struct PlanView {
    let plan: PlanAnswer
    var screen = Screen()

    var text: String {
        guard !plan.groups.isEmpty else { return (["no plan yet"] + plan.explanation).text }
        var table = Table("GROUP", "RANK#", "NODE", "ADDRESS", "SERVES", "MEETS AT", "BOOTSTRAP", "STORE")
        for group in plan.groups {
            for rank in group.ranks {
                let first = rank.rank == 0 ? group : nil
                table.add(
                    first?.name, rank.rank, rank.node, rank.address, first?.url, first?.distInit,
                    first?.bootstrap, first?.store)
            }
        }
        let heading = "epoch \(plan.epoch) of \(plan.profile ?? "no profile")"
        let spares = "spares: " + plan.spares.joined(separator: ", ").or("none")
        return paragraphs([heading], screen.lines(table), [spares], plan.explanation)
    }
}

/// The members as lines of text.
struct MembersView {
    let answer: MembersAnswer
    var screen = Screen()

    var text: String {
        var table = Table(
            "NODE", "ADDRESS", "ROLE", "STATE", "SINCE", "DIES#", "NOT OK", "HELD", "SUPER POD", "SERVER#", "SOFTWARE")
        for member in answer.members {
            let inventory = member.inventory
            // A question mark means that the member could not determine the number.
            func cell(_ number: Int?) -> String {
                inventory == nil ? "" : number.shown.or("?")
            }
            table.add(
                member.node, member.address,
                member.node == answer.leader ? "leader" : member.role.rawValue,
                Table.Cell.member(member), screen.age(of: member.since), cell(inventory?.dieCount),
                dies(inventory?.unhealthyDies), dies(inventory?.heldDies),
                cell(inventory?.superPodID), cell(inventory?.serverIndex), inventory?.software ?? ""
            )
        }
        // Nodes with the same differences share one line.
        let differences = answer.members.grouped(by: \.fileDifferences).compactMap {
            text, members in
            text.map { "\(members.map(\.node).joined(separator: ", ")): \($0.printable)" }
        }
        let tokens = answer.joinTokens.map {
            """
            \($0.node) has an open join token until \($0.expires). \
            To withdraw it: glm-agent members join-token \($0.node) --lifetime 1s
            """
        }
        return (screen.lines(table) + differences + tokens).text
    }

    private func dies(_ dies: [DieID]?) -> String {
        guard let dies, !dies.isEmpty else { return "" }
        return dies.shown
    }
}
