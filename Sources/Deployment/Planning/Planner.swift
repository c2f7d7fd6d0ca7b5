// Assigns ranks to nodes. The rules, the most important first (Protocols/planning.md):
//  1. A rank stays on its node while the node is usable.
//  2. If the node is not usable, the rank moves to a usable node with free capacity. No other rank moves.
//  3. New ranks go to usable nodes in the configured order, then to unusable nodes. The group waits for those.
//  4. All nodes of a group are in the same super pod, if the super pods are known.
// The planner is a pure function: the same profile, candidates and previous plan give the same plan on every node.

public import Base
public import Profiles

/// Assigns the groups of a profile to nodes.
public enum Planner {
    /// Makes the plan for these candidates.
    ///
    /// - Parameters:
    ///   - profile: the profile to place.
    ///   - candidates: the configured nodes, in the configured order.
    ///   - previous: the current plan, even if it has another profile. The planner keeps what still fits.
    ///   - epoch: the epoch for a changed plan.
    ///   - agentPorts: the ports that the agent uses on every node.
    /// - Returns: `previous` if nothing changes, else a plan with the new `epoch`, or the reason why there is no plan.
    public static func plan(
        profile: Profile, candidates: [Candidate], previous: Plan?, epoch: Epoch,
        agentPorts: [UInt16] = [7600, 7601]
    ) -> Result<Plan, PlanFailure> {
        let search = PlacementSearch(shapes: profile.groupShapes, candidates: candidates)
        let agent = agentPorts.map { PortClaim(Int($0)...Int($0), "the agent") }
        if let failure = PlanFailure(search.claims.joined() + profile.routerClaims, agent) {
            return .failure(failure)
        }
        guard let placement = search.place(keeping: previous) else {
            return .failure(search.failure())
        }
        let engines = search.engineGroups(placement)
        var groups = engines
        if profile.store?.process == .standalone, let store = engines.first?.store {
            groups.append(PlannedGroup(.store, on: engines[0].ranks[0], http: store, store: store))
        }
        if let router = profile.router {
            func collision(on node: Int) -> PlanFailure? {
                PlanFailure(
                    profile.routerClaims, placement.groups[node].flatMap { search.claims[$0] })
            }
            let preferred = search.routerNodes(placement, previous)
            let node = preferred.first { collision(on: $0) == nil } ?? preferred[0]
            if let failure = collision(on: node) { return .failure(failure) }
            let rank = candidates[node].rank
            let bound = Template(router.host).expanded(["address": rank.address])
            let host = ["0.0.0.0", "::", ""].contains(bound) ? rank.address : bound
            var group = PlannedGroup(.router, on: rank, http: endpoint(host, router.port))
            group.workers = engines.map(PlannedWorker.init)
            groups.append(group)
        }
        // A node that runs only the router is a spare too, because its devices are free.
        let spares = zip(candidates, placement.groups).filter { $0.isAvailable && $1.isEmpty }.map {
            $0.0.node
        }
        if let previous, previous.groups == groups, previous.spares == spares {
            return .success(previous)
        }
        return .success(Plan(epoch: epoch, groups: groups, spares: spares))
    }
}

extension PlacementSearch {
    fileprivate func engineGroups(_ placement: Placement) -> [PlannedGroup] {
        let ranks = placement.holders.map { $0.compactMap { $0.map { candidates[$0].rank } } }
        let store = shapes.first?.storePort.map { endpoint(ranks[0][0].address, $0) }
        return zip(shapes, ranks).map { shape, ranks in
            let onMaster = { endpoint(ranks[0].address, $0) }
            return PlannedGroup(
                name: shape.name, role: shape.role, index: shape.index, ranks: ranks,
                distInit: shape.distInitPort.map(onMaster), http: onMaster(shape.httpPort),
                bootstrap: shape.bootstrapPort.map(onMaster), store: store)
        }
    }

    /// The nodes for the router, the best first: its current node, the node of a prefill group's rank 0, then any
    /// usable node without a cordon. If no node is usable: its current node, then the nodes of rank 0.
    fileprivate func routerNodes(_ placement: Placement, _ previous: Plan?) -> [Int] {
        let held = previous?.groups.first { $0.role == .router }?.ranks.first?.node
        let current = candidates.indices.filter { candidates[$0].node == held }
        let masters = zip(shapes, placement.holders).compactMap {
            $0.role == .prefill ? $1[0] : nil
        }
        let others = (masters + Array(candidates.indices)).filter { candidates[$0].isAvailable }
        let usable = current.filter { candidates[$0].keepsRanks } + others
        return usable.isEmpty ? current + masters : usable
    }
}

/// The validation of the profile has checked the range of the port.
private func endpoint(_ host: String, _ port: Int) -> Endpoint {
    Endpoint(host: host, port: UInt16(port))
}

extension PlannedGroup {
    /// The router or the transfer store.
    fileprivate init(_ role: Role, on rank: PlannedRank, http: Endpoint, store: Endpoint? = nil) {
        self.init(
            name: GroupName(role.rawValue), role: role, index: 0, ranks: [rank], distInit: nil,
            http: http, bootstrap: nil, store: store)
    }
}

extension PlanFailure {
    /// The first collision between two lists of ports. Nil if there is none.
    init?(_ claims: [PortClaim], _ others: [PortClaim]) {
        guard let (own, other, port) = claims.collision(with: others) else { return nil }
        self = .portCollision(first: own.purpose, second: other.purpose, port: port)
    }
}
