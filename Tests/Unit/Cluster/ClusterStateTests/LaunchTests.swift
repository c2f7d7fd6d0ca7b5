// What delays the launch of a group, and when its failures are forgotten.

import Base
import Diagnosis
import Doctor
import Planning
import Profiles
import Supervision
import Testing

@testable import ClusterState
@testable import Worlds

@Suite struct LaunchTests {
    private static let (prefill, decode) = (GroupName("prefill-0"), GroupName("decode-0"))
    private static let (last, spare) = (NodeID("n4"), NodeID("n5"))
    private static let leftover = Leftover(
        ShardID(group: decode, generation: Generation(1), rank: NodeRank(1)), on: last)

    private var state: ReplicatedState
    private var seen: Observations
    private var dueIn: Duration?

    /// Prefill serves on n1 and n2, and decode on n3 and n4.
    init() throws {
        let world = try Layout(shape: "1P1D", nodes: 5, memfabric: "1.1.3").world()
        (state, seen) = (world.state, Observations(members: world.nodes))
    }

    private var facts: GroupFacts {
        get { seen[Self.decode] }
        set { seen.groups[Self.decode] = newValue }
    }

    /// Reconciles until nothing changes. Nil if the group has an instance then.
    private mutating func wait(of group: GroupName = decode) -> Wait? {
        var reconciler = Reconciler()
        for _ in 0..<20 {
            let decision = reconciler.reconcile(state, seen, at: Fixture.stamp)
            dueIn = decision.dueIn
            guard let next = decision.next else {
                #expect((decision.waits[group] == nil) == (state.current(of: group) != nil))
                return decision.waits[group]
            }
            state = next
        }
        Issue.record("the leader changes the state again and again")
        return nil
    }

    @Test(arguments: [EndCause.Kind.nodeLost, .byOperator, .planChanged])
    mutating func `after an end without a failure, a group is launched at once`(kind: EndCause.Kind) {
        state.end("decode-0", by: Fixture.cause(kind))
        #expect(wait() == nil)
    }

    @Test(arguments: [("a", 2), ("b", 1)])
    mutating func `of two groups that have passed the gate with different weights, only one is launched`(
        weights: String, launched: Int
    ) {
        for (group, identity) in [(Self.prefill, "a"), (Self.decode, weights)] {
            state.end(group.name, by: Fixture.cause(.byOperator))
            var found = Gate.Examination()
            found.weights = identity
            seen.groups[group, default: GroupFacts()].gate = .examined(found)
            seen.groups[group]?.goneFor = .forever
        }
        _ = wait()
        #expect(state.current.count(where: \.role.isEngine) == launched)
    }

    @Test mutating func `a finding that arrives just before the next launch is not lost`() {
        state.end("decode-0")
        let place = RankPlace(NodeRank(1), on: Self.last)
        let late = FailureDiagnosis(.schedulerLost, of: place, at: Fixture.time)
        (facts.goneFor, facts.betterDiagnosis) = (.forever, (late, age: .zero))
        #expect(wait() == nil)
        #expect(state.record(of: Self.decode).lastFailure?.cause.diagnosis == late)
    }

    enum Obstacle {
        case leftovers, stop, stopWithLeftovers, absentNode, silentNode, staleNode, examination, finding
    }

    private static let finding = GateFinding(.blocks, .dies, node: last, evidence: "a die is bad")
    private static let takeover = Takeover.successor(
        RankPlace(NodeRank(1), on: spare), at: (Fixture.time + Timing().stableView).second)

    @Test(
        arguments: [
            (.leftovers, .stopping, .waits(.leftovers([leftover]), lastEnd: .restarted)),
            (.stop, .stopped, nil),
            (.stopWithLeftovers, .stopping, .waits(.leftovers([leftover]), lastEnd: .restarted)),
            (
                .absentNode, .waiting,
                .waits(.absentRank(RankPlace(NodeRank(1), on: last), takeover), lastEnd: .restarted)
            ),
            (.silentNode, .waiting, .waits(.firstReport(last), lastEnd: .restarted)),
            (.staleNode, .waiting, .waits(.staleReport(last))),
            (.examination, .waiting, .waits(.examination(isRepeated: false))),
            (
                .finding, .waiting,
                .waits(.gateFinding(check: finding.check.number, node: last, evidence: finding.text, more: 0))
            ),
        ] as [(Obstacle, GroupCondition, GroupReason?)])
    mutating func `each obstacle delays the launch and is named`(
        obstacle: Obstacle, condition: GroupCondition, reason: GroupReason?
    ) {
        state.take(.restart(Self.decode, .atOnce))
        facts.goneFor = .forever
        switch obstacle {
        case .leftovers: facts.leftovers = [Self.leftover]
        case .stop, .stopWithLeftovers:
            state.take(.stop(Self.decode))
            facts.leftovers = obstacle == .stop ? [] : [Self.leftover]
        case .absentNode: seen.absences[Self.last] = Absence(for: .zero)
        case .silentNode: seen.unreported = [Self.last]
        case .staleNode: facts.awaitedReport = .staleReport(Self.last)
        case .examination: facts.gate = .pending
        case .finding: facts.gate = .examined(Gate.Examination(obstacles: [Self.finding]))
        }
        let wait = wait()
        #expect(wait?.condition == condition && wait?.reason == reason)
    }

    @Test mutating func `a router waits until every role answers`() {
        let router = GroupName("router")
        state.take(.restart(router, .atOnce))
        for group in [Self.prefill, Self.decode] {
            #expect(wait(of: router)?.reason == group.role.map { .waits(.role($0)) })
            seen.instances[state.record(of: group).id, default: InstanceFacts()].verdict = .serving(
                steadyFor: nil, tests: .unknown)
        }
        #expect(wait(of: router) == nil)
    }

    @Test mutating func `a retired router stays if the plan returns to its address`() throws {
        let router = try #require(state.current(of: GroupName("router")))
        state.retire(router.id, for: Replacement(.planChanged), Stamp(Fixture.time))
        #expect(wait(of: router.name) == nil)
        #expect(state.current(of: router.name) == router)
    }

    @Test mutating func `a cordon does not move the router of a suspect node`() throws {
        let (node, router) = (NodeID("n1"), GroupName("router"))
        state.take(.restart(Self.prefill, .atOnce))
        state.suspect(node, of: Self.prefill, at: Fixture.stamp.time)
        _ = wait(of: Self.prefill)
        try #require(state.ranks(of: node).map(\.group) == [router])
        state.take(.cordon(node, .cordon))
        _ = wait(of: Self.prefill)
        #expect(state.plan?.group(router)?.nodes == [node])
    }

    @Test mutating func `a revision is not proven while no router serves`() {
        for router in state.current where router.role == .router {
            state.update(router.id) { $0.stage = .loading(needsTest: false) }
        }
        state.revisions[0].isProven = false
        state.revisions[0].isGood = false
        _ = wait()
        #expect(!state.revisions[0].isProven)
    }

    @Test(arguments: [Taint.GateResult.error, .guess])
    mutating func `the examination of another group refutes an error, but no guess`(result: Taint.GateResult) {
        state.take(.cordon(Self.spare, .cordon))
        state.take(.restart(Self.decode, .atOnce))
        state.taint(Self.last, .gate(of: Self.prefill, evidence: "no route", result), at: Fixture.stamp.time)
        facts.gate = .examined(Gate.Examination(obstacles: []))
        _ = wait()
        #expect(state.taints(of: Self.last, at: Fixture.stamp.time).isEmpty == (result == .error))
    }

    @Test mutating func `a prefill group returns only when decode has noticed its end`() throws {
        let silence = try #require(state.deployment?.profile.decodeHeartbeatTimeout)
        state.take(.restart(Self.prefill, .atOnce))
        #expect(wait(of: Self.prefill)?.reason == .waits(.decodeTimeout(silence), lastEnd: .restarted))
        #expect(dueIn == silence)
        seen.groups[Self.prefill, default: GroupFacts()].goneFor = silence
        #expect(wait(of: Self.prefill) == nil)
    }

    @Test mutating func `no group is launched from the plan of an earlier revision`() throws {
        var (new, reconciler) = (try #require(state.deployment), Reconciler())
        new.modelPath = "/new"
        state.take(.restart(Self.decode, .atOnce))
        state.take(.apply(new))
        let next = reconciler.reconcile(state, seen, at: Fixture.stamp).next
        #expect(next?.plan?.revision == 2 && next?.current(of: Self.decode) == nil)
    }

    // MARK: - Failures

    @Test(arguments: [(1, 5), (2, 10), (3, 20), (4, 40)])
    mutating func `the backoff grows with each failure, and then the group is launched`(
        failures: Int, seconds: Int
    ) throws {
        for count in 1...failures {
            if count > 1 { state.launch("decode-0") }
            state.end("decode-0")
        }
        let first = wait()
        let (pause, full) = (try #require(first?.launchIn), Duration.seconds(seconds))
        #expect((full / 2...full).contains(pause))
        #expect(first?.reason == .backoff(state.restartRule(of: Self.decode), lastEnd: Fixture.cause(.failure).reason))
        // The launch gate examines the nodes in the last ten seconds.
        #expect(first?.isLaunchNear == (pause <= .seconds(10)))
        #expect(dueIn == (pause <= .seconds(10) ? pause : pause - .seconds(10)))
        facts.goneFor = pause - .milliseconds(1)
        let last = wait()
        #expect(last?.condition == .backoff && last?.launchIn == .milliseconds(1) && last?.isLaunchNear == true)
        facts.goneFor = pause
        #expect(wait() == nil)
    }

    @Test mutating func `a restart by the operator ends the backoff`() {
        state.end("decode-0")
        #expect(wait()?.condition == .backoff)
        state.take(.restart(Self.decode))
        #expect(wait() == nil)
    }

    @Test
    mutating func `a first start that cannot heal is given up after its last processes have ended`() throws {
        let deployment = try #require(state.deployment)
        let kind = try #require(
            FailureKind.all.first {
                $0.role == .cause && $0.outlook == .needsChange && !$0.samples.isEmpty
            })
        var cause = Fixture.cause(.failure)
        cause.diagnosis = FailureDiagnosis(kind, of: RankPlace(NodeRank(1), on: Self.last), at: Fixture.time)
        state = ReplicatedState()
        state.seed(deployment, from: Self.last, Fixture.stamp)
        #expect(wait() == nil)
        state.end("decode-0", by: cause)
        facts.leftovers = [Self.leftover]
        #expect(wait()?.condition == .stopping)
        facts.leftovers = []
        let wait = wait()
        #expect(
            wait?.condition == .failed && wait?.reason == .gaveUp(.cannotHeal, lastEnd: cause.reason) && dueIn == nil)
    }

    enum LastRank: CaseIterable { case ends, isLost, stays }

    /// A new leader has no report of the node, and an old one has a report in which the rank runs.
    @Test(arguments: LastRank.allCases, [true, false])
    mutating func `a used budget begins a fallback, unless a node was lost`(rank: LastRank, isLeaderNew: Bool) throws {
        var deployment = try #require(state.deployment)
        deployment.fallbacks = [try #require(Layout(shape: "mixed", nodes: 2).world().state.deployment).profile]
        deployment.policy.timing.restartBudget = 1
        state.take(.apply(deployment))
        state.notePresence(joined: [Self.last], Fixture.stamp)
        #expect(wait() == nil)

        state.end("decode-0")
        if isLeaderNew { seen.unreported = [Self.last] } else { facts.leftovers = [Self.leftover] }
        #expect(wait() != nil && !state.isFallback)

        var now = Fixture.stamp
        if rank == .isLost { state.notePresence(lost: [Self.last], now) }
        if rank == .stays {
            now = Stamp(now.wall, time: now.time + deployment.policy.timing.stableView)
        } else {
            (seen.unreported, facts.leftovers) = ([], [])
        }
        var reconciler = Reconciler()
        #expect(reconciler.reconcile(state, seen, at: now).next?.isFallback == (rank != .isLost))
    }

    @Test mutating func `a generation that has been healthy long enough clears the failure count`() {
        state.end("decode-0")
        state.launch("decode-0")
        state.loaded(state.record(of: Self.decode).id, in: .seconds(60), Fixture.stamp)
        state.update(state.record(of: Self.decode).id) { $0.hasPassed = true }
        for (seconds, failures, due) in [(299, 1, Duration.seconds(1)), (300, 0, nil), (0, 0, nil)] {
            seen.instances[state.record(of: Self.decode).id, default: InstanceFacts()].verdict =
                .serving(steadyFor: .seconds(seconds), tests: .unknown)
            #expect(wait() == nil)
            #expect(state.record(of: Self.decode).failures == failures && dueIn == due)
        }
    }
}
