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

/// The knowledge and the decisions of a leader.
struct Controller: NodePart, Sendable {
    /// An action that the controller asks its node to take.
    enum Step: Sendable {
        case propose(Command.Action, about: ProposalSubject)
        case change(ParticipantsChange)
        case handOver(to: NodeID)
        case act(NodeAction)
    }

    var view: NodeView
    private var steps: [Step] = []
    private var basis: Basis?

    let term: Term
    /// When this node last handed over the leadership because it could not reach some nodes.
    let handedOverAt: Instant?
    /// The nodes whose stored state could not be checked when this leader began the cluster, or when it continued
    /// although most voters had lost their state.
    var unasked: [NodeID] = []
    private(set) var reportTimes: ReportTimes
    private(set) var reports: ReportTable
    /// The parts of the reports on which decisions depend.
    private var relevantReports: [NodeID: NodeReport] = [:]
    /// The problems that each node found in the logs of its shards.
    private(set) var findings: [NodeID: NodeLogFindings] = [:]
    /// The last inventory that each node sent. The entry of a dead node is kept.
    private(set) var inventories: [NodeID: SentInventory] = [:]

    /// The node that this leader last asked to lead instead.
    var handsOverTo: NodeID?
    /// When to ask the next node. Nil if no node was asked yet.
    var handoverDue: Instant?
    var amendments: [GroupName: Amendment] = [:]
    var machines: [GroupName: GroupMachine] = [:]
    var conditions: [GroupName: GroupSummary] = [:]
    var canary = Canary()
    /// The results of the examinations before the next launch of each group.
    var gates: [GroupName: LaunchGate] = [:]
    /// The nodes that cannot run a rank, according to their last examinations.
    var unfit: [Unfitness.Key: Unfitness] = [:]
    /// The groups for which the log already asks for an operator.
    var complaints: Set<GroupName> = []
    /// The subjects of the proposals under way. They prevent a second proposal about the same subject.
    private(set) var underway: Set<ProposalSubject> = []
    /// How long a decode group needs to notice that a prefill group is gone.
    var decodePatience = Duration.zero
    /// Why there is no plan, or no new plan.
    var planWait: PlanWait?
    var planAgainAt: Instant?
    /// When to compare the participants with the roster again even if nothing happened.
    var participantsDue: Instant?
    /// When to send the view next even if it did not change.
    private var viewDue: Instant
    /// The earliest time to send the next change of the view.
    private var nextViewAt: Instant
    private var lastView: LeaderView?
    /// The leader's view of the cluster. Every node shows it in its status.
    private(set) var shownView: LeaderView?

    var plans = KnownPlans()
    var generator: SeededGenerator

    init(_ view: NodeView, term: Term, handedOverAt: Instant? = nil, seed: UInt64) {
        self.view = view
        self.term = term
        self.handedOverAt = handedOverAt
        reportTimes = ReportTimes(since: view.now)
        reports = ReportTable(term: term)
        viewDue = view.now
        nextViewAt = view.now
        generator = SeededGenerator(seed: seed)
    }

    /// Handles an input that concerns the controller. Decides again if anything changed.
    mutating func step(_ input: NodeInput, seeing view: NodeView) -> [Step] {
        if view.contacts != self.view.contacts { forgetStrangers(to: view.contacts) }
        self.view = view
        switch input {
        case .masterProbed(let group, let result):
            machines[group]?.masterProbed(result, at: view.now)
        case .canaryAnswered(let answer): canaryAnswered(answer)
        case .streamOpened(let node): reconnected(to: node)
        default: break
        }
        if knowsWhatIsAgreed, !isIdle(at: now) {
            reconcileUnreachable()
            noteMembers()
            reconcileParticipants()
            reconcileKeys()
            reconcileDeployment()
            reconcilePlan()
            advanceExaminations()
            reconcileGroups()
            reconcileCanary()
            showView()
            basis = Basis(self)
        }
        return takeSteps()
    }

    /// Whether nothing is due, and nothing has changed since the last decision.
    func isIdle(at now: Instant) -> Bool {
        nextDeadline.map { $0 > now } != false && basis == Basis(self)
    }

    mutating func takeSteps() -> [Step] {
        defer { steps.removeAll() }
        return steps
    }

    /// A leader does not know the agreed state until the first entry of its own term is applied.
    var knowsWhatIsAgreed: Bool { view.agreed.isCaughtUp && view.agreed.term == term }

    /// When to decide again even if nothing happened.
    var nextDeadline: Instant? {
        guard knowsWhatIsAgreed else { return nil }
        var next = earlier(viewDue, earlier(planAgainAt, participantsDue))
        for machine in machines.values { next = earlier(next, machine.nextDeadline) }
        for amendment in amendments.values { next = earlier(next, amendment.due) }
        for gate in gates.values { next = earlier(next, gate.due) }
        return next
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
        let gates: [GroupName: LaunchGate]
        let canaryFindings: [CanaryEngine: CanaryFinding]
        let underway: Set<ProposalSubject>

        init(_ controller: Controller) {
            let view = controller.view
            applied = view.agreed.index
            isCaughtUp = view.agreed.isCaughtUp
            contacts = view.contacts
            memberships = view.nodes.memberships
            keys = view.nodes.keys
            relevantReports = controller.relevantReports
            findings = controller.findings
            machines = controller.machines
            gates = controller.gates
            canaryFindings = controller.canary.findings
            underway = controller.underway
        }
    }

    // MARK: - Messages and events between steps

    /// Handles a message from a node to its leader.
    mutating func hear(_ message: WireMessage, from sender: NodeID, at now: Instant) {
        switch message {
        case .report(let report):
            guard view.contacts.contains(sender) else { return }
            // Write only a change. An unchanged table shares its storage with the basis, so comparing them is fast.
            let relevant = view.relevantPart(of: report)
            if relevantReports[sender] != relevant { relevantReports[sender] = relevant }
            reports[sender] = report
            reportTimes.heardAt[sender] = now
        case .findings(let reported):
            guard findings[sender] != reported else { return }
            findings[sender] = reported
        case .inventory(let reported): inventories[sender] = reported
        default: break
        }
    }

    /// Membership declared a dead node alive again.
    mutating func cameBack(_ node: NodeID, at now: Instant) { reportTimes.heardAt[node] = now }

    /// Discards the reports of a node, because they may be long out of date.
    mutating func forgetReports(of node: NodeID) {
        reports[node] = nil
        relevantReports[node] = nil
        findings[node] = nil
    }

    private mutating func forgetStrangers(to contacts: Contacts) {
        for node in view.contacts.everyone.map(\.node) where !contacts.contains(node) {
            forgetReports(of: node)
            inventories[node] = nil
        }
    }

    /// A proposal was committed or refused.
    mutating func settled(_ subject: ProposalSubject, isRefused: Bool, at now: Instant) {
        underway.remove(subject)
        // A node whose log is behind needs time to catch up.
        if subject == .participants, isRefused { participantsDue = now + .seconds(1) }
    }

    /// This node was suspended and received no messages. This time does not count against other nodes.
    mutating func slept(for pause: Duration, until now: Instant) {
        reportTimes.inTimeSince = now
        for group in machines.keys { machines[group]?.slept(for: pause) }
    }

    // MARK: - Steps

    mutating func propose(_ action: Command.Action, about subject: ProposalSubject) {
        guard !underway.contains(subject), action.validationError == nil else { return }
        underway.insert(subject)
        steps.append(.propose(action, about: subject))
    }

    mutating func change(_ change: ParticipantsChange) {
        underway.insert(.participants)
        steps.append(.change(change))
    }

    mutating func handOver(to node: NodeID) { steps.append(.handOver(to: node)) }

    mutating func act(_ action: NodeAction) { steps.append(.act(action)) }

    mutating func log(_ level: LogLevel, _ text: String) { act(.log(level, text)) }

    /// The leader's notes for operators.
    var notes: [NodeNote] {
        [
            planWait.map { .planWaits($0) },
            unreachable.isEmpty ? nil : .unreachable(unreachable),
        ].compactMap { $0 }
    }

    /// Proposes to record that this node leads, and which nodes joined or were lost. Each fact is proposed only if the
    /// agreed state lacks it, so the next leader does not record it again.
    private mutating func noteMembers() {
        if state.electedTerm < term.value {
            propose(.elected(local, term: term.value, unasked: unasked), about: .election)
        }
        let known = Set(state.present)
        let joined = view.contacts.names.filter { !known.contains($0) && absentSince($0) == nil }
        let lost = state.present.filter { absentSince($0) != nil }
        if !lost.isEmpty {
            propose(.lost(lost), about: .members)
        } else if !joined.isEmpty {
            propose(.joined(joined.sorted()), about: .members)
        }
    }

    /// The minimum time between two views. Changes within this time are sent together.
    private static let viewPause = Duration.milliseconds(200)

    private mutating func showView() {
        let groups = conditions.keys.sorted().compactMap { conditions[$0] }
        let view = LeaderView(
            groups: groups, reports: awaitedReports, voters: self.view.votersHere.count,
            settings: configuration.settings)
        shownView = view
        if view != lastView { viewDue = min(viewDue, max(now, nextViewAt)) }
        guard viewDue <= now else { return }
        nextViewAt = now + Self.viewPause
        viewDue = now + configuration.reportInterval
        lastView = view
        let frame = WireMessage.view(view).frame
        for node in self.view.presentContacts where node != local { act(.send(frame, to: node)) }
    }

    /// The reports of the nodes with rank 0 of an ending group. Other ranks wait for them (Worker/StopOrder.swift).
    private var awaitedReports: [NodeReport] {
        let masters = state.groups.compactMap { record -> NodeID? in
            guard case .ended(let cause) = record.phase, cause.leavesEngineSound else { return nil }
            return record.launched?.ranks.first?.node
        }
        return masters.uniqued.compactMap { reports[$0].map(view.relevantPart) }
    }
}
