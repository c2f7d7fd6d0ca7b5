// A serving generation is not simply ended for an order. It *retires*: it becomes a predecessor and continues to run, while
// the record of its group is free for the next launch. Later the routers drop it, it finishes its requests, and it ends.
// Rollout.swift decides on these steps. This file applies them.

public import Base
public import Planning
import Profiles
public import Supervision

/// How an order may change what runs.
public struct Strategy: Codable, Hashable, Sendable {
    /// Whether the groups end now, without a successor and without finishing their requests.
    public var isAtOnce: Bool
    /// Whether a successor may take nodes from a role that has several groups.
    public var mayBorrow: Bool
    /// Whether the last group of a role may end before its successor serves, if there is no other way.
    public var mayInterrupt: Bool

    public init(isAtOnce: Bool = false, mayBorrow: Bool = true, mayInterrupt: Bool = true) {
        (self.isAtOnce, self.mayBorrow, self.mayInterrupt) = (isAtOnce, mayBorrow, mayInterrupt)
    }

    public static let atOnce = Strategy(isAtOnce: true)
}

/// Whether the routers may send requests to a generation.
public enum Traffic: String, Codable, Hashable, Sendable, CaseIterable {
    /// Not yet. It must first pass a test request, or wait for partners of its revision.
    case pending
    /// Yes, as soon as it serves.
    case admitted
    /// No longer.
    case withdrawn
}

/// One generation of a group.
public struct GenerationID: Hashable, Sendable {
    public let group: GroupName
    public let generation: Generation

    public init(_ group: GroupName, _ generation: Generation) {
        (self.group, self.generation) = (group, generation)
    }
}

/// One step of a rollout. All its parts take effect together.
public struct RolloutStep: Hashable, Sendable {
    public struct Retirement: Hashable, Sendable {
        public let group: GroupName
        public let reason: EndReason
    }

    /// The running generations of these groups become predecessors. They keep their traffic.
    public var retire: [Retirement] = []
    public var admit: [GenerationID] = []
    /// Predecessors that get no more requests.
    public var withdraw: [GenerationID] = []
    /// Predecessors that are the running generations of their groups again. Their successors end.
    public var reinstate: [GenerationID] = []
    /// Predecessors of which no process is left.
    public var forget: [GenerationID] = []

    public init() {}

    mutating func retire(_ record: GroupRecord, because reason: EndReason, keepsTraffic: Bool) {
        retire.append(Retirement(group: record.name, reason: reason))
        if !keepsTraffic { withdraw.append(record.id) }
    }
}

extension ShardID {
    public var id: GenerationID { GenerationID(group, generation) }
}

extension GroupRecord {
    public var id: GenerationID { GenerationID(name, generation) }

    var hasFailedForGood: Bool { if case .failed = phase { true } else { false } }

    /// Whether the routers should have this generation as a worker now.
    public var takesTraffic: Bool { hasServed && traffic == .admitted }
}

extension ReplicatedState {
    /// All generations that should run, including predecessors.
    public var runningGenerations: [GroupRecord] {
        (groups + predecessors).filter { $0.phase == .running }
    }

    /// The record of a generation. Nil unless it is the current one of its group or a predecessor.
    public func record(of id: GenerationID) -> GroupRecord? {
        predecessors.first { $0.id == id } ?? groups.first { $0.id == id }
    }

    public func isPredecessor(_ shard: ShardID) -> Bool {
        predecessors.contains { $0.id == shard.id }
    }

    /// The predecessor of a group that still takes its traffic.
    public func servingPredecessor(of group: GroupName) -> GroupRecord? {
        predecessors.first { $0.name == group && $0.takesTraffic }
    }

    /// The group whose successor loads on the nodes that this group has lent for a change.
    public func borrower(from lender: GroupName) -> GroupName? {
        guard plan?.unplaced(lender) != nil, case .ended(let cause) = record(of: lender).phase,
            case .preempted = cause.reason
        else { return nil }
        return predecessors.first { $0.takesTraffic && $0.name.role?.isEngine == true }?.name
    }

    /// The engines that take traffic, except predecessors whose successors do too. A router with fixed workers gets these,
    /// so that one restart adds the successor and drops the predecessor.
    var lastingWorkers: [PlannedWorker] {
        (groups + predecessors.filter { !record(of: $0.name).takesTraffic }).filter(\.takesTraffic)
            .compactMap(\.launched).filter(\.role.isEngine).map(PlannedWorker.init)
    }

    /// The generations that must be gone before a group can start on its nodes.
    public func occupants(of group: Assignment) -> [GroupRecord] {
        guard group.role.isEngine else { return [] }
        let displaced = groups.filter { $0.phase == .running && $0.name != group.name }
        return (predecessors + displaced).filter { other in
            guard let launched = other.launched, launched.role.isEngine else { return false }
            return group.ranks.contains { rank in
                // The plan lets two groups share a node only if both fit.
                let shares =
                    other.name != group.name && other.phase == .running
                    && plan?.group(other.name)?.rank(of: rank.node) != nil
                return launched.rank(of: rank.node) != nil && !shares
            }
        }
    }

    mutating func update(_ record: GroupRecord) {
        if let index = predecessors.firstIndex(where: { $0.id == record.id }) {
            predecessors[index] = record
        } else {
            groups.put(record, sortedBy: \.name)
        }
    }

    // MARK: - Steps

    /// `sequence` is the next number of the ledger when the leader decided. Any later event may have made the step wrong.
    mutating func rollOut(_ command: Command, _ step: RolloutStep, at sequence: UInt64)
        -> CommandRefusal?
    {
        guard sequence == nextSequence else { return .wrongPlan(epoch) }
        for retirement in step.retire { retire(command, retirement) }
        for id in step.admit {
            guard var record = record(of: id), record.hasServed, record.traffic == .pending else {
                continue
            }
            record.traffic = .admitted
            update(record)
            note(command, .traffic(id, .admitted))
        }
        for id in step.withdraw {
            guard var record = predecessors.first(where: { $0.id == id }), record.takesTraffic
            else { continue }
            record.traffic = .withdrawn
            update(record)
            note(command, .traffic(id, .withdrawn))
        }
        for id in step.reinstate { reinstate(command, id) }
        predecessors.removeAll { step.forget.contains($0.id) && $0.phase != .running }
        return nil
    }

    private mutating func retire(_ command: Command, _ retirement: RolloutStep.Retirement) {
        var record = record(of: retirement.group)
        guard record.takesTraffic else { return }
        let cause = EndCause(retirement.reason)
        if cause.reason != .removed {
            noteEnd(command, of: record.name, record.generation, cause, failedAt: nil)
        }
        var predecessor = record
        predecessor.retirement = retirement.reason
        predecessors.append(predecessor)
        record.phase = .ended(cause)
        record.traffic = .withdrawn
        record.isRestartOrdered = false
        record.failedStarts = FailedStarts()
        groups.put(record, sortedBy: \.name)
        note(command, .retired(record.id, retirement.reason))
    }

    private mutating func reinstate(_ command: Command, _ id: GenerationID) {
        guard var old = predecessors.first(where: { $0.id == id }), old.takesTraffic else { return }
        var successor = record(of: id.group)
        let isGivenUp = successor.hasFailedForGood
        avoid(successor.failedStarts.suspects)
        predecessors.removeAll { $0.id == id }
        if successor.generation != id.generation {
            if successor.phase == .running {
                note(
                    command,
                    .ended(
                        id.group, successor.generation, EndCause(.planChanged)))
            }
            successor.phase = .ended(EndCause(.planChanged))
            predecessors.append(successor)
        }
        old.retirement = nil
        // The order is given up. Otherwise the same successor would be tried again and again.
        if isGivenUp {
            old.isRestartOrdered = false
            cordons = cordons.map {
                $0.kind == .drain && old.launched?.rank(of: $0.node) != nil
                    ? Cordon(node: $0.node, kind: .cordon, since: $0.since) : $0
            }
        }
        old.abandoned = successor.lastGeneration
        old.lastFailure = successor.lastFailure
        old.isStoppedByOperator = successor.isStoppedByOperator
        groups.put(old, sortedBy: \.name)
        restartLedger.withdraw(id.group, since: id.generation)
        note(command, .reinstated(id))
    }

    mutating func end(_ command: Command, predecessor: GroupRecord, _ cause: EndCause)
        -> CommandRefusal?
    {
        guard predecessor.phase == .running else { return .redundant }
        var record = predecessor
        record.phase = .ended(cause)
        // Only a generation that ends as planned has time for its requests.
        if cause.reason != record.retirement || strategy.isAtOnce { record.retirement = nil }
        update(record)
        // Clients notice the failure of a predecessor, so it counts as that of its group.
        if predecessor.takesTraffic, !cause.leavesEngineSound, let group = record.launched {
            noteLoss(of: group, cause.reason, at: command.time)
            var current = self.record(of: record.name)
            current.lastFailure = GroupFailure(
                generation: record.generation, cause: cause, time: command.time)
            update(current)
        }
        var short = cause
        short.logTail = cause.quotedLog
        note(command, .ended(record.name, record.generation, short))
        return nil
    }

    /// Takes from the ended predecessors of these groups the time for their requests.
    mutating func cutRequests(of isMeant: (GroupName) -> Bool) {
        for (index, record) in predecessors.enumerated()
        where record.phase != .running && isMeant(record.name) {
            predecessors[index].retirement = nil
        }
    }

    /// Whether a generation serves only until its successor does, or a successor has no traffic yet.
    public var isHandingOver: Bool {
        predecessors.contains(where: \.takesTraffic)
            || groups.contains { $0.phase == .running && $0.traffic == .pending }
    }
}

extension ReplicatedState {
    /// Whether a group answers requests, through its current generation or a predecessor. Nil if this is not known.
    public func serves(_ group: GroupName, answers: (GroupRecord) -> Bool?) -> Bool? {
        let generations =
            predecessors.filter { $0.name == group && $0.takesTraffic } + [record(of: group)]
        let known = generations.map { $0.traffic == .admitted ? answers($0) : false }
        return known.contains(true) ? true : known.contains(nil) ? nil : false
    }
}
