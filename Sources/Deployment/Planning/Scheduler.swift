// Assigns the groups of a deployment to nodes. The scheduler is a pure function: the same deployment, candidates and
// previous plan give the same plan on every node. Protocols/planning.md has its rules.

import Base
public import Profiles

/// Assigns groups to nodes.
public enum Scheduler {
    /// The plan for these candidates. A group gets all its nodes or none. The plan names the groups that do not fit.
    ///
    /// - Parameters:
    ///   - deployment: what is wanted.
    ///   - candidates: the nodes of the cluster, in the configured order.
    ///   - holdings: the nodes that the groups have now, even for another deployment. What still fits stays.
    /// - Returns: a plan with the epoch after that of `holdings`.
    public static func schedule(
        _ deployment: Deployment, on candidates: [Candidate], keeping holdings: Holdings = Holdings()
    ) -> Plan {
        let profile = deployment.profile
        var plan = Draft(profile, candidates, holdings, recovering: .unusable).plan
        /// 0 if each role can start, 1 if all groups of one are down on unfit nodes, and 2 if one has no nodes.
        func shortage(in plan: Plan) -> Int {
            guard holdings.missingRoles(in: plan, of: profile).isEmpty else { return 2 }
            var startable: Plan = plan
            startable.groups.removeAll { group in
                candidates.contains { $0.refusedGroups.contains(group.name) && group.rank(of: $0.node) != nil }
            }
            return holdings.missingRoles(in: startable, of: profile).isEmpty ? 0 : 1
        }
        if candidates.contains(where: { $0.eligibility == .recovering }), shortage(in: plan) > 0 {
            let second = Draft(profile, candidates, holdings, recovering: .avoided).plan
            if shortage(in: second) < shortage(in: plan) { plan = second }
        }

        for (index, group) in plan.groups.enumerated() {
            plan.groups[index] = holdings.routers.assigned(to: group, in: deployment)
            plan.groups[index].launchHash = LaunchHash(of: group, in: deployment)
        }
        return plan
    }
}

extension Profile {
    /// The first plan of this profile, for commands that run without a cluster.
    ///
    /// - Parameters:
    ///   - candidates: the nodes, in the configured order.
    ///   - agentPorts: the ports that the agent uses on every node, if they differ from the default.
    /// - Returns: a plan in which every group has its nodes.
    /// - Throws: why the first group without nodes does not fit.
    public func plan(on candidates: [Candidate], agentPorts: [UInt16] = []) throws(PlanFailure) -> Plan {
        let agent = agentPorts.map { PortClaim(Int($0)...Int($0), "the agent") }
        let claims = groupShapes.flatMap { $0.claims(ofMaster: true) } + routerClaims
        if let failure = PlanFailure(claims, agent) { throw failure }
        let deployment = Deployment(profile: self, modelPath: "", engine: .sglang)
        let plan = Scheduler.schedule(deployment, on: candidates)
        if let unplaced = plan.unplaced.first { throw unplaced.reason }
        return plan
    }
}

/// A plan while the scheduler makes it.
private struct Draft {
    private let profile: Profile
    private let candidates: [Candidate]
    private let holdings: Holdings
    private let search: PlacementSearch
    private let placement: Placement
    private(set) var plan: Plan

    /// `recovering` is how the engines treat a recovering node. A router or a store stays there, but does not move
    /// there.
    init(_ profile: Profile, _ candidates: [Candidate], _ holdings: Holdings, recovering: Candidate.Eligibility) {
        (self.profile, self.holdings) = (profile, holdings)
        self.candidates = candidates.treating(.recovering, as: .ineligible)
        search = PlacementSearch(
            shapes: profile.groupShapes, candidates: candidates.treating(.recovering, as: recovering))
        placement = search.place(keeping: holdings)
        // A node that runs only a router is a spare too, because its devices are free.
        let spares = zip(candidates, placement.groups).filter {
            $0.eligibility == .eligible && $1.isEmpty
        }
        plan = Plan(epoch: holdings.epoch.next, groups: [], spares: spares.map(\.0.node))
        let store = store
        addEngines(using: store)
        addStore(on: store?.host)
        addRouters()
    }

    private typealias Store = (host: String, owner: GroupName)

    /// Where the transfer store should run. It stays where it is while it can run there, because all engines restart
    /// when it moves. Otherwise it goes to rank 0 of the first prefill group that can start.
    private var store: Store? {
        guard let process = profile.store?.process, let first = search.shapes.first else {
            return nil
        }
        let placed = search.shapes.indices.filter(placement.isPlaced)
        let owners = placed.filter {
            process == .standalone || search.shapes[$0].role == first.role
        }
        let startable = owners.filter { search.canStart($0, in: placement) }
        let places: [Store] = (startable.isEmpty ? owners : startable).compactMap { group in
            placement.holders[group][0].map { (candidates[$0].address, search.shapes[group].name) }
        }
        let lastHost =
            holdings.storeHost
            ?? placed.first.flatMap { placement.holders[$0][0] }.map { candidates[$0].address }
        guard process == .standalone else {
            // A cluster that has lost its plan takes over running engines, and one of them has the store.
            let host = holdings.storeHost ?? places.first { holdings[$0.owner]?.activity == .serving }?.host
            return places.first { $0.host == host }
                ?? places.first { holdings[$0.owner]?.activity != .stopped } ?? places.first
                ?? lastHost.map { ($0, first.name) }
        }
        let name = Role.store.group(0)
        let held = candidates.first { $0.node == holdings[name]?.nodes.first && $0.keepsRanks }
        return (held?.address ?? places.first?.host ?? lastHost).map { ($0, name) }
    }

    private mutating func addEngines(using place: Store?) {
        var store = place
        // Nobody connects to a store that is not shared, so the engines keep the address that they have.
        if !holdings.isStoreShared, let host = holdings.storeHost, let owner = holdings.storeOwner,
            owner.role == place?.owner.role
        {
            store = (host, owner)
        }
        let address = store.flatMap { store in profile.store.map { endpoint(store.host, $0.port) } }
        let failure = placement.isComplete ? nil : search.failure(of: placement, keeping: holdings)
        for (shape, holders) in zip(search.shapes, placement.holders) {
            let ranks = holders.compactMap { $0.map { candidates[$0].rank } }
            if ranks.isEmpty, let failure {
                leaveOut(shape.name, shape.role, because: failure)
            } else {
                let onMaster = { endpoint(ranks[0].address, $0) }
                plan.groups.append(
                    Assignment(
                        name: shape.name, role: shape.role, index: shape.index, ranks: ranks,
                        distInit: shape.distInitPort.map(onMaster), http: onMaster(shape.httpPort),
                        bootstrap: shape.bootstrapPort.map(onMaster), store: address,
                        needs: [store?.owner].compactMap { $0 }.filter { $0 != shape.name }))
            }
        }
    }

    private mutating func addStore(on host: String?) {
        guard let store = profile.store, store.process == .standalone else { return }
        guard let node = candidates.first(where: { $0.address == host && $0.eligibility != .unusable }) else {
            let reason = plan.unplaced.first?.reason ?? .notEnoughNodes(needed: 1, usable: 0)
            return leaveOut(Role.store.group(0), .store, because: reason)
        }
        let address = endpoint(node.address, store.port)
        plan.groups.append(Assignment(.store, 0, on: node.rank, http: address, store: address))
    }

    /// Each router gets another node. The routers that can stay are served first, so that no other takes their node.
    private mutating func addRouters() {
        guard let router = profile.router else { return }
        let held = (0..<router.groups).map { index in
            let holding = holdings[Role.router.group(index)]
            let node = holding?.isAssigned == true ? holding?.nodes.first : nil
            return candidates.firstIndex { $0.node == node && $0.eligibility != .unusable && $0.mayRoute }
                .flatMap { collision(on: $0) == nil ? $0 : nil }
        }
        let masters = placement.holders.compactMap { $0.first.flatMap { $0 } }
        let others = (masters + candidates.indices).uniqued.filter { !held.contains($0) }
        var free = others.filter {
            candidates[$0].eligibility == .eligible && candidates[$0].mayRoute && collision(on: $0) == nil
        }[...]
        for (index, held) in held.enumerated() {
            let stays = held.map { keepsRouter(candidates[$0]) } == true
            guard let node = stays ? held : free.popFirst() ?? held else {
                let shortage = PlanFailure.notEnoughNodes(needed: router.groups, usable: plan.routers.count)
                leaveOut(
                    Role.router.group(index), .router, because: others.lazy.compactMap(collision).first ?? shortage)
                continue
            }
            let rank = candidates[node].rank
            let bound = Template(router.host).expanded(["address": rank.address])
            let host = ["0.0.0.0", "::", ""].contains(bound) ? rank.address : bound
            plan.groups.append(Assignment(.router, index, on: rank, http: endpoint(host, router.port)))
        }
    }

    /// What speaks against the engines of a node does not move a router that runs there, because a move cuts requests.
    private func keepsRouter(_ candidate: Candidate) -> Bool {
        guard candidate.eligibility == .avoided else { return candidate.keepsRanks }
        return holdings.routers.running.contains { $0.rank(of: candidate.node) != nil }
    }

    /// The collision between a router and the engines of a node.
    private func collision(on node: Int) -> PlanFailure? {
        PlanFailure(profile.routerClaims, placement.groups[node].flatMap { search.claims[$0] })
    }

    private mutating func leaveOut(_ name: GroupName, _ role: Role, because reason: PlanFailure) {
        plan.unplaced.append(
            UnplacedGroup(
                name: name, role: role, formerNodes: holdings[name]?.nodes.compactMap { $0 } ?? [], reason: reason
            ))
    }
}

/// The validation of the profile has checked the range of the port.
private func endpoint(_ host: String, _ port: Int) -> Endpoint {
    Endpoint(host: host, port: UInt16(clamping: port))
}

extension Assignment {
    /// A router or the transfer store.
    fileprivate init(_ role: Role, _ index: Int, on rank: PlannedRank, http: Endpoint, store: Endpoint? = nil) {
        self.init(
            name: role.group(index), role: role, index: index, ranks: [rank], distInit: nil,
            http: http, bootstrap: nil, store: store)
    }
}
