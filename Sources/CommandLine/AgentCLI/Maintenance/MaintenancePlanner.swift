// The order in which `glm-agent maintain` takes the nodes. A group must load at least once, because it leaves its
// nodes. It loads only once if it goes to finished nodes. So every empty node is finished before a group loads, and a
// group that cannot move to finished nodes stops until its own nodes are finished. The planner tries each move on a
// copy of the state.

import Base
import ClusterState
import Fleet
import Planning
import Profiles

/// The groups stop and start first. Then the nodes are drained, get the command, and are released.
struct MaintenanceStep: Hashable {
    var stop: [GroupName] = []
    var start: [GroupName] = []
    var nodes: [NodeID] = []

    var orders: [Order] {
        stop.map { .stop($0) } + start.map { .start($0) } + nodes.map { .cordon($0, .drain) }
    }
}

extension Maintenance {
    /// An unfinished maintenance with the same command continues. Any other one passes on its drains and its stops,
    /// unless an operator has ended them.
    init(checksum: String, nodes: [NodeID], in state: ReplicatedState) {
        let new = "\(checksum)-\(state.nextSequence)"
        self = state.maintenance ?? Maintenance(id: new, nodes: nodes)
        if !id.hasPrefix(checksum) { (id, done) = (new, []) }
        stopped.removeAll { !state.record(of: $0).isStoppedByOperator }
        turns.removeAll { state.cordon(of: $0.node) == nil }
        self.nodes = (nodes + turns.map(\.node)).uniqued
        done.removeAll { [all = self.nodes] in !all.contains($0) }
    }

    mutating func begin(_ step: MaintenanceStep, in state: ReplicatedState) {
        stopped = (stopped + step.stop).uniqued
        turns += step.nodes.filter { !turns.map(\.node).contains($0) }.map {
            Turn(of: $0, in: state)
        }
    }

    mutating func finish(_ step: MaintenanceStep) {
        stopped.removeAll(where: step.start.contains)
        (done, turns) = ((done + step.nodes).uniqued, [])
    }
}

/// The expected course of a whole maintenance.
struct MaintenancePlan {
    let steps: [MaintenanceStep]
    let preview: Preview
    /// How often the floating address moves.
    let addressMoves: Int
    /// How often the command runs, one time after the other, while no request is answered.
    let commandsWithoutAnswer: Int
    /// The state afterwards.
    let end: ReplicatedState
}

struct MaintenancePlanner {
    /// The nodes that get the command.
    let nodes: [NodeID]
    /// Other nodes whose agents do not answer.
    var absent: [NodeID] = []
    /// The node with the floating address. Its turn cuts the requests in flight, so it comes as late as it can.
    var holder: NodeID?
    /// The node on which the maintenance itself runs. It comes late too.
    var own: NodeID?
    /// Whether all nodes get the command at the same time.
    var isAllAtOnce = false

    /// If a role must stop, the first fallback that avoids this serves meanwhile. Without one, all nodes may as well
    /// get the command at once.
    mutating func choose(for record: inout Maintenance, in state: ReplicatedState) {
        let commands = plan(from: record, in: state).commandsWithoutAnswer
        guard commands > 0 else { return }
        for index in (state.deployment?.fallbacks ?? []).indices where !state.isFallback {
            var trial = record
            trial.fallback = index
            let plan = plan(from: trial, in: state)
            if plan.commandsWithoutAnswer == 0, plan.preview.servesAtEnd { return record = trial }
        }
        isAllAtOnce = commands > 1
    }

    func plan(from record: Maintenance, in first: ReplicatedState) -> MaintenancePlan {
        var (planner, record, end) = (self, record, first)
        var (steps, addressMoves, commands, hasEnded) = ([MaintenanceStep](), 0, 0, false)
        // What is under way ends first.
        var due: [Order]? = [.maintain(.save(record))]
        let preview = Preview(in: SchedulerInput(first, absent: absent)) { state in
            end = state
            if let orders = due.take() {
                if steps.last?.nodes.isEmpty == false, first.isServing || first.maintenance != nil, !state.isServing {
                    commands += 1
                }
                return orders
            }
            // A node takes at most three steps. The limit only guards against a plan that does not end.
            guard !hasEnded, steps.count < 10 * (nodes.count + 1), let step = planner.next(record, in: state) else {
                defer { hasEnded = true }
                return hasEnded ? nil : [.maintain(.save(record)), .maintain(.end)]
            }
            steps.append(step)
            if let holder = planner.holder, step.nodes.contains(holder) {
                planner.holder = state.plan?.routers.map(\.ranks[0].node).first {
                    !step.nodes.contains($0)
                }
                if planner.holder != nil { addressMoves += 1 }
            }
            record.begin(step, in: state)
            due = record.turns.flatMap(\.release)
            record.finish(step)
            return step.orders
        }
        return MaintenancePlan(
            steps: steps, preview: preview, addressMoves: addressMoves, commandsWithoutAnswer: commands, end: end)
    }

    /// Nil when all is done.
    func next(_ record: Maintenance, in state: ReplicatedState) -> MaintenanceStep? {
        let open = nodes.filter { !record.done.contains($0) }.sorted {
            lateness([$0]) < lateness([$1])
        }
        if isAllAtOnce, !open.isEmpty || !record.turns.isEmpty {
            let all = (record.turns.map(\.node) + open).uniqued
            let groups = state.current.filter { $0.nodes.contains(where: all.contains) }.map(\.name)
            return MaintenanceStep(stop: groups, nodes: all)
        }
        if record.turns.count > 1 { return MaintenanceStep(nodes: record.turns.map(\.node)) }
        if let node = record.turns.first?.node { return turn(of: node, in: state) }
        let routers = record.stopped.filter { $0.role == .router }
        guard routers.isEmpty else { return MaintenanceStep(start: routers) }

        if let empty = open.first(where: { state.engines(on: $0).isEmpty }) {
            return turn(of: empty, in: state)
        }
        let waiting = state.engines.compactMap { group in
            open.first { group.rank(of: $0) != nil }.map { (group: group, node: $0) }
        }.sorted { lateness($0.group.ranks.map(\.node)) < lateness($1.group.ranks.map(\.node)) }
        let names = state.engines.map(\.name) + record.stopped
        func isSole(_ group: GroupName) -> Bool { names.count { $0.role == group.role } == 1 }

        // The only group of a role comes first, while the others can still lend their nodes without a second load.
        let sole = waiting.filter { isSole($0.group.name) }.map(\.node)
        if let first = sole.first {
            // While no request is answered anyway, the groups may as well load together.
            guard !record.stopped.contains(where: isSole) else {
                return stopGroup(at: first, in: state)
            }
            let lenders = waiting.filter { !isSole($0.group.name) }.map(\.node)
            return move(oneOf: sole, lenders: lenders, open: open, in: state) ?? stopGroup(at: first, in: state)
        }
        guard record.stopped.isEmpty else { return MaintenanceStep(start: record.stopped) }
        guard let node = waiting.first?.node else { return nil }
        let move = turn(of: node, in: state)
        return isDirect(move, open: open, in: state) ? move : stopGroup(at: node, in: state)
    }

    /// Moves the only group of a role, or makes room for it. Nil if that cannot be done without an interruption.
    private func move(
        oneOf nodes: [NodeID], lenders: [NodeID], open: [NodeID], in state: ReplicatedState
    ) -> MaintenanceStep? {
        let moves = nodes.map { turn(of: $0, in: state) }
        if let direct = moves.first(where: { isDirect($0, open: open, in: state) }) {
            return direct
        }
        guard let borrowing = moves.first(where: { isHarmless($0, in: state) }) else { return nil }
        let finished = state.engines.filter { !$0.ranks.map(\.node).contains(where: open.contains) }
        return lenders.lazy.map { stopGroup(at: $0, in: state) }.first { isHarmless($0, in: state) }
            ?? finished.map { MaintenanceStep(stop: [$0.name]) }.last { isHarmless($0, in: state) }
            ?? borrowing
    }

    private func lateness(_ nodes: [NodeID]) -> Int {
        nodes.contains { $0 == holder } ? 2 : nodes.contains { $0 == own } ? 1 : 0
    }

    private func stopGroup(at node: NodeID, in state: ReplicatedState) -> MaintenanceStep {
        turn(of: node, stopping: state.engines(on: node).map(\.name), in: state)
    }

    /// A router or a store that has no other node stops during the turn.
    private func turn(of node: NodeID, stopping: [GroupName] = [], in state: ReplicatedState) -> MaintenanceStep {
        var step = MaintenanceStep(stop: stopping, nodes: [node])
        step.stop += outcome(of: step, in: state).state.running.filter {
            !$0.role.isEngine && $0.has(node)
        }.map(\.name)
        return step
    }

    // MARK: - Trials

    func outcome(of step: MaintenanceStep, in state: ReplicatedState) -> (preview: Preview, state: ReplicatedState) {
        var (orders, end) = ([step.orders], state)
        let preview = Preview(in: SchedulerInput(state, absent: absent)) {
            end = $0
            return orders.popLast()
        }
        return (preview, end)
    }

    private func isHarmless(_ step: MaintenanceStep, in state: ReplicatedState) -> Bool {
        let preview = outcome(of: step, in: state).preview
        return !preview.interrupts && preview.stuck.isEmpty
    }

    /// Whether the groups of the node go straight to finished nodes, and no group loses its own.
    private func isDirect(_ step: MaintenanceStep, open: [NodeID], in state: ReplicatedState) -> Bool {
        let (preview, end) = outcome(of: step, in: state)
        let loads = preview.steps.filter { $0.kind == .load && $0.group.role?.isEngine == true }
        return !preview.interrupts && preview.stuck.isEmpty
            && end.engines.count >= state.engines.count
            && !loads.flatMap(\.nodes).contains(where: open.contains)
    }

}

extension ReplicatedState {
    /// The engine groups that run.
    fileprivate var engines: [Assignment] {
        current.map(\.assignment).filter(\.role.isEngine)
    }

    fileprivate func engines(on node: NodeID) -> [Assignment] {
        engines.filter { $0.rank(of: node) != nil }
    }
}
