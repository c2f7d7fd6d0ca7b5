// The worker compares the agreed state with the shards on this node. It launches missing shards and ends outdated ones.
// It reports the shards and their log findings to the leader.

import Ascend
import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision
import WireProtocol

/// The state of all shards on this node.
struct Worker: NodePart, Sendable {
    var view: NodeView
    var actions: [NodeAction] = []

    var shards: [ShardID: ShardMachine] = [:]
    /// The clusters that launched the shards of earlier runs of this agent.
    var launchers: [ShardID: ClusterNumber] = [:]
    /// The agreed deployment. `refusal` says why this node's file does not allow it, and is nil if it does.
    private(set) var checked: (deployment: Deployment, refusal: AllowanceRefusal?)?
    /// Until when each outdated shard waits for the end of rank 0.
    var stopLimits: [ShardID: Instant] = [:]
    var routers: [ShardID: RunningRouter] = [:]
    var reach = WorkerReach()

    /// The log findings of the shards. They are kept until a newer generation is launched.
    var logFindings: [ShardID: ShardFindings] = [:]
    /// The shards of degraded groups whose CANN logs were already read.
    var alreadyRead: Set<ShardID> = []
    /// Since when each group serves although not all its schedulers on this node were found.
    var unwatchedSince: [ShardID: Instant] = [:]
    /// The agent's notes about this node for operators.
    var agentNotes: [NodeNote] = []
    /// The metrics of the shards. A change causes no message, because the next periodic report contains it.
    var metrics: [ShardMetrics] = []
    /// The periodic report contains this too.
    var loads = LoadReport()
    /// The digest and the document of this node's inventory.

    var inventory: SentInventory?

    var sentReport: LastSent<NodeReport>
    var sentFindings = LastSent<NodeLogFindings>(interval: .seconds(4))
    var sentInventory = LastSent<SentInventory>(interval: nil)
    /// The earliest time to send the next inventory.
    var inventoryDue = Instant.zero

    /// The basis of the last decision.
    private var basis: Basis?

    init(_ view: NodeView) {
        self.view = view
        sentReport = LastSent(interval: view.configuration.reportInterval)
    }

    /// Handles an input for the worker, and starts or ends shards to match the agreed state.
    /// - Returns: the messages for the leader.
    mutating func step(_ input: NodeInput, seeing view: NodeView, into actions: inout [NodeAction]) -> [WireMessage] {
        self.view = view
        if state.deployment != checked?.deployment { checkDeployment() }
        handle(input)
        let current = Basis(self)
        let isNew = current != basis
        basis = current
        if isNew || !stopLimits.isEmpty { reconcileShards() }
        let messages = isNew || reportDeadline <= now ? messagesToLeader() : []
        reconcileRouters()
        readLogsNow()
        actions += self.actions
        self.actions.removeAll(keepingCapacity: true)
        return messages
    }

    /// The agreed deployment. Nil if there is none, or if this node's file does not allow it. Everything that this node
    /// starts comes from this value.
    var deployment: Deployment? { checked?.refusal == nil ? checked?.deployment : nil }

    /// The deployment of a revision. Nil if it is not known, or if this node's file does not allow it.
    func deployment(ofRevision revision: UInt64) -> Deployment? {
        guard revision != state.revision else { return deployment }
        return state.deployment(ofRevision: revision).flatMap {
            configuration.allowance.refusal(to: $0, on: local) == nil ? $0 : nil
        }
    }

    private mutating func checkDeployment() {
        checked = state.deployment.map {
            ($0, configuration.allowance.refusal(to: $0, on: local))
        }
    }

    private mutating func handle(_ input: NodeInput) {
        switch input {
        case .tick:
            let due = shards.keys.filter { shards[$0]?.nextDeadline.map { $0 <= now } == true }
            for shard in due.sorted() { drive(shard, .tick) }
        case .shard(let shard, let input): drive(shard, input)
        case .logFound(let shard, let found): logFound(found, in: shard)
        case .prepared(let shard, let result): prepared(shard, result)
        case .routerAnswered(let shard, let answer): routerAnswered(shard, answer)
        case .dialled(let unreachable): reach.dialled(unreachable: unreachable, at: now)
        case .inventoried(_, let document?): inventoried(document)
        case .measured(let measured): metrics = measured
        case .loadsChanged(let report): loads = report
        case .noted(let notes): agentNotes = Array(notes.prefix(Self.notesLimit))
        case .inherited(let shard, let cluster): launchers[shard] = cluster
        default: break
        }
    }

    mutating func log(_ level: LogLevel, _ text: String) { actions.append(.log(level, text)) }

    /// The maximum number of notes. People read them, and every report contains them.
    private static let notesLimit = 20

    /// This node was suspended for `pause`. This time does not count for any limit.
    mutating func slept(for pause: Duration) {
        for shard in shards.keys { shards[shard]?.slept(for: pause) }
    }

    /// Whether a step would do nothing, provided that only the time and the leader's view may have changed.
    func isIdle(at now: Instant, _ leaderView: LeaderView) -> Bool {
        nextDeadline.map { $0 > now } != false && stopLimits.isEmpty && basis == Basis(self)
            && leaderView == view.leaderView
    }

    /// When the next step is due even if nothing happens.
    var nextDeadline: Instant? {
        var next: Instant? = reportDeadline
        for router in routers.values { next = earlier(next, router.machine.nextDeadline) }
        for shard in shards.values { next = earlier(next, shard.nextDeadline) }
        for limit in stopLimits.values where limit > now { next = earlier(next, limit) }
        return next
    }

    /// Everything that the shards and the messages to the leader depend on, except the time. Most steps change none of
    /// it.
    private struct Basis: Equatable {
        let applied: LogIndex
        let isCaughtUp: Bool
        let isDurable: Bool
        let isRemoved: Bool
        let fences: [GroupName: Generation]
        let leader: LeaderContact?
        let shards: [ShardID: ShardMachine]
        let findings: [ShardID: ShardFindings]
        let notes: [NodeNote]
        let routerNotes: [ShardID: [NodeNote]]
        let routerWorkers: [ShardID: [String]?]
        let inventory: SentInventory?

        init(_ worker: Worker) {
            let view = worker.view
            applied = view.agreed.index
            isCaughtUp = view.agreed.isCaughtUp
            isDurable = view.agreed.isDurable
            isRemoved = view.nodes.isRemoved
            fences = view.nodes.roster.fences
            leader = view.leader
            shards = worker.shards
            findings = worker.logFindings
            notes = worker.agentNotes
            routerNotes = worker.routers.mapValues(\.notes)
            routerWorkers = worker.routers.mapValues(\.machine.listedURLs)
            inventory = worker.inventory
        }
    }
}
