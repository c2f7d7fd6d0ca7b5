// The order in which `glm-agent maintain` takes the nodes. A group must load at least once, because it leaves its nodes.
// It loads only once if it goes to finished nodes. So every empty node is finished before a group loads, and a group that
// cannot move to finished nodes stops until its own nodes are finished. The planner tries each move on a copy of the state.

import Base
import ClusterState
import Planning
import Profiles

/// The groups stop and start first. Then the node is drained, gets the command, and is released.
struct MaintenanceStep: Hashable {
    var stop: [GroupName] = []
    var start: [GroupName] = []
    var node: NodeID?

    var orders: [Order] {
        stop.map { .stop($0) } + start.map { .start($0) }
            + (node.map { [.cordon($0, .drain)] } ?? [])
    }
}

extension MaintenanceRecord {
    mutating func begin(_ step: MaintenanceStep, in state: ReplicatedState) {
        stopped = (stopped + step.stop).uniqued
        guard let next = step.node, next != node else { return }
        (node, formerCordon) = (next, state.cordon(of: next))
    }

    mutating func finish(_ step: MaintenanceStep) {
        stopped.removeAll(where: step.start.contains)
        if let node = step.node { done = (done + [node]).uniqued }
        releaseNode()
    }

    /// The orders that give the drained node the cordon that it had before.
    var release: [Order] {
        guard let node, formerCordon == nil || formerCordon == .cordon else { return [] }
        return [.uncordon(node)] + (formerCordon.map { [.cordon(node, $0)] } ?? [])
    }
}

/// The expected course of a whole maintenance.
struct MaintenancePlan {
    let steps: [MaintenanceStep]
    let preview: Preview
    /// How often the floating address moves.
    let addressMoves: Int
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

    func plan(from record: MaintenanceRecord, in first: ReplicatedState) -> MaintenancePlan {
        var (planner, record, end) = (self, record, first)
        var (steps, addressMoves) = ([MaintenanceStep](), 0)
        // What is under way ends first.
        var due: [Order]? = []
        let preview = Preview(in: cluster(first)) { state in
            end = state
            if let orders = due.take() { return orders }
            // A node takes at most three steps. The limit only guards against a plan that does not end.
            guard steps.count < 10 * (nodes.count + 1), let step = planner.next(record, in: state)
            else { return nil }
            steps.append(step)
            if let node = step.node, node == planner.holder {
                addressMoves += 1
                planner.holder = state.plan?.routers.map(\.ranks[0].node).first { $0 != node }
            }
            record.begin(step, in: state)
            due = record.release
            record.finish(step)
            return step.orders
        }
        return MaintenancePlan(steps: steps, preview: preview, addressMoves: addressMoves, end: end)
    }

    /// Nil when all is done.
    func next(_ record: MaintenanceRecord, in state: ReplicatedState) -> MaintenanceStep? {
        if let node = record.node { return turn(of: node, in: state) }
        let routers = record.stopped.filter { $0.role == .router }
        guard routers.isEmpty else { return MaintenanceStep(start: routers) }

        let open = nodes.filter { !record.done.contains($0) }
            .sorted { lateness([$0]) < lateness([$1]) }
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
                return pause(at: first, in: state)
            }
            let lenders = waiting.filter { !isSole($0.group.name) }.map(\.node)
            return move(oneOf: sole, lenders: lenders, open: open, in: state)
                ?? pause(at: first, in: state)
        }
        guard record.stopped.isEmpty else { return MaintenanceStep(start: record.stopped) }
        guard let node = waiting.first?.node else { return nil }
        let move = turn(of: node, in: state)
        return isDirect(move, open: open, in: state) ? move : pause(at: node, in: state)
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
        return lenders.lazy.map { pause(at: $0, in: state) }.first { isHarmless($0, in: state) }
            ?? finished.map { MaintenanceStep(stop: [$0.name]) }.last { isHarmless($0, in: state) }
            ?? borrowing
    }

    private func lateness(_ nodes: [NodeID]) -> Int {
        nodes.contains { $0 == holder } ? 2 : nodes.contains { $0 == own } ? 1 : 0
    }

    private func pause(at node: NodeID, in state: ReplicatedState) -> MaintenanceStep {
        turn(of: node, stopping: state.engines(on: node).map(\.name), in: state)
    }

    /// A router or a store that has no other node stops during the turn.
    private func turn(of node: NodeID, stopping: [GroupName] = [], in state: ReplicatedState)
        -> MaintenanceStep
    {
        var step = MaintenanceStep(stop: stopping, node: node)
        step.stop += outcome(of: step, in: state).state.running.filter {
            !$0.role.isEngine && $0.has(node)
        }.map(\.name)
        return step
    }

    // MARK: - Trials

    func outcome(of step: MaintenanceStep, in state: ReplicatedState) -> (
        preview: Preview, state: ReplicatedState
    ) {
        var (orders, end) = ([step.orders], state)
        let preview = Preview(in: cluster(state)) {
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
    private func isDirect(_ step: MaintenanceStep, open: [NodeID], in state: ReplicatedState)
        -> Bool
    {
        let (preview, end) = outcome(of: step, in: state)
        let loads = preview.steps.filter { $0.kind == .load && $0.group.role?.isEngine == true }
        return !preview.interrupts && preview.stuck.isEmpty
            && end.engines.count >= state.engines.count
            && !loads.flatMap(\.nodes).contains(where: open.contains)
    }

    /// An absent node keeps its ranks, and gets no new one.
    private func cluster(_ state: ReplicatedState) -> SchedulerInput {
        var seen = Observations(members: state.roster.nodes)
        for node in absent { seen.absences[node] = Absence(for: .zero, hostAnswers: true) }
        return SchedulerInput(
            state, seen, at: state.ledger.last?.time ?? WallTime(millisecondsSinceEpoch: 0))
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
