// Engines that the agreed state does not know may serve, so no node ends them by itself. The leader takes over each
// such generation whose ranks all run, and ends a generation that can no longer serve.

import Base
import Planning
import Profiles
import Supervision

struct AdoptionRules: Rules {
    let situation: Situation
    let isPlanCurrent: Bool

    func adoptOrphans(_ next: inout ReplicatedState) {
        // A node that is in reach will soon report, and may have more ranks.
        let hasAllReports = seen.unreported.allSatisfy { seen.absences[$0] != nil }
        for orphan in seen.orphans {
            let id = orphan.id
            let awaited = wait(for: orphan)
            situation.waits[id.group] = Wait(.waiting, .waits(.lostLaunch(id.group, id.generation, awaited)))
            guard hasAllReports else { continue }
            switch awaited {
            case .number: next.adopt(id, nil, of: orphan.cluster, stamp)
            case .agreement: next.adopt(id, assignment(of: orphan), of: orphan.cluster, stamp)
            case .firstPlan, .startOrder, .holders, .storeOwner, .placement: break
            }
        }
    }

    private func wait(for orphan: Orphan) -> AdoptionWait {
        let name = orphan.id.group
        guard let plan = state.plan else { return .firstPlan }
        guard !orphan.holders.isEmpty else { return .number }
        guard state.isWanted, !state.record(of: name).isStoppedByOperator else {
            return .startOrder
        }
        let role = plan.wanted.first { $0.name == name }?.role
        let isWhole = hasAllRanks(orphan, as: role)
        guard isWhole || orphan.silent.isEmpty else { return .holders(orphan.silent) }
        if let owner = plan.storeOwner, owner != name, plan.group(name)?.store != nil, mayHaveOrphan(owner) {
            return .storeOwner(owner)
        }
        // The next plan places an engine where it runs. It does the same for a router if the node may keep it.
        let isMisplaced = isWhole && assignment(of: orphan) == nil && role?.isEngine == true
        return isMisplaced || !isPlanCurrent ? .placement : .agreement
    }

    private func hasAllRanks(_ orphan: Orphan, as role: Role?) -> Bool {
        guard let role else { return false }
        let size = deployment.profile.role(role)?.nodes ?? 1
        return (0..<size).allSatisfy { orphan.holders[NodeRank($0)] != nil }
    }

    /// The planned group, if all its ranks run where the plan has them.
    private func assignment(of orphan: Orphan) -> Assignment? {
        guard let planned = state.plan?.group(orphan.id.group) else { return nil }
        let runs = planned.nodes.enumerated().allSatisfy { orphan.holders[NodeRank($0)] == $1 }
        return runs ? planned : nil
    }

    /// Whether a group has an orphan, or may have one on a host whose agent has not reported yet.
    private func mayHaveOrphan(_ name: GroupName) -> Bool {
        if hasOrphan(name) { return true }
        guard state.record(of: name).generation == .none else { return false }
        return seen.unreported.contains { node in
            guard let absence = seen.absences[node] else { return true }
            return absence.hostAnswers && !situation.hasPassed(Limits.adoption, absence.duration)
        }
    }
}
