// The one place that decides what runs. The leader, the preview of an order and the tests all call `reconcile`.
//
// It is an ordered list of rules. Each rule reads the same state and the same observations. The first rule that changes
// the state wins, because the observations say nothing about the changed state yet. The other rules only tell what they
// wait for.

import Profiles
public import Base
import Planning
public import Supervision

/// Decides the next step. It remembers only the results of the scheduler, to save time.
public struct Reconciler: Sendable {
    private var plans = KnownPlans()

    public init() {}

    public mutating func reconcile(_ state: ReplicatedState, _ seen: Observations, at now: WallTime) -> Decision {
        var decision = decide(state, seen, at: now)
        guard let pause = state.pause, !seen.isPreview, decision.next == nil else {
            return decision
        }
        // A fixed time keeps the report the same from one decision to the next.
        decision.withheld = stepsAfterResume(state, seen, at: now).map {
            ClusterEvent(sequence: 0, time: pause.since, content: $0.content, askedBy: nil).withoutEngineText
        }
        return decision
    }

    /// What would happen before the next launch. The observations say nothing about the time after it.
    private mutating func stepsAfterResume(
        _ state: ReplicatedState, _ seen: Observations, at now: WallTime
    ) -> [ClusterEvent] {
        var resumed = state
        resumed.pause = nil
        for _ in 0..<8 {
            guard let next = decide(resumed, seen, at: now).next,
                !next.events(since: resumed).contains(where: { $0.kind == .launched })
            else { break }
            resumed = next
        }
        return resumed.events(since: state).filter { $0.kind != .withdrawn }
    }

    private typealias Rule = (inout ReplicatedState) -> Void

    private mutating func decide(_ state: ReplicatedState, _ seen: Observations, at now: WallTime) -> Decision {
        guard let deployment = state.deployment else { return Decision() }
        let situation = Situation(state, deployment, seen, at: now, plans: plans)
        let (health, taints, plan) = (HealthRules(situation), TaintRules(situation), PlanRules(situation))
        let (adoption, rollout, launch) = (AdoptionRules(situation), Rollout(situation), LaunchRules(situation))
        let (rollback, fallback) = (Rollback(situation), FallbackRules(situation))
        func unlessPaused(_ rule: @escaping Rule) -> Rule { state.pause == nil ? rule : { _ in } }
        let rules: [Rule] = [
            plan.expirePause,
            health.recordProgress,
            health.endDependents,
            unlessPaused(health.endFailed),
            health.eject,
            health.readmit,
            health.recordAnswers,
            health.improveDiagnoses,
            unlessPaused(rollback.rollBack),
            taints.expireMaintenance,
            taints.followProcesses,
            taints.followGate,
            taints.noteRisks,
            taints.followInventories,
            plan.schedule,
            adoption.adoptOrphans,
            { $0.forgetRankLimits() },
            rollback.promote,
            fallback.watchReturn,
            unlessPaused(fallback.returnToWanted),
            unlessPaused(fallback.fallBack),
            rollout.endAtOnce,
            launch.giveUpOrResume,
            rollout.takeStep,
            launch.launch,
        ]
        for rule in rules {
            var next = state
            rule(&next)
            if situation.decision.next == nil, next != state { situation.decision.next = next }
        }
        plans = situation.plans
        return situation.decision
    }
}

/// The result of `reconcile`.
public struct Decision: Sendable {
    /// Why there is no plan, or no new one.
    public enum PlanWait: Hashable, Sendable {
        /// The first plan lacks nodes that may only be late.
        case absentNodes
        case invalid(ValidationError)
    }

    /// The state to commit. Nil if nothing must change now.
    public internal(set) var next: ReplicatedState?
    /// What each group without a current instance waits for.
    public internal(set) var waits: [GroupName: Wait] = [:]
    /// Why instances that must be replaced keep running for now. Nil while the plan is about to change.
    public internal(set) var held: [GroupName: GroupWait]?
    /// What becomes of the ranks of absent nodes.
    public internal(set) var takeovers: [GroupName: Takeover] = [:]
    public internal(set) var planWait: PlanWait?
    /// During a pause: the next steps that the leader would take without it.
    public internal(set) var withheld: [ClusterEvent] = []
    /// How soon a rule may act without any other change.
    public internal(set) var dueIn: Duration?
}

/// The condition of a group that has no current instance.
public struct Wait: Hashable, Sendable {
    public let condition: GroupCondition
    /// Nil if the condition says enough.
    public let reason: GroupReason?
    /// The rest of the pause after a failure.
    public var launchIn: Duration?
    /// Whether a launch may follow soon, so the launch gate should examine the nodes.
    public var isLaunchNear = false

    init(_ condition: GroupCondition, _ reason: GroupReason? = nil) {
        (self.condition, self.reason) = (condition, reason)
    }
}

/// The input of one `reconcile`, and the decision so far. It is a class, so that the rules share one large value.
final class Situation {
    let nodes: SchedulerInput
    let deployment: Deployment
    var plans: KnownPlans
    var decision = Decision()
    /// Whether the agreed plan is the one that the scheduler would make now. The rule `schedule` sets it.
    var isPlanCurrent = false

    init(
        _ state: ReplicatedState, _ deployment: Deployment, _ seen: Observations, at now: WallTime, plans: KnownPlans
    ) {
        nodes = SchedulerInput(state, seen, at: now)
        (self.deployment, self.plans) = (deployment, plans)
    }

    /// Whether `elapsed` has reached `limit`. If not, the leader decides again when it has.
    func hasPassed(_ limit: Duration, _ elapsed: Duration) -> Bool {
        guard elapsed < limit else { return true }
        decision.dueIn = min(decision.dueIn ?? .forever, limit - elapsed)
        return false
    }

    func hasCome(_ time: WallTime) -> Bool { hasPassed(time - nodes.now, .zero) }

    func schedule(_ deployment: Deployment, on candidates: [Candidate], keeping holdings: Holdings) -> Plan {
        plans.schedule(deployment, on: candidates, keeping: holdings)
    }
}

/// Rules about one subject. They read the situation by these short names.
protocol Rules {
    var situation: Situation { get }
}

extension Rules {
    var state: ReplicatedState { situation.nodes.state }
    var seen: Observations { situation.nodes.seen }
    var stamp: Stamp { Stamp(situation.nodes.now) }
    var deployment: Deployment { situation.deployment }
    var timing: Timing { situation.deployment.policy.timing }

    /// The instances about which the rules may decide. A group with an orphan waits for its adoption.
    var supervised: [Instance] {
        state.instances.filter { $0.isRunning && ($0.isRetired || !hasOrphan($0.name)) }
    }

    /// Whether test requests are sent, and are known to suit the deployment.
    var hasTests: Bool {
        timing.canaryInterval != nil && state.revisions.contains { $0.rightAnswers != nil }
    }

    /// Whether an instance has given a right answer. Where no test can show that, the probe must do.
    func hasAnswered(_ instance: Instance) -> Bool {
        hasTests && instance.role.isEngine ? instance.hasPassed : instance.servesSince != nil
    }

    /// Whether another group of the role gets requests, has given a right answer, and nothing speaks against it.
    func hasHealthyPeer(_ name: GroupName) -> Bool {
        state.workers.contains {
            $0.name != name && $0.role == name.role && seen[$0].verdict.isHealthy && hasAnswered($0)
        }
    }

    func hasOrphan(_ group: GroupName) -> Bool { seen.orphans.contains { $0.id.group == group } }
}
