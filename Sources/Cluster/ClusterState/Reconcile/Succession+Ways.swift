// Where a successor loads, and whether the old instance keeps its traffic meanwhile. The preferred ways are, in this
// order: free nodes; the old instance ends first, if its role has other groups; nodes that are borrowed from another
// role; an interruption of the service.

import Base
import Planning
import Profiles
import Supervision

extension Succession {
    private enum Way: Equatable {
        /// These instances retire now.
        case step([Retirement])
        /// The role would have no nodes that can start it, even if the instance ended first.
        case needsSpare
        /// No request is answered while the successor loads.
        case interruption
    }

    func replace(_ next: Outdated, among engines: [Outdated], _ held: inout Held) -> [Retirement] {
        let isRouter = next.instance.role == .router
        let chosen = isRouter ? way(toReplaceRouter: next) : way(toReplace: next)
        switch chosen {
        case .step(let step): return step
        case .needsSpare:
            held[next.instance.name] = .spare
            return []
        case .interruption:
            guard !isRouter, next.replacement.reason == .deploymentChanged else { return interruption([next], &held) }
            // A group that would interrupt the service a second time for the same revision loads now too.
            let others = engines.filter { other in
                guard other.instance.id != next.instance.id, held[other.instance.name] == nil else { return false }
                return other.replacement.reason == .deploymentChanged && way(toReplace: other) == .interruption
            }
            return interruption([next] + others, &held)
        }
    }

    /// A way back that will interrupt the service anyway does not wait for the end of another outage.
    func joinsOutage(_ next: Outdated) -> Bool {
        guard !state.isServing, state.isRolledBack, next.instance.role.isEngine, next.replacement.strategy.mayInterrupt
        else {
            return false
        }
        return next.replacement.reason == .deploymentChanged && way(toReplace: next) == .interruption
    }

    private func way(toReplaceRouter next: Outdated) -> Way {
        let old = next.instance
        let canRedirect = seen.addressHolder?.canRedirect == true && deployment.endpoint?.address != nil
        let redirects = rollout.holdsAddress(old) && canRedirect
        if redirects || changesNodes(old) { return .step([Retirement(next, keepsTraffic: true)]) }
        let mayEndFirst = hasPeer(old) || next.replacement.reason == .workersChanged
        return mayEndFirst ? .step([Retirement(next, keepsTraffic: false)]) : .interruption
    }

    private func way(toReplace next: Outdated) -> Way {
        let old = next.instance
        let beside = [Retirement(next, keepsTraffic: true)]
        let endFirst = [Retirement(next, keepsTraffic: false)]
        // Without a router, clients would not find a successor at another address.
        let mayLoadBeside = state.plan?.has(.router) == true && !isInTheWay(old)
        let roomBeside = mayLoadBeside ? room(for: beside) : Room.lacking
        if roomBeside != .lacking, let first = prefillStep(before: next) { return first }
        if roomBeside == .free { return .step(beside) }
        if hasPeer(old) { return .step(endFirst) }
        if roomBeside == .borrowed { return .step(beside) }
        return lacksSpare(next) ? .needsSpare : .interruption
    }

    /// Whether no group of the role could start, even if the instance ended first.
    func lacksSpare(_ next: Outdated) -> Bool {
        let old: Instance = next.instance
        let planned: Plan = plan(after: [Retirement(next, keepsTraffic: false)])
        // A new deployment may make a node fit, and the gate examines all its groups before the first one ends.
        guard next.replacement.reason != .deploymentChanged else { return !planned.has(old.role) }
        return planned.groups.filter { $0.role == old.role }.allSatisfy { group in
            group.nodes.contains { node in
                !old.has(node) && state.taints(of: node, at: stamp.time).contains { $0.refuses(group.name) }
            }
        }
    }

    /// Whether another instance of the role answers if this one gets no more requests.
    private func hasPeer(_ old: Instance) -> Bool {
        state.instances.contains {
            $0.name != old.name && $0.role == old.role && rollout.isInUse($0)
        }
    }

    /// A decode successor needs a prefill group that can still meet its ranks. If there is none, and no room to load
    /// one at the same time, one prefill group is replaced first.
    private func prefillStep(before decode: Outdated) -> Way? {
        guard decode.instance.role == .decode else { return nil }
        let prefills = state.current.filter { $0.takesTraffic && $0.role == .prefill }
        let ranks = state.ranksOfNextLaunch(of: decode.instance.assignment)
        let limits = prefills.compactMap { state.rankLimit(of: $0, meeting: ranks) }
        let areAllAtLimit = limits.count == prefills.count
        guard areAllAtLimit, let first = prefills.first else { return nil }
        let strategy = decode.replacement.strategy
        let prefill: Outdated = (first, Replacement(limits[0], strategy))
        let decodeBeside = Retirement(decode, keepsTraffic: true)
        let prefillBeside = Retirement(prefill, keepsTraffic: true)
        guard room(for: [decodeBeside, prefillBeside]) == .lacking else { return nil }
        if room(for: [prefillBeside]) == .free { return .step([prefillBeside]) }
        if hasPeer(first) { return .step([Retirement(prefill, keepsTraffic: false)]) }
        // The only prefill group will have to end before its successor serves.
        return strategy.mayInterrupt ? nil : .interruption
    }

    /// Groups of each role start beside the obsolete ones. The others keep their traffic until these take it.
    func firstOfNewRevision(among obsolete: [Outdated], _ held: inout Held) -> [Retirement] {
        guard !obsolete.isEmpty else { return [] }
        let new = plannedGroups.filter { group in
            guard group.role.isEngine, state.isWanted(group.name), !isLeftBehind(group) else { return false }
            guard let current = state.current(of: group.name) else { return true }
            return !state.isObsolete(current)
        }
        let missingRoles = roles.filter { role in !new.contains { $0.role == role } }
        let firstOfEachRole = missingRoles.compactMap { role in obsolete.first { $0.instance.role == role } }
        let step = firstOfEachRole.map { Retirement($0, keepsTraffic: true) }
        if !step.isEmpty {
            guard room(for: step) != .lacking else { return interruption(obsolete, &held) }
            return new.isEmpty ? widened(step, among: obsolete) : step
        }
        let inTheWay = obsolete.filter { isInTheWay($0.instance) }
        if let next = inTheWay.first(where: { hasPeer($0.instance) }) {
            return [Retirement(next, keepsTraffic: false)]
        }
        guard inTheWay.isEmpty else { return interruption(obsolete, &held) }
        let loading = new.first { state.current(of: $0.name)?.hasLoaded != true }
        let awaited = loading ?? new.first
        for (old, _) in obsolete { held[old.name] = awaited.map { .service(of: $0.name) } }
        return []
    }

    /// The requests switch from all old groups to all new ones at once. So as many start as fit beside their
    /// predecessors. The role with the smallest share comes first.
    private func widened(_ step: [Retirement], among obsolete: [Outdated]) -> [Retirement] {
        func count(_ role: Role, in step: [Retirement]) -> Int { step.count { $0.id.group.role == role } }
        func share(_ role: Role) -> Double {
            Double(count(role, in: step)) / Double(max(1, deployment.profile.groups(of: role)))
        }
        for role in roles.sorted(by: { share($0) < share($1) }) {
            let isOpen = { (old: Outdated) in old.instance.role == role && !step.contains { $0.id == old.instance.id } }
            guard let next: Outdated = obsolete.first(where: isOpen), next.replacement.reason == .deploymentChanged
            else { continue }
            let wider: [Retirement] = step + [Retirement(next, keepsTraffic: true)]
            if room(for: wider) != .lacking { return widened(wider, among: obsolete) }
        }
        return step
    }

    /// The nodes on which successors can load while their predecessors keep theirs.
    private enum Room {
        case free
        /// Other groups give up their nodes, and each role still has a group that serves.
        case borrowed
        case lacking
    }

    private func room(for step: [Retirement]) -> Room {
        guard !step.compactMap({ state.instance($0.id) }).contains(where: state.exceedsRankLimitWithSuccessor) else {
            return .lacking
        }
        let plan = plan(after: step)
        let placesAll = step.allSatisfy { plan.group($0.id.group) != nil }
        guard placesAll else { return .lacking }
        // A failure on a node that is known to be bad would roll a good change back.
        let changed = step.filter { $0.replacement.reason == .deploymentChanged }
        let trialNodes = changed.flatMap { plan.nodes(of: $0.id.group) }
        let triesBadNode = trialNodes.contains { state.taints(of: $0, at: stamp.time).contains(where: \.isAvoided) }
        guard !triesBadNode else { return .lacking }
        let lenders = state.current.filter { $0.role.isEngine && plan.unplaced($0.name) != nil }
        if lenders.isEmpty { return .free }
        let remaining = state.workers.filter { worker in !lenders.contains { $0.id == worker.id } }
        return remaining.canServe ? .borrowed : .lacking
    }

    private func plan(after step: [Retirement]) -> Plan {
        plan(afterChange: { changed in
            for retirement in step { changed.take(retirement, stamp) }
        })
    }

    /// These instances retire before their successors serve, if their orders allow that. Those without an order follow
    /// the others.
    func interruption(_ outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        let ordered = outdated.filter {
            !$0.instance.pairing.isAtRankLimit && $0.replacement.reason != .planChanged
        }
        let agrees = { (next: Outdated) in next.replacement.strategy.mayInterrupt }
        let hasConsent = ordered.isEmpty ? outdated.allSatisfy(agrees) : ordered.contains(where: agrees)
        guard hasConsent || !state.isServing else {
            for (old, _) in outdated { held[old.name] = .interruption }
            return []
        }
        let isChange = outdated.contains { $0.replacement.followsDeployment }
        let restartsAllGroups = outdated.contains { restartsAll($0.instance) }
        // One group loads first where that is possible, so a bad change is rolled back before it costs a request.
        if isChange, answersRequests, !restartsAllGroups {
            if let first = plannedGroups.first(where: loadsOnFreeNodes) {
                for (old, _) in outdated { held[old.name] = .service(of: first.name) }
                return []
            }
            if let step = firstLoadOnSpares { return step }
        }
        return outdated.map { Retirement($0, keepsTraffic: false) }
    }

    // MARK: - A load before the interruption

    private var answersRequests: Bool {
        let answering = state.instances.filter {
            $0.takesTraffic && seen[$0].verdict.answers == .yes
        }
        return answering.canServe && answering.contains { $0.role == .router }
    }

    /// Whether a group makes its first attempt beside those that serve. If it fails, no request has been lost for it.
    private func loadsOnFreeNodes(_ group: Assignment) -> Bool {
        guard group.role.isEngine, state.isWanted(group.name), !hasFailedOrIsBlocked(group) else { return false }
        guard let new = state.current(of: group.name) else {
            return !state.occupants(of: group).contains(where: \.takesTraffic) && state.awaitedStore(of: group) == nil
        }
        guard new.isPending else { return false }
        // A group without a partner gets no test, so only its load is awaited.
        let awaitsTest = !new.hasPassed && seen[new].verdict.isTested
        return !new.hasLoaded || awaitsTest
    }

    /// The retirement that lets one group of a change load on spares. Nil if none fits there, or if one has had its
    /// turn.
    private var firstLoadOnSpares: [Retirement]? {
        guard state.hasTrial, !state.workers.contains(where: \.isRetired) else { return nil }
        guard !state.current.contains(where: { $0.role.isEngine && state.hasChange($0) }) else { return nil }
        // Prefill comes first, because a decode successor counts towards the limit of MemFabric.
        for (old, replacement) in rollout.outdated.reversed() {
            guard old.role.isEngine, old.takesTraffic, replacement.reason == .deploymentChanged else { continue }
            let step = [Retirement((old, replacement), keepsTraffic: true)]
            if room(for: step) == .free { return step }
        }
        return nil
    }
}
