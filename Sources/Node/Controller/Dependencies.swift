// What a group needs from other groups. ClusterState has the rules of the transfer store and of MemFabric.
//
// A decode group forgets a prefill group only after heartbeats have failed. If the prefill group returned sooner at the
// same address, the decode group would take it for the old one.

import Base
import ClusterState
import Consensus
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// What a group needs from other groups and from its nodes.
struct Dependencies: ClusterReader {
    let nodes: SchedulerInput
    let conditions: Conditions
    let isPlanCurrent: Bool

    var cluster: ClusterKnowledge { nodes.cluster }

    // MARK: - Running generations

    /// What a running generation has lost. Orders come first, because they may be the reason why its store ended.
    func lostDependencies(of record: GroupRecord) -> [EndReason] {
        [
            revokedRank(record), forcedOut(record), state.lostDependency(of: record),
            changedSoftware(record),
        ]
        .compactMap { $0 }
    }

    /// Why a generation must end: one of its nodes is revoked. Its engine may still answer, but must get no requests.
    private func revokedRank(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running else { return nil }
        for departure in state.roster.departures where departure.credential.isRevoked {
            let node = departure.node.node
            guard let rank = record.launched?.rank(of: node) else { continue }
            return .revoked(RankPlace(rank, on: node))
        }
        return nil
    }

    /// Why a generation must end because a node is drained by force and no spare can take its rank. Nil while another
    /// plan is under way, because that plan may have a spare.
    private func forcedOut(_ record: GroupRecord) -> EndReason? {
        guard isPlanCurrent, record.phase == .running,
            let (node, rank) = state.cordonedRank(of: record.launched, .force),
            state.plan?.group(record.name)?.ranks.contains(where: { nodes.isUnfit($0.node) })
                != false
        else { return nil }
        return .forcedOut(RankPlace(rank, on: node))
    }

    /// Why a generation must end before all its ranks have started: a node no longer has the software that the gate
    /// found. This is no failure. The next examination tells what has changed.
    private func changedSoftware(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let group = record.launched else { return nil }
        for (index, node) in group.nodes.enumerated()
        where reports[node]?[record.shard(NodeRank(index))]?.reason == .softwareChanged {
            return .softwareChanged(on: node)
        }
        return nil
    }

    // MARK: - Launches

    /// What must happen before a launch, in this order: the nodes must be free, and the
    /// groups that it uses must run.
    func prerequisites(of group: Assignment?, _ record: GroupRecord) -> [GroupWait] {
        [
            unreportedHolder(record),
            group.flatMap(occupants), group.flatMap(storePrerequisite),
            group?.role == .router ? routerPrerequisite : nil,
        ].compactMap { $0 }
    }

    /// Why the launch waits for the report of a node. A node may still run an older generation until it reports that it
    /// knows the end of that generation. The wait for a silent node is limited, unless the node held a rank of the last
    /// generation.
    private func unreportedHolder(_ record: GroupRecord) -> GroupWait? {
        for node in view.presentContacts {
            let held = record.launched?.rank(of: node) != nil
            if let report = reports[node] {
                let ended = view.agreed.endings[record.name] ?? .zero
                if held, report.applied < ended { return .staleReport(node) }
            } else {
                let since = max(
                    cluster.reportTimes.since, view.nodes.memberships[node]?.since ?? .zero)
                if held || now < since + timing.planGrace {
                    return .firstReport(node)
                }
            }
        }
        return nil
    }

    /// The router waits until one group of every role serves. Before that it could only answer with errors.
    private var routerPrerequisite: GroupWait? {
        let workers = state.plan?.wanted.filter { $0.role.isEngine } ?? []
        for role in Role.allCases {
            let ofRole = workers.filter { $0.role == role }
            let serves = ofRole.contains {
                state.serves($0.name) { conditions[$0]?.serves } == true
            }
            if !ofRole.isEmpty && !serves { return .role(role) }
        }
        return nil
    }

    /// The shards of other generations that must leave the nodes of a group.
    private func occupants(of group: Assignment) -> GroupWait? {
        let shards = state.occupants(of: group).flatMap { record in
            group.nodes.compactMap { node in
                record.launched?.rank(of: node).map { Leftover(record.shard($0), on: node) }
            }
        }
        return shards.isEmpty ? nil : .leftovers(shards)
    }

    /// A new store also waits until no process of a group that used the old one is left.
    private func storePrerequisite(of group: Assignment) -> GroupWait? {
        state.awaitedStore(of: group)
            ?? state.sharers(ofStoreIn: group.name).first { sharer in
                state.predecessors.contains { $0.name == sharer }
                    || !cluster.leftovers(of: sharer, state.record(of: sharer)).isEmpty
            }.map { .storeSharer($0) }
    }

    /// How long a prefill group must be gone before its next generation starts. Nil if no running decode group can have
    /// known it. A decode group that was launched with a newer store did not know it.
    func silence(before group: Assignment?, _ record: GroupRecord) -> Duration? {
        guard let group, group.role == .prefill, record.generation > .none,
            group.ranks[0] == record.launched?.ranks[0], let plan = state.plan,
            plan.groups.contains(where: {
                let decode = state.record(of: $0.name)
                let mayHaveMet =
                    record.servesSince == nil || decode.pairing.partners.contains(record.name)
                return $0.role == .decode && decode.phase == .running
                    && (decode.hasServed && mayHaveMet || state.sharesStore)
                    && decode.storeGeneration == record.storeGeneration
                    && decode.pairing.dueEnd == nil
            })
        else { return nil }
        return state.deployment?.profile.decodeHeartbeatTimeout
    }
}
