// Engines that the agreed state does not know may serve, so no node ends them by itself. The leader takes over each
// such generation whose ranks all run, and ends a generation that can no longer serve.

import Base
import Planning
import Profiles
import Supervision

struct AdoptionRules: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    func adoptOrphans(_ next: inout ReplicatedState) {
        for orphan in seen.orphans {
            let (id, wait) = (orphan.id, wait(for: orphan))
            situation.decision.waits[id.group] = Wait(.waiting, .waits(.lostLaunch(id.group, id.generation, wait)))
            guard wait == .number || wait == .agreement, seen.unreported.allSatisfy({ seen.absences[$0] != nil })
            else { continue }
            next.adopt(id, wait == .number ? nil : assignment(of: orphan), of: orphan.cluster, stamp)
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
        let size = role.map { deployment.profile.role($0)?.nodes ?? 1 }
        let isWhole = size.map { (0..<$0).allSatisfy { orphan.holders[NodeRank($0)] != nil } } ?? false
        guard isWhole || orphan.silent.isEmpty else { return .holders(orphan.silent) }
        if let owner = plan.storeOwner, owner != name, plan.group(name)?.store != nil, mayHaveOrphan(owner) {
            return .storeOwner(owner)
        }
        // The next plan places an engine where it runs. It does the same for a router if the node may keep it.
        let isMisplaced = isWhole && assignment(of: orphan) == nil && role?.isEngine ?? false
        return isMisplaced || !situation.isPlanCurrent ? .placement : .agreement
    }

    /// The planned group, if all its ranks run where the plan has them.
    private func assignment(of orphan: Orphan) -> Assignment? {
        guard let planned = state.plan?.group(orphan.id.group) else { return nil }
        let runs = planned.nodes.enumerated().allSatisfy { orphan.holders[NodeRank($0)] == $1 }
        return runs ? planned : nil
    }

    /// Whether a group has an orphan, or may have one on a host whose agent has not reported yet.
    private func mayHaveOrphan(_ name: GroupName) -> Bool {
        hasOrphan(name)
            || state.record(of: name).generation == .none
                && seen.unreported.contains { node in
                    seen.absences[node].map {
                        $0.hostAnswers && $0.duration < GroupWait.adoptionLimit
                    } ?? true
                }
    }
}
