// The controller runs on the leader and decides the next step. One loop compares the wanted and the agreed state with
// the reports of all nodes, and proposes a change. Nothing here acts on the world. Nodes act once the change is
// committed.
//
// A controller lives as long as its node leads in one term. The next leader learns everything from reports. Data that
// must survive a change of leader is in the replicated state.

import Base
import ClusterState
import Consensus
import Membership
import Planning
import Supervision
import WireProtocol

/// The knowledge of a leader, and its reconcilers in their order.
struct Controller: Sendable {
    var cluster: ClusterKnowledge
    private var steps = StepQueue()
    private var handover: HandoverReconciler
    var roster = RosterReconciler()
    private(set) var plan = PlanReconciler()
    private var gates = GateReconciler()
    private var groups = GroupReconciler()
    private var canary = CanaryReconciler()
    private var service = ServiceReconciler()
    private(set) var publisher: ViewPublisher
    private var generator: SeededGenerator
    private var basis: Basis?

    init(_ view: NodeView, term: Term, handedOverAt: Instant? = nil, seed: UInt64) {
        cluster = ClusterKnowledge(view, term: term)
        handover = HandoverReconciler(handedOverAt: handedOverAt)
        publisher = ViewPublisher(at: view.now)
        generator = SeededGenerator(seed: seed)
    }

    /// Handles an input that concerns the controller. Decides again if anything changed.
    mutating func step(_ input: NodeInput, seeing view: NodeView) -> [StepQueue.Step] {
        cluster.update(to: view)
        switch input {
        case .masterProbed(let group, let result):
            groups.masterProbed(of: group, result, at: view.now)
        case .canaryAnswered(let answer):
            canary.answered(answer, cluster, conditions: groups.conditions, steps: &steps)
        case .streamOpened(let node): gates.reconnected(to: node)
        default: break
        }
        if cluster.knowsWhatIsAgreed, !isIdle(at: view.now) { reconcile() }
        return steps.take()
    }

    private mutating func reconcile() {
        let unreachable = cluster.unreachable
        for node in unreachable { cluster.forgetReports(of: node) }
        handover.reconcile(cluster, unreachable: unreachable, steps: &steps)
        roster.reconcile(cluster, steps: &steps)
        plan.reconcile(gates.schedulerInput(cluster), steps: &steps)
        gates.reconcile(cluster, steps: &steps, using: &generator)
        groups.reconcile(
            cluster, plan: &plan, gates: &gates, canary: canary, steps: &steps, using: &generator)
        canary.reconcile(cluster, conditions: groups.conditions, steps: &steps)
        service.reconcile(cluster, conditions: groups.conditions, steps: &steps)
        publisher.reconcile(cluster, conditions: groups.conditions, steps: &steps)
        basis = Basis(self)
    }

    /// Whether nothing is due, and nothing has changed since the last decision.
    func isIdle(at now: Instant) -> Bool {
        nextDeadline.map { $0 > now } != false && basis == Basis(self)
    }

    /// When to decide again even if nothing happened.
    var nextDeadline: Instant? {
        guard cluster.knowsWhatIsAgreed else { return nil }
        let next = earlier(publisher.nextDeadline, earlier(plan.nextDeadline, roster.nextDeadline))
        return earlier(
            next, earlier(service.nextDeadline, earlier(groups.nextDeadline, gates.nextDeadline)))
    }

    /// Everything that the next step depends on, except the time. Most inputs change none of it.
    private struct Basis: Equatable {
        let applied: LogIndex
        let isCaughtUp: Bool
        let contacts: Contacts
        let memberships: [NodeID: Member]
        let keys: [NodeID: NodeKey]
        let relevantReports: [NodeID: NodeReport]
        let findings: [NodeID: NodeLogFindings]
        let machines: [GroupName: GroupMachine]
        let predecessors: [GenerationID: GroupMachine]
        let gates: [GroupName: LaunchGate]
        let canaryFindings: [CanaryEngine: CanaryFinding]
        let inFlight: Set<ProposalSubject>

        init(_ controller: Controller) {
            let view = controller.cluster.view
            applied = view.agreed.index
            isCaughtUp = view.agreed.isCaughtUp
            contacts = view.contacts
            memberships = view.nodes.memberships
            keys = view.nodes.keys
            relevantReports = controller.cluster.relevantReports
            findings = controller.cluster.findings
            machines = controller.groups.machines
            predecessors = controller.groups.predecessors
            gates = controller.gates.gates
            canaryFindings = controller.canary.findings
            inFlight = controller.steps.inFlight
        }
    }

    /// The leader's notes for operators.
    var notes: [NodeNote] {
        let unreachable = cluster.unreachable
        return [
            plan.wait.map { .planWaits($0) },
            unreachable.isEmpty ? nil : .unreachable(unreachable),
        ].compactMap { $0 }
    }

    // MARK: - Events and orders between steps

    /// A proposal was committed or refused.
    mutating func settled(_ subject: ProposalSubject, isRefused: Bool, at now: Instant) {
        steps.settled(subject)
        if subject == .participants, isRefused { roster.changeRefused(at: now) }
    }

    /// This node was suspended and received no messages. This time does not count against other nodes.
    mutating func slept(for pause: Duration, until now: Instant) {
        cluster.slept(until: now)
        groups.slept(for: pause)
    }

    /// Handles the answer of a node to a question of the gate.
    mutating func examined(_ answer: PeerAnswer, to request: RequestID, by node: NodeID) {
        gates.examined(answer, to: request, by: node)
    }

    /// The checks of an operator's orders, with a view that is newer than that of the last step.
    func admission(seeing view: NodeView) -> OrderAdmission {
        var current = cluster
        current.view = view
        return OrderAdmission(
            nodes: gates.schedulerInput(current),
            facts: RolloutObserver(cluster: current, gates: gates, conditions: groups.conditions)
                .facts)
    }

    /// An operator stops a group, or all groups. Ends their orphan generations too.
    mutating func endOrphans(_ group: GroupName?, seeing view: NodeView) -> [StepQueue.Step] {
        cluster.view = view
        guard cluster.hasHeardLiveMembers else { return [] }
        OrphanGenerations(cluster: cluster).end(group, steps: &steps)
        return steps.take()
    }
}
