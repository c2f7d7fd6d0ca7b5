// What an order would do. The preview applies the order to a copy of the state, and runs the scheduler and the rollout
// on it until nothing changes. It assumes that nothing fails, and that each load takes as long as the last one.

public import Base
public import Planning
import Profiles
import Supervision

/// The expected course of an order.
public struct Preview: Codable, Hashable, Sendable {
    public struct Step: Codable, Hashable, Sendable {
        public enum Kind: String, Codable, Hashable, Sendable {
            /// The group starts on the nodes.
            case load
            /// The new generation has passed its test request, and gets requests.
            case admit
            /// The generation gets no new requests, finishes the others, and ends.
            case drain
            /// The generation ends without finishing its requests.
            case end
        }

        public let kind: Kind
        public let group: GroupName
        public let nodes: [NodeID]
        /// The number of loads that must finish one after the other before this step.
        public let afterLoads: Int
    }

    public private(set) var steps: [Step] = []
    /// The smallest number of serving groups of each role, and the number at the end.
    public private(set) var lowest: [RoleCapacity] = []
    public private(set) var final: [RoleCapacity] = []
    /// The number of loads, one after the other, during which no request is answered because of the order.
    public private(set) var loadsWithoutAnswer = 0
    /// Whether a moment without an answer occurs at all. It may be short, as for a router, or last, as for a stop.
    public private(set) var interrupts = false
    public private(set) var servesNow = true
    public private(set) var servesAtEnd = true
    /// Whether the floating address leaves its node. That cuts the requests in flight.
    public private(set) var movesAddress = false
    /// The endpoint that clients use now, if the order gives the cluster another one.
    public private(set) var closedEndpoint: ServiceEndpoint?
    /// The longest last load of the groups that load. Nil if none was measured.
    public private(set) var loadSeconds: Double?
    /// The groups that would keep running as they are, because the order cannot be completed for them.
    public private(set) var stuck: [GroupName] = []

    /// The engine groups that load. A group that loads twice counts twice.
    public var loads: Int { steps.count { $0.kind == .load && $0.group.role?.isEngine == true } }

    /// - Parameters:
    ///   - orders: the orders that are given together. Their strategy counts.
    ///   - state: the agreed state.
    ///   - facts: what the leader knows now about routers and groups that do not answer.
    ///   - candidates: the nodes as the scheduler would see them in a state.
    public init(
        of orders: [Command.Action], in state: ReplicatedState,
        _ facts: RolloutFacts = RolloutFacts(),
        candidates: @escaping (ReplicatedState) -> [Candidate]
    ) {
        var orders = [orders]
        self.init(in: state, facts, candidates: candidates) { _ in orders.popLast() }
    }

    /// The course of several orders. Whenever nothing changes any more, `orders` gives the next ones, or nil at the end.
    public init(
        in state: ReplicatedState, _ facts: RolloutFacts = RolloutFacts(),
        candidates: @escaping (ReplicatedState) -> [Candidate],
        orders: (ReplicatedState) -> [Command.Action]?
    ) {
        var facts = facts
        facts.hasJustRecovered = { _ in false }
        var run = DryRun(state: state, facts: facts, candidates: candidates)
        let served = run.answers
        (lowest, servesNow) = (run.capacity, served)
        while let next = orders(run.state) { complete(next, in: &run, served: served) }
        (final, servesAtEnd) = (run.capacity, run.answers)
        if served, let old = state.deployment?.endpoint, old != run.state.deployment?.endpoint {
            (closedEndpoint, interrupts) = (old, true)
        }
        stuck = run.state.groups.filter { run.rollout.change(of: $0) != nil }.map(\.name)
    }

    private mutating func complete(_ orders: [Command.Action], in run: inout DryRun, served: Bool) {
        var actions = orders
        // Each group needs about ten commands. The limit only guards against a rollout that does not end.
        for _ in 0..<50 * (run.state.groups.count + 10) {
            for action in actions { take(action, in: &run) }
            lowest = run.capacity.map { now in
                lowest.first { $0.role == now.role && $0.serving < now.serving } ?? now
            }
            actions = run.nextCommands()
            interrupts = interrupts || served && !run.answers
            movesAddress = movesAddress || run.hasLostHolder
            guard actions.isEmpty else { continue }
            actions = run.finishLoads()
            guard !actions.isEmpty else { break }
            if served, !run.answers { loadsWithoutAnswer += 1 }
        }
    }

    private mutating func take(_ action: Command.Action, in run: inout DryRun) {
        let (before, sequence) = (run.state, run.state.nextSequence)
        run.state.apply(Command(action, at: WallTime(millisecondsSinceEpoch: 0)))
        func add(_ kind: Step.Kind, _ record: GroupRecord?) {
            guard let record else { return }
            steps.append(
                Step(
                    kind: kind, group: record.name, nodes: record.launched?.ranks.map(\.node) ?? [],
                    afterLoads: run.rounds))
        }
        for event in run.state.ledger where event.sequence >= sequence {
            switch event.content {
            case .launched(let group, _, _):
                add(.load, run.state.record(of: group))
                let seconds = [loadSeconds, run.loads[group] ?? nil].compactMap { $0 }
                if group.role?.isEngine == true { loadSeconds = seconds.max() }
            case .traffic(let id, let traffic):
                add(traffic == .admitted ? .admit : .drain, run.state.record(of: id))
            case .ended(let group, let generation, _):
                let record = before.record(of: GenerationID(group, generation))
                if record?.traffic != .withdrawn { add(.end, record) }
            case .restarted(let group)
            where before.record(of: group).phase == .running
                && run.state.record(of: group).phase != .running:
                add(.end, before.record(of: group))
            default: break
            }
        }
    }
}

/// A cluster in which every command succeeds.
private struct DryRun {
    var state: ReplicatedState
    let facts: RolloutFacts
    let candidates: (ReplicatedState) -> [Candidate]
    /// The times that loads have finished.
    private(set) var rounds = 0
    private let first: ReplicatedState

    init(
        state: ReplicatedState, facts: RolloutFacts,
        candidates: @escaping (ReplicatedState) -> [Candidate]
    ) {
        (self.state, first, self.facts, self.candidates) = (state, state, facts, candidates)
    }

    var loads: [GroupName: Double?] {
        Dictionary(
            uniqueKeysWithValues: (state.plan?.names ?? []).map {
                ($0, first.expectedLoad(of: $0)?.inSeconds)
            })
    }

    var rollout: Rollout { Rollout(state, facts, schedule: schedule) }

    private func schedule(_ state: ReplicatedState) -> Plan? {
        guard let deployment = state.deployment else { return nil }
        let nodes = state.occupying(candidates(state))
        var plan = Scheduler.schedule(deployment, on: nodes, keeping: state.holdings(on: nodes))
        plan.revision = state.revision
        return plan
    }

    private var serving: [GroupRecord] {
        state.runningGenerations.filter { $0.takesTraffic && facts.answers($0) != false }
    }

    var answers: Bool {
        rollout.canServe(serving)
            && (state.deployment?.profile.router == nil
                || serving.contains { $0.name.role == .router })
    }

    /// Whether only routers on other nodes than the holder of the address serve.
    var hasLostHolder: Bool {
        let routers = serving.filter { $0.name.role == .router }
        return facts.addressHolder != nil && !routers.isEmpty
            && !routers.contains(where: rollout.holdsAddress)
    }

    var capacity: [RoleCapacity] {
        (state.deployment?.profile.roles ?? []).map { role in
            RoleCapacity(
                role.role, serving: Set(serving.map(\.name)).count { $0.role == role.role },
                wanted: role.groups)
        }
    }

    /// The commands that need no load before them, as the leader would give them.
    func nextCommands() -> [Command.Action] {
        guard let next = schedule(state) else { return [] }
        guard let plan = state.plan, plan.assigns(as: next) else { return [.plan(next)] }
        let rollout = rollout
        let ends = state.runningGenerations.compactMap { record -> Command.Action? in
            let change = record.retirement == nil ? rollout.change(of: record) : nil
            let reason =
                state.lostDependency(of: record)
                ?? change.flatMap { rollout.endsAtOnce(record, $0) ? $0 : nil }
            return reason.map {
                .end(record.name, record.generation, EndCause($0))
            }
        }
        guard ends.isEmpty else { return ends }
        if let action = rollout.next().action { return [action] }
        if let group = plan.groups.first(where: mayLaunch) {
            let rule = first.groups.compactMap(\.pairing.rule).first
            return [
                .launch(
                    group, state.record(of: group.name).nextGeneration,
                    transfer: group.role.isEngine ? rule : nil)
            ]
        }
        return serves { !$0.isEngine }
    }

    mutating func finishLoads() -> [Command.Action] {
        let actions = serves { $0.isEngine }
        if !actions.isEmpty { rounds += 1 }
        return actions
    }

    private func serves(where isSelected: (Role) -> Bool) -> [Command.Action] {
        let loading = state.groups.filter {
            $0.phase == .running && !$0.hasServed && $0.name.role.map(isSelected) == true
        }
        let unchecked = state.groups.filter {
            $0.phase == .running && $0.pairing.isUnchecked && $0.name.role.map(isSelected) == true
        }
        return loading.map { .serves($0.name, $0.generation) }
            + unchecked.map { .pairsChecked($0.name, $0.generation, failure: nil) }
    }

    private func mayLaunch(_ group: Assignment) -> Bool {
        switch state.record(of: group.name).phase {
        case .running, .failed: false
        case .idle, .ended:
            state.isWanted(group.name) && state.occupants(of: group).isEmpty
                && state.awaitedStore(of: group) == nil
                && (group.role != .router || rollout.isServing)
        }
    }
}
