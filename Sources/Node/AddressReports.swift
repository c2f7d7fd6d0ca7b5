// What the nodes of the routers say about the floating address.

import Base
import ClusterState
import Planning
import Supervision
import WireProtocol

/// What the node of one router says.
struct AddressReport: Hashable {
    let router: GroupName
    let node: NodeID
    let state: AddressState
}

extension NodePart {
    /// The address that must answer. Nil without routers, and while the routers change to another address.
    var floatingAddress: Endpoint? {
        guard state.running.contains(where: { $0.role == .router }), !isAddressChanging else { return nil }
        return state.deployment?.endpoint?.address
    }

    /// Whether a router still runs without the wanted floating address.
    var isAddressChanging: Bool {
        guard let address = state.deployment?.endpoint?.address else { return false }
        return state.running.contains {
            $0.role == .router
                && (state.deployment(ofRevision: $0.revision) ?? state.deployment)?.endpoint?.address != address
        }
    }

    var readyRouters: [Instance] { state.current.filter { $0.role == .router && summary(of: $0)?.condition == .ready } }

    /// What the tests of other nodes say about the address. Nothing speaks against a service without one.
    var addressAnswers: Answer { leaderView.address?.answers ?? .yes }

    /// In the plan's order. Routers without a current report are left out.
    var addressReports: [AddressReport] {
        (state.plan?.wanted ?? []).filter { $0.role == .router }.compactMap { router in
            guard let instance = state.latest(of: router.name), let node = instance.nodes.first,
                absentSince(node) == nil,
                let found = view.reports[node]?[instance.shard(.master)]?.address
            else { return nil }
            return AddressReport(router: router.name, node: node, state: found)
        }
    }

    /// Whether the routers say that none of their nodes holds the address.
    var isAddressUnheld: Bool {
        let states = addressReports.map(\.state)
        return !states.isEmpty && !states.contains(where: \.isHeld) && !states.contains(.standby)
    }
}
