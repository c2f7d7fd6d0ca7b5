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
    ///   - previous: the current plan, even if it is for another deployment. What still fits stays.
    /// - Returns: a plan with the epoch after that of `previous`.
    public static func schedule(
        _ deployment: Deployment, on candidates: [Candidate], keeping previous: Plan? = nil
    ) -> Plan {
        var draft = Draft(deployment.profile, candidates, previous)
        draft.addEngines()
        draft.addStore()
        draft.addRouters()
        var plan = draft.plan
        for (index, group) in plan.groups.enumerated() {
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
    public func plan(on candidates: [Candidate], agentPorts: [UInt16] = []) throws(PlanFailure)
        -> Plan
    {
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
    private let previous: Plan?
    private let search: PlacementSearch
    private let placement: Placement
    private(set) var plan: Plan

    init(_ profile: Profile, _ candidates: [Candidate], _ previous: Plan?) {
        (self.profile, self.candidates, self.previous) = (profile, candidates, previous)
        search = PlacementSearch(shapes: profile.groupShapes, candidates: candidates)
        placement = search.place(keeping: previous)
        // A node that runs only a router is a spare too, because its devices are free.
        let spares = zip(candidates, placement.groups).filter {
            $0.eligibility == .eligible && $1.isEmpty
        }
        plan = Plan(
            epoch: (previous?.epoch ?? .none).next, groups: [], spares: spares.map(\.0.node))
    }

    /// The owner of the transfer store. Nil if the profile has no store.
    private var storeOwner: GroupName? {
        profile.store.flatMap {
            $0.process == .standalone ? Role.store.group(0) : search.shapes.first?.name
        }
    }

    /// The store is beside rank 0 of the first group. It keeps its address while that group has no nodes. A store in its
    /// own process also stays while its node keeps its ranks, because all engines would restart with it.
    private var store: Endpoint? {
        guard let port = profile.store?.port else { return nil }
        let masters = placement.holders.map { $0[0].map { candidates[$0].address } }
        let held =
            profile.store?.process == .standalone
            ? previous?.nodes(of: Role.store.group(0)).first : nil
        if let node = candidates.first(where: { $0.node == held && $0.keepsRanks }) {
            return endpoint(node.address, port)
        }
        let kept = previous?.groups.compactMap(\.store).first?.host
        return (masters.prefix(1) + [kept] + masters).compactMap { $0 }.first.map {
            endpoint($0, port)
        }
    }

    mutating func addEngines() {
        let store = store
        let failure = placement.isComplete ? nil : search.failure(of: placement, keeping: previous)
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
                        bootstrap: shape.bootstrapPort.map(onMaster), store: store,
                        needs: [storeOwner].compactMap { $0 }.filter { $0 != shape.name }))
            }
        }
    }

    mutating func addStore() {
        guard profile.store?.process == .standalone else { return }
        let node = candidates.first { $0.address == store?.host && $0.eligibility != .unusable }
        guard let store, let node else {
            let reason = plan.unplaced.first?.reason ?? .notEnoughNodes(needed: 1, usable: 0)
            return leaveOut(Role.store.group(0), .store, because: reason)
        }
        plan.groups.append(Assignment(.store, 0, on: node.rank, http: store, store: store))
    }

    /// Each router gets another node. The routers that can stay are served first, so that no other takes their node.
    mutating func addRouters() {
        guard let router = profile.router else { return }
        let held = (0..<router.groups).map { index in
            let node = previous?.group(Role.router.group(index))?.ranks.first?.node
            return candidates.firstIndex { $0.node == node && $0.eligibility != .unusable }
                .flatMap { collision(on: $0) == nil ? $0 : nil }
        }
        let masters = placement.holders.compactMap { $0.first.flatMap { $0 } }
        let others = (masters + candidates.indices).uniqued.filter { !held.contains($0) }
        var free = others.filter {
            candidates[$0].eligibility == .eligible && collision(on: $0) == nil
        }[...]
        for (index, held) in held.enumerated() {
            let stays = held.map { candidates[$0].keepsRanks } == true
            guard let node = stays ? held : free.popFirst() ?? held else {
                let shortage = PlanFailure.notEnoughNodes(
                    needed: router.groups, usable: plan.routers.count)
                leaveOut(
                    Role.router.group(index), .router,
                    because: others.lazy.compactMap(collision).first ?? shortage)
                continue
            }
            let rank = candidates[node].rank
            let bound = Template(router.host).expanded(["address": rank.address])
            let host = ["0.0.0.0", "::", ""].contains(bound) ? rank.address : bound
            plan.groups.append(
                Assignment(.router, index, on: rank, http: endpoint(host, router.port)))
        }
    }

    /// The collision between a router and the engines of a node.
    private func collision(on node: Int) -> PlanFailure? {
        PlanFailure(profile.routerClaims, placement.groups[node].flatMap { search.claims[$0] })
    }

    private mutating func leaveOut(_ name: GroupName, _ role: Role, because reason: PlanFailure) {
        plan.unplaced.append(
            UnplacedGroup(
                name: name, role: role, formerNodes: previous?.nodes(of: name) ?? [], reason: reason
            ))
    }
}

/// The validation of the profile has checked the range of the port.
private func endpoint(_ host: String, _ port: Int) -> Endpoint {
    Endpoint(host: host, port: UInt16(clamping: port))
}

extension Assignment {
    /// A router or the transfer store.
    fileprivate init(
        _ role: Role, _ index: Int, on rank: PlannedRank, http: Endpoint, store: Endpoint? = nil
    ) {
        self.init(
            name: role.group(index), role: role, index: index, ranks: [rank], distInit: nil,
            http: http, bootstrap: nil, store: store)
    }
}
