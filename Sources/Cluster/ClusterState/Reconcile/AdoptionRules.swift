// Engines that the agreed state does not know may serve, so no node ends them by itself. The leader takes over each
// such generation whose ranks all run, and ends a generation that can no longer serve.

import Base
import Planning
import Profiles
import Supervision

struct AdoptionRules: Rules {
    let situation: Situation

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
        if !isWhole {
            // If rank 0 runs, the engine may serve, and loading it again may take longer than this wait.
            let holders = awaitedNodes(for: orphan, includingSilentHosts: orphan.holders[.master] != nil)
            guard holders.isEmpty else { return .holders(holders) }
        }
        if let owner = plan.storeOwner, owner != name, plan.group(name)?.store != nil {
            let mayHaveOrphan = state.record(of: owner).generation == .none && !awaitedNodes(for: orphan).isEmpty
            if hasOrphan(owner) || mayHaveOrphan { return .storeOwner(owner) }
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

    /// The nodes that have not reported, and may run engines that an orphan needs.
    private func awaitedNodes(for orphan: Orphan, includingSilentHosts: Bool = false) -> [NodeID] {
        seen.unreported.sorted().filter { node in
            guard let absence = seen.absences[node] else { return true }
            guard absence.hostAnswers || includingSilentHosts else { return false }
            let wait = GroupWait.lostLaunch(orphan.id.group, orphan.id.generation, .holders([node]))
            return !isOver(wait, of: orphan.id.group, after: absence.duration)
        }
    }
}
