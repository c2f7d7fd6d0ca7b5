// The progress of `glm-agent maintain`. The command carries a maintenance out, because only it may run code on a node.
// It holds a lease meanwhile. If the command disappears, for example because its own node reboots, the leader gives
// back what it has taken.

public import Base
import Planning

/// A command that runs on emptied nodes.
public struct Maintenance: Codable, Hashable, Sendable {
    /// A node that the maintenance has drained.
    public struct Turn: Codable, Hashable, Sendable {
        public let node: NodeID
        /// The cordon that an operator had given the node.
        public let formerCordon: Cordon?
        /// The errors that the doctor found on the node before the command. Nil until the doctor was asked.
        public var formerErrors: [String]?

        public init(of node: NodeID, in state: ReplicatedState) {
            self.node = node
            formerCordon = state.cordon(of: node)
        }

        /// The orders that give the node the cordon that it had before.
        public var release: [Order] {
            guard let formerCordon else { return [.uncordon(node)] }
            if formerCordon.isDraining { return [] }
            // A `cordon` order never weakens a drain, so the drain is removed first.
            return [.uncordon(node), .cordon(node, formerCordon)]
        }
    }

    public enum Change: String, Codable, Hashable, Sendable {
        case begun, suspended, ended, expired
    }

    /// The checksum of the command, a hyphen, and a number that tells its runs apart. The command may contain a secret.
    public var id: String
    /// A random number of the process that carries the maintenance out.
    public var runner: UInt64 = 0
    public var nodes: [NodeID]
    public var done: [NodeID] = []
    public var turns: [Turn] = []
    /// The groups that the maintenance has stopped and must start again.
    public var stopped: [GroupName] = []
    /// The index of the fallback that serves meanwhile.
    public var fallback: Int?
    /// Nil if nobody carries the maintenance out.
    public internal(set) var renewedAt: LogTime?

    public init(id: String, nodes: [NodeID]) {
        self.id = id
        self.nodes = nodes
    }

    /// How often the command, and each node on which it runs, renew the lease.
    public static let renewal = Duration.seconds(15)
    static let lease = renewal * 6
    /// How long a new leader gives the command to reach it.
    static let newLeaderGrace = renewal * 2
    /// How long the leader waits for a node that boots. A fallback would begin without it.
    static let bootLimit = Duration.seconds(1800)
}

/// What the command tells the cluster.
public enum MaintenanceOrder: Codable, Hashable, Sendable {
    case save(Maintenance)
    case renew
    /// A step has failed. The stopped groups start, but the unfinished nodes stay drained.
    case suspend
    case end
}

extension ReplicatedState {
    mutating func apply(_ order: MaintenanceOrder, _ stamp: Stamp) {
        switch order {
        case .save(var new):
            if maintenance?.renewedAt == nil { note(stamp, .ordered(.maintenance(.begun))) }
            if let index = new.fallback, maintenance?.fallback == nil, !isFallback {
                fallBack(to: index, stamp)
            }
            new.renewedAt = stamp.time
            maintenance = new
        case .renew:
            if maintenance?.renewedAt != nil { maintenance?.renewedAt = stamp.time }
        case .suspend:
            guard let old = maintenance else { return }
            release(old.turns.filter { old.done.contains($0.node) }, stamp)
            note(stamp, .ordered(.maintenance(.suspended)))
        case .end:
            guard maintenance != nil else { return }
            releaseAll(stamp)
            maintenance = nil
            note(stamp, .ordered(.maintenance(.ended)))
        }
    }

    /// Keeps only the progress, so that the same command can continue.
    mutating func expireMaintenance(_ stamp: Stamp) {
        guard let old = maintenance else { return }
        releaseAll(stamp)
        let hadTurn = old.done + old.turns.map(\.node)
        if old.nodes.allSatisfy(hadTurn.contains) { maintenance = nil }
        note(stamp, .ordered(.maintenance(.expired)))
    }

    private mutating func releaseAll(_ stamp: Stamp) {
        release(maintenance?.turns ?? [], stamp)
        if maintenance?.fallback != nil, isFallback, let wanted = wantedRevision {
            // `FallbackRules` continues the fallback if the wanted deployment does not fit.
            add(wanted.deployment, by: .retry(of: wanted.number), Strategy(), stamp)
        }
        maintenance?.fallback = nil
    }

    private mutating func release(_ turns: [Maintenance.Turn], _ stamp: Stamp) {
        let starts = (maintenance?.stopped ?? []).map { Order.start($0) }
        for order in turns.flatMap(\.release) + starts { apply(order, stamp) }
        maintenance?.turns.removeAll(where: turns.contains)
        maintenance?.stopped = []
        maintenance?.renewedAt = nil
    }
}

extension TaintRules {
    /// Releases the nodes and groups of a maintenance whose command no longer renews its lease.
    func expireMaintenance(_ next: inout ReplicatedState) {
        guard let maintenance = state.maintenance, let renewedAt = maintenance.renewedAt else {
            return
        }
        let isBooting = maintenance.turns.contains { seen.absences[$0.node] != nil }
        let limit = isBooting ? Maintenance.bootLimit : Maintenance.lease
        guard situation.hasPassed(limit, stamp.time - renewedAt) else { return }
        guard situation.hasPassed(Maintenance.newLeaderGrace, seen.leadsFor) else { return }
        next.expireMaintenance(stamp)
    }
}
