// What all rules of one `reconcile` share: their input, their reports, and the questions that several of them ask.

import Base
import Planning
import Profiles
import Supervision

/// The input of one `reconcile`, and what its rules wait for. It is a class, so that the rules share one large value.
final class Situation {
    let nodes: SchedulerInput
    let deployment: Deployment
    /// Whether the scheduler would make the agreed plan again. It is set before the rules run.
    var isPlanCurrent = false
    /// A cache. It changes no result of `schedule`.
    private(set) var plans: KnownPlans

    // These become the properties of `Decision` with the same names. The rules write them, and never read them.
    var waits: [GroupName: Wait] = [:]
    var held: [GroupName: GroupWait]?
    private(set) var dueIn: Duration?

    init(
        _ state: ReplicatedState, _ deployment: Deployment, _ seen: Observations, at now: Stamp, plans: KnownPlans
    ) {
        nodes = SchedulerInput(state, seen, at: now)
        self.deployment = deployment
        self.plans = plans
    }

    /// Makes the leader decide again when `elapsed` reaches `limit`. It does nothing if that time is over.
    func decideAgain(at limit: Duration, elapsed: Duration) {
        guard elapsed < limit else { return }
        dueIn = min(dueIn ?? .forever, limit - elapsed)
    }

    /// Whether `elapsed` has reached `limit`. If not, the leader decides again when it has. So a rule asks this after
    /// its other conditions, or the leader wakes for nothing.
    func hasPassed(_ limit: Duration, _ elapsed: Duration) -> Bool {
        decideAgain(at: limit, elapsed: elapsed)
        return elapsed >= limit
    }

    /// `hasPassed` for a point in time.
    func hasCome(_ time: LogTime) -> Bool { hasPassed(time - nodes.now, .zero) }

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
    var stamp: Stamp { situation.nodes.stamp }
    var deployment: Deployment { situation.deployment }
    var isPlanCurrent: Bool { situation.isPlanCurrent }
    var timing: Timing { situation.deployment.policy.timing }
    /// The engine roles of `deployment`.
    var roles: [Role] { deployment.profile.roles.map(\.role) }
    /// The groups that have nodes in the agreed plan.
    var plannedGroups: [Assignment] { state.plan?.groups ?? [] }

    /// The instances about which the rules may decide. A group with an orphan waits for its adoption.
    var supervised: [Instance] {
        state.instances.filter { instance in
            guard instance.isRunning else { return false }
            return instance.isRetired || !hasOrphan(instance.name)
        }
    }

    /// Whether test requests are sent, and are known to suit the deployment.
    var hasTests: Bool {
        timing.canaryInterval != nil && state.revisions.contains { $0.rightAnswers != nil }
    }

    /// Whether an instance has given a right answer. Where no test can show that, the probe must do.
    func hasAnswered(_ instance: Instance) -> Bool {
        guard instance.servesSince != nil else { return false }
        return !state.lacksPass(instance) || (seen.isUnverified && !hasTests)
    }

    /// Whether the first tests of an instance are under way. If nothing else serves, clients wait only briefly.
    func awaitsFirstResult(_ instance: Instance) -> Bool {
        guard !instance.hasPassed, seen[instance].verdict.tests == .busy else { return false }
        return !situation.hasPassed(timing.stableView, timeInStage(instance))
    }

    /// Whether another group of the role gets requests, has given a right answer, and nothing speaks against it.
    func hasHealthyPeer(_ name: GroupName) -> Bool {
        state.workers.contains { peer in
            guard peer.name != name, peer.role == name.role else { return false }
            return seen[peer].verdict.isHealthy && hasAnswered(peer)
        }
    }

    /// Whether the launch gate has blocked a group on its planned nodes for too long. Only an examination ends this
    /// wait, so the leader need not wake at its deadline.
    func isBlockedTooLong(_ group: Assignment) -> Bool {
        let gate = seen[group.name].gate
        guard let time = gate.examination?.block(of: group.nodes), let wait = gate.obstacle() else { return false }
        return Limits(timing).deadline(of: wait).hasCome(after: time)
    }

    func keepsFailing(_ group: Assignment) -> Bool {
        state.record(of: group.name).isFailing || hasUnfitNode(group) || isBlockedTooLong(group)
    }

    /// Whether the last failure of a group may still prove to be the loss of a node. Rank 0 can end before the leader
    /// knows of that loss. A node that has reported the end of its own rank is not lost.
    func mayHaveLostNode(_ group: GroupName) -> Bool {
        let record = state.record(of: group)
        guard !record.hasCurrent, let end = record.ends.all.last, end.cause == .failure else { return false }
        let holders = state.instance(record.id)?.nodes ?? []
        let lacksReport = holders.contains { seen.unreported.contains($0) && seen.absences[$0] == nil }
        guard lacksReport || !seen[group].leftovers.isEmpty else { return false }
        return !situation.hasCome(end.time + timing.stableView)
    }

    /// Whether a fallback may be only seconds away. Nothing that it would take back begins meanwhile.
    var awaitsCauseOfFailure: Bool { plannedGroups.contains { mayHaveLostNode($0.name) } }

    /// Whether the deadline of a wait has come. The status shows the same deadline.
    func isOver(_ wait: GroupWait, of group: GroupName, after elapsed: Duration) -> Bool {
        let deadline = state.limits(of: group).deadline(of: wait)
        if let rest = deadline.remaining(after: elapsed) { situation.decideAgain(at: rest, elapsed: .zero) }
        return deadline.hasCome(after: elapsed)
    }

    /// How long an instance has been in its stage.
    func timeInStage(_ instance: Instance) -> Duration { stamp.time - (instance.stageSince ?? stamp.time) }

    /// The plan that would follow from a change of the state.
    func plan(afterChange change: (inout ReplicatedState) -> Void) -> Plan {
        var changed = state
        change(&changed)
        let nodes = SchedulerInput(changed, seen, at: stamp)
        let candidates = nodes.candidates()
        return situation.schedule(deployment, on: candidates, keeping: nodes.holdings(on: candidates))
    }

    func hasOrphan(_ group: GroupName) -> Bool { seen.orphans.contains { $0.id.group == group } }
}
