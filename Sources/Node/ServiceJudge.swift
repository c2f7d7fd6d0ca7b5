// Judges what clients get, from the groups that serve. The leader records the result, and every status shows it.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

/// The service at one moment.
struct ServiceJudge: NodePart {
    let view: NodeView
    /// The wanted groups of each role, in the plan's order. A store does not answer requests, so it is left out.

    private var roles: [(role: Role, groups: [(name: GroupName, serves: Answer)])] = []

    /// `address` says whether clients reach the routers.
    init(_ view: NodeView, address: Answer, serves: (GroupName) -> Answer) {
        self.view = view
        let wanted = view.agreed.state.servingLayout.filter { $0.role != .store }
        // No client reaches a router while nobody holds the floating address.
        let unreached = isAddressUnheld ? addressReports.map(\.router) : []
        roles = wanted.map(\.role).uniqued.map { role in
            let names = wanted.filter { $0.role == role }.map(\.name)
            let groups = names.map { name in
                let own = unreached.contains(name) ? .no : serves(name)
                return (name, role == .router && own != .no && address != .yes ? address : own)
            }
            return (role, groups)
        }
    }

    var capacity: [RoleCapacity] {
        roles.map { role, groups in
            RoleCapacity(role, serving: groups.count { $0.serves == .yes }, wanted: groups.count)
        }
    }

    /// Whether requests are answered. This needs one group of every role.
    var answers: Answer {
        guard downRoles.isEmpty else { return .no }
        return !roles.isEmpty && capacity.allSatisfy { $0.serving > 0 } ? .yes : .unknown
    }

    /// Nil if it is not known.
    var service: Service? {
        guard answers != .unknown else { return nil }
        guard answers == .yes else { return Service(.notServing, because: cause(of: .notServing)) }
        guard missing.isEmpty else { return Service(.reduced, because: cause(of: .reduced)) }
        guard state.partlyFailing.isEmpty, state.failedPercent == nil else {
            let isGuess = state.failedPercent == nil && state.partlyFailing.allSatisfy(isOnlyLate)
            return Service(.reduced, because: isGuess ? nil : .failure)
        }
        // The plan of a fallback stays for a moment after the next revision has come.
        let isEnding = state.plan?.revision != state.revision && state.service.current?.cause == .fallback
        if state.isFallback || isEnding || state.servingFallback != nil {
            return Service(.reduced, because: .fallback)
        }
        let isKnown = capacity.allSatisfy { !$0.role.isEngine || $0.serving == $0.wanted }
        return isKnown ? Service(.full) : nil
    }

    /// What the next better level needs: one group of each list.
    var missing: [[GroupName]] {
        guard downRoles.isEmpty else { return downRoles }
        return roles.filter(\.role.isEngine).flatMap(\.groups).filter { $0.serves == .no }.map { [$0.name] }
    }

    /// The groups of each role in which none serves. The routers count only if they have engines.
    private var downRoles: [[GroupName]] {
        let down = roles.filter { $0.groups.allSatisfy { $0.serves == .no } }
        let engines = down.filter(\.role.isEngine)
        return (engines.isEmpty ? down : engines).map { $0.groups.map(\.name) }
    }

    // MARK: - Why, and since when

    private func cause(of level: Service.Level) -> Service.Cause? {
        guard state.isWanted else { return .stopped }
        let recorded = state.service.current ?? Service(.notServing, because: .firstStart)
        if level == .notServing, recorded == Service(level, because: .firstStart) {
            return .firstStart
        }
        let causes = missing.joined().compactMap(cause(missing:))
        if let first = Service.Cause.allCases.first(where: causes.contains) { return first }
        if state.isPlannedReturn, recorded.cause == .fallback { return .change }
        if state.maintenance?.fallback != nil { return .change }
        // A group that loads without a cause of its own continues what is recorded, such as the loss of another one.
        if !level.isWorse(than: recorded.level) { return recorded.cause }
        if missing.joined().contains(where: isOnlyLate) { return nil }
        // Only an order makes it planned: a group has not ended since the revision that an operator has made.
        guard case .order = state.revisions.last?.author, missing.joined().contains(where: { restarts(of: $0).isEmpty })
        else { return .failure }
        return .change
    }

    private func cause(missing group: GroupName) -> Service.Cause? {
        let record = state.record(of: group)
        if record.isStoppedByOperator { return .stopped }
        if let current = state.current(of: group), current.takesTraffic || current.isEjected {
            guard absences(in: current).isEmpty else { return .nodeLost }
            if isOnlyLate(group) { return nil }
            // After an outage, a router needs a moment to find its engines again.
            return group.role == .router && state.service.current?.level == .notServing ? nil : .failure
        }
        if let failure = failureOfPredecessor(of: record) {
            return failure.cause.kind == .nodeLost ? .nodeLost : .failure
        }
        if state.borrower(from: group) != nil { return .change }
        if let old = state.servingPredecessor(of: group) {
            guard absences(in: old).isEmpty else { return .nodeLost }
            return isOnlyLate(group) ? nil : .failure
        }
        var last = restarts(of: group).first
        switch last?.reason {
        case .storeLost(let other, _), .jointRestart(let other, _):
            last = state.restartHistory.last(of: other)
        default: break
        }
        if last?.kind == .failure {
            // An engine often fails before its lost node is noticed. The load after that keeps the cause.
            let isLost =
                record.hasCurrent
                ? state.service.current?.cause == .nodeLost && restarts(of: group).count == 1
                : !absences(in: state.latest(of: group)).isEmpty
            return isLost ? .nodeLost : .failure
        }
        if last?.kind == .nodeLost { return .nodeLost }
        if let last, last.isOrdered {
            guard absences(in: state.current(of: group)).isEmpty else { return .nodeLost }
            if last.reason == .stopped { return .stopped }
            // An order does not make the rest of a failure planned.
            return state.service.current == Service(.notServing, because: .failure) ? .failure : .change
        }
        return state.plan?.unplaced(group) == nil ? nil : .noNodes
    }

    /// Whether only a guess speaks against the instance that should serve.
    private func isOnlyLate(_ group: GroupName) -> Bool {
        guard let instance = state.servingPredecessor(of: group) ?? state.current(of: group) else { return false }
        if let finding = state.badTime(of: instance.id).finding { return finding.isGuess }
        return if case .ejected(let finding) = instance.stage { finding.isGuess } else { false }
    }

    /// When the failure happened that has led to this level. Nil if it is not known.
    var failedAt: WallTime? {
        missing.compactMap { groups -> WallTime? in
            let times = groups.compactMap { group in
                let record = state.record(of: group)
                let current = state.current(of: group)
                return current?.hasLoaded ?? false
                    ? absences(in: current).min().flatMap(view.wall(at:))
                    : failureOfPredecessor(of: record)?.time
                        ?? restarts(of: group).last.map { $0.failedAt ?? $0.detectedAt }
            }
            return times.count == groups.count ? times.max() : nil
        }.min()
    }

    /// The failure of a generation that had retired for an order, and still served.
    private func failureOfPredecessor(of record: GroupRecord) -> GroupFailure? {
        guard let first = restarts(of: record.name).last, first.isOrdered else { return nil }
        return record.lastFailure.flatMap { $0.generation == first.ended ? $0 : nil }
    }

    /// The ends of a group since it last served, newest first. Those of an earlier deployment explain nothing.
    private func restarts(of group: GroupName) -> [RestartRecord] {
        let start = state.events.last(where: \.beginsRevision)?.sequence ?? 0
        return state.restartHistory.sinceServed(group).filter { $0.number >= start }
    }

    private func absences(in instance: Instance?) -> [Instant] {
        (instance?.nodes ?? []).filter { !view.hostAnswers($0) }.compactMap(absentSince)
    }
}

extension ReplicatedState {
    /// The groups that the service consists of. Those of another layout serve until the planned ones replace them.
    var servingLayout: [(name: GroupName, role: Role)] {
        let former = formerLayout.filter(\.isCurrent)
        guard isServing, !former.isEmpty else {
            return (plan?.wanted ?? []).map { ($0.name, $0.role) }
        }
        return former.map { ($0.name, $0.role) }
    }
}
