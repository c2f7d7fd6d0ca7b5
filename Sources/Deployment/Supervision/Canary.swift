// Finds engines that pass their health checks but serve no request. A health check tests one engine, not the path from
// a prefill group to a decode group. Each round reads the loads, and then sends one real request along each route that
// does not serve users. A wrong restart costs half an hour, so an inconclusive failure resets the count.

public import Base

/// What a leader remembers about its test requests. A new leader counts from zero.
public struct Canary: Hashable, Sendable {
    /// The number of failed requests in a row that ends a generation.
    static let missLimit = 3
    /// A forward pass that takes longer also fails the health check.
    private static let longestPass = Duration.seconds(25)

    /// The time between two rounds while the pairs of a restarted engine are not checked.
    private static let checkInterval = Duration.seconds(3)

    /// The checks that the last round has finished.
    public private(set) var checks: [PairCheck] = []
    private var unchecked: [CanaryEngine] = []
    /// The rounds in which every request to an unchecked engine was refused, or waited behind the requests of users.
    private var fruitlessRounds: [CanaryEngine: Int] = [:]
    private static let roundLimit = 20
    /// Whether a route that failed in the check of a restarted engine still fails.
    private var isRechecking = false
    public private(set) var findings: [CanaryEngine: CanaryFinding] = [:]
    private var engines: [CanaryEngine] = []
    private var routes: [CanaryRoute] = []
    private var roundBegan = Instant.zero
    private var pending: CanaryCall?
    private var misses: [CanaryRoute: Int] = [:]
    private var loads: [CanaryEngine: EngineLoad] = [:]
    /// The engines that worked for users since the last round.
    private var working: Set<CanaryEngine> = []

    public init() {}

    /// Begins a round if one is due. If the engines change, all counts begin again. `unchecked` are the engines that
    /// have restarted alone. Their routes get a request soon, even if they seem to serve users. `canPair` selects the routes.
    public mutating func tick(
        _ engines: [CanaryEngine], unchecked: [CanaryEngine] = [],
        canPair: (CanaryEngine, CanaryEngine) -> Bool = { _, _ in true }, every interval: Duration,
        at now: Instant
    ) -> CanaryCall? {
        self.unchecked = unchecked
        if engines != self.engines {
            self.engines = engines
            fruitlessRounds = [:]
            (roundBegan, pending, misses, loads) = (now, nil, [:], [:])
        }
        let pause =
            unchecked.isEmpty && !isRechecking ? interval : min(interval, Self.checkInterval)
        guard pending == nil, now - roundBegan >= pause else { return nil }
        roundBegan = now
        routes = allRoutes.filter { route in
            route.prefill.map { canPair($0, route.generator) } ?? true
        }
        guard !routes.isEmpty else {
            findings = [:]
            return nil
        }
        working = []
        pending = CanaryCall(routes: [], engines: engines, limit: interval / 2, madeAt: now)
        return pending
    }

    /// Takes the result of a call, and returns the next call of the round. `suspects` are the groups that recent log
    /// lines blame.
    public mutating func answered(_ answer: CanaryAnswer, suspects: Set<GroupName>) -> CanaryCall? {
        let call = answer.call
        checks = []
        guard call == pending else { return nil }
        pending = nil
        for (engine, load) in answer.loads
        where load.showsWork(since: loads[engine], as: engine.role) {
            working.insert(engine)
        }
        loads = answer.loads
        let quiet = routes.filter {
            !servesUsers($0) || $0.engines.contains(where: unchecked.contains)
                || isRechecking && misses[$0] != nil
        }
        if call.routes.isEmpty, !quiet.isEmpty {
            pending = CanaryCall(
                routes: quiet, engines: engines, limit: call.limit, madeAt: call.madeAt)
            return pending
        }
        let failed = quiet.filter { route in
            route.engines.contains { answer.replies[route]?[$0] != .answered }
        }
        count(failed, answer)
        isRechecking = (isRechecking || !unchecked.isEmpty) && misses.values.contains { $0 > 0 }
        for engine in unchecked {
            checks += [check(engine, answer, failed: failed)].compactMap { $0 }
        }
        if checks.allSatisfy({ $0.failure == nil }) { blame(among: failed, answer, suspects) }
        return nil
    }

    /// An engine passes if one of its routes works. If another route fails, the next rounds find its partner. Nil while
    /// the requests show nothing.
    private mutating func check(
        _ engine: CanaryEngine, _ answer: CanaryAnswer, failed: [CanaryRoute]
    ) -> PairCheck? {
        let own = routes.filter { $0.engines.contains(engine) }
        guard let first = own.first else { return nil }
        guard own.allSatisfy(failed.contains) else {
            return PairCheck(engine: engine, failure: nil)
        }
        if let broken = own.first(where: { misses[$0, default: 0] >= Self.missLimit }) {
            return PairCheck(engine: engine, failure: finding(broken, answer, .unexplained))
        }
        fruitlessRounds[engine, default: 0] += 1
        guard fruitlessRounds[engine, default: 0] >= Self.roundLimit else { return nil }
        return PairCheck(
            engine: engine, failure: finding(first, answer, .blamed(engine.group, .noOtherWork)))
    }

    private var allRoutes: [CanaryRoute] {
        engines.flatMap { engine -> [CanaryRoute] in
            switch engine.role {
            case .mixed: [CanaryRoute(prefill: nil, generator: engine)]
            case .decode: prefills.map { CanaryRoute(prefill: $0, generator: engine) }
            case .prefill, .router, .store: []
            }
        }
    }

    private var prefills: [CanaryEngine] { engines.filter { $0.role == .prefill } }

    /// A busy decode group may only be finishing long answers while its prefill group hangs. So with several routes,
    /// both groups must be busy with user requests. Otherwise another decode group would be blamed.
    private func servesUsers(_ route: CanaryRoute) -> Bool {
        routes.count > 1
            ? route.engines.allSatisfy(working.contains) : working.contains(route.generator)
    }

    // MARK: - Failed requests

    private mutating func count(_ failed: [CanaryRoute], _ answer: CanaryAnswer) {
        misses = misses.filter { failed.contains($0.key) }
        findings = [:]
        for route in failed {
            let caveat = caveat(about: route, answer)
            let count = caveat == nil ? misses[route, default: 0] + 1 : 0
            misses[route] = count
            let finding = finding(route, answer, caveat ?? .counted(count))
            for engine in route.engines { findings[engine] = finding }
        }
    }

    /// Why a failed request proves nothing. Nil if it counts.
    private func caveat(about route: CanaryRoute, _ answer: CanaryAnswer) -> CanaryFinding.Verdict?
    {
        var isError = false
        for engine in route.engines {
            switch answer.replies[route]?[engine] {
            case .refused: return .excused(engine.group, .refused)
            case .failed: isError = true
            case .answered, nil: break
            }
        }
        if let unknown = engines.first(where: { loads[$0] == nil }) {
            return .excused(unknown.group, .loadUnknown)
        }
        // Load can explain a delay, but it cannot explain an internal error.
        if isError { return nil }
        // The counters do not change during a forward pass, which can be longer than a short interval.
        if answer.call.limit < Self.longestPass,
            let engine = route.engines.first(where: { loads[$0]?.hasWork(as: $0.role) == true })
        {
            return .excused(engine.group, .busy)
        }
        if let prefill = route.prefill, working.contains(prefill),
            answer.replies[route]?[prefill] != .answered
        {
            return .excused(prefill.group, .busy)
        }
        // Requests from other prefill groups may fill the decode group.
        let isFull = !working.isEmpty && loads[route.generator]?.mayBeFull == true
        return isFull ? .excused(route.generator.group, .busy) : nil
    }

    private func finding(
        _ route: CanaryRoute, _ answer: CanaryAnswer, _ verdict: CanaryFinding.Verdict
    ) -> CanaryFinding {
        CanaryFinding(route: route.engines.map(\.group), symptom(route, answer), verdict)
    }

    private func symptom(_ route: CanaryRoute, _ answer: CanaryAnswer) -> CanaryFinding.Symptom {
        for engine in route.engines {
            switch answer.replies[route]?[engine] {
            case .failed(let text), .refused(let text): return .error(engine.group, text)
            case .answered, nil: break
            }
        }
        return .timeout(answer.call.limit)
    }

    // MARK: - The side that is to blame

    /// Ends the groups that the evidence points to. Without evidence, both groups of a route end. A group that serves
    /// never ends.
    private mutating func blame(
        among failed: [CanaryRoute], _ answer: CanaryAnswer, _ suspects: Set<GroupName>
    ) {
        let serving = Set(routes.filter { !failed.contains($0) }.flatMap(\.engines))
            .union(working.filter { $0.role != .prefill })
        var named: [CanaryEngine: CanaryFinding] = [:]
        var unexplained: [CanaryEngine: CanaryFinding] = [:]
        for route in failed where misses[route, default: 0] >= Self.missLimit {
            let sides = route.engines.filter { !serving.contains($0) }
            let evidence: [([CanaryEngine], CanaryFinding.Evidence)] = [
                (sides, route.prefill == nil ? .noOtherWork : .otherServes),
                (sides.filter { answer.replies[route]?[$0] != .answered }, .otherAnswered),
                (sides.filter { suspects.contains($0.group) }, .namedInLogs),
                (
                    sides.filter { answer.replies[route] == nil && loads[$0]?.isEmpty == true },
                    .neverScheduled
                ),
            ]
            if let (side, reason) = evidence.first(where: { $0.0.count == 1 }) {
                named[side[0]] = finding(route, answer, .blamed(side[0].group, reason))
            } else {
                for side in sides { unexplained[side] = finding(route, answer, .unexplained) }
            }
        }
        // One hung group can block the routes of others, so they get another chance without it.
        findings.merge(named.isEmpty ? unexplained : named) { $1 }
    }
}
