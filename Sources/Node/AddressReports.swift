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
