// All that the judge accepts although it falls short of a promise. Add a case only if no program could do better.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

enum Excuse {
    /// A decision cannot know of a fault that no probe or test has shown yet.
    case faultIsTooNew
    /// An operator has accepted the interruption.
    case interruptionIsAccepted
    /// The return from a fallback needs the nodes and the routers of that fallback.
    case fallbackEnds
    /// An order waits for the consent to an interruption, or for a node that does not exist.
    case orderLacksConsent
    /// MemFabric lets a decode group return only with an outage. What serves stays, and the leader asks for consent.
    case repairNeedsOutage
    /// A fault has hit an order before it was good. The order has one attempt, so it may be taken back.
    case faultHitChange
    /// A fault has hit the way back too. What serves stays, and the leader says that it waits for the failed group.
    case wayBackHasFailed
    /// An old group cannot serve again: the order has interrupted the service, or MemFabric allows no more ranks.
    case oldGroupIsUseless
    /// Nothing shows that a change is good while a fallback serves, or while one of its roles waits for nodes.
    case changeHasNotRun
    /// A defect shows only by failures. Each attempt to find it costs a load, also after each return from a fallback.
    case defectIsHidden
    /// Two nodes differ from the others, and the launch gate cannot tell which. The leader shows its finding.
    case twoDefectsAreTold
    /// Without its agent, a node tests nothing, and its router learns nothing.
    case agentIsAway
    /// An operator may want a revision that is slower. So the speeds of two revisions say nothing about a node.
    case changeMayBeSlower
    /// Three returns from the fallback have failed. Nothing shows that a hidden defect was mended since. An order may
    /// allow one more return, which has its wait too.
    case returnsHaveFailed
    /// A healthy load ends with its transfer store.
    case storeIsShared
    /// A healthy load may give its nodes to a role that has none.
    case nodesAreMissing

    func applies(in world: World) -> Bool {
        switch self {
        case .faultIsTooNew:
            func isNew(_ time: Duration?, _ delay: Duration) -> Bool {
                time.map { (.zero...delay + World.routerDelay).contains(world.now - $0) } ?? false
            }
            return world.engines.values.contains {
                isNew($0.death?.time, Leader.noticeTime) || isNew($0.hang?.lowerBound, Leader.findingTime)
            } || world.absences.values.contains { isNew($0.time.lowerBound, Leader.noticeTime * 2) }
        case .interruptionIsAccepted: return world.client.acceptsInterruption
        case .fallbackEnds: return world.engines.values.contains(where: world.client.isOfFallback)
        case .changeHasNotRun:
            let placed = world.state.plan?.groups.map(\.role) ?? []
            let lacksRole = world.state.plan?.unplaced.contains { !placed.contains($0.role) } == true
            let fallbacks = world.client.wanted?.profiles.dropFirst().map(\.name) ?? []
            let hasFallback = world.engines.values.contains { fallbacks.contains($0.deployment.profile.name) }
            return hasFallback || lacksRole && world.excuses(.nodesAreMissing)
        case .orderLacksConsent:
            let lacksNodes = world.held.contains { if case .unplaced = $0 { true } else { $0 == .spare } }
            return lacksNodes
                || world.held.contains(.interruption) && world.client.hasRefusedInterruption
        case .repairNeedsOutage:
            let prefills = world.state.current.filter { $0.role == .prefill && $0.takesTraffic }
            return world.client.isServed && world.held.contains(.interruption)
                && prefills.map(\.pairing.isAtRankLimit) == [true]
        case .faultHitChange: return world.client.hadFaultSinceOrder
        case .wayBackHasFailed:
            let isTold = world.held.contains { if case .steadiness = $0 { true } else { false } }
            return isTold && world.state.isRolledBack && world.client.hadFaultSinceOrder
        case .oldGroupIsUseless:
            return world.client.hasInterrupted || world.state.instances.contains(where: \.pairing.isAtRankLimit)
        case .defectIsHidden: return !world.defects.isEmpty
        case .twoDefectsAreTold: return world.defects.values.count { $0 == .otherDriver } > 1 && world.isBlockTold
        case .changeMayBeSlower: return Set(world.state.running.map(\.revision)).count > 1
        case .returnsHaveFailed:
            return world.client.returns >= 3
                && (world.state.fallback.stays || Allowed(world).follows(world.client.orderedAt))
        case .storeIsShared: return world.memfabric == "1.0.8"
        case .nodesAreMissing:
            return !world.absences.isEmpty || !world.client.drained.isEmpty || !world.unkillable.isEmpty
                || world.defects.values.contains(.badDie)
        case .agentIsAway: return world.absences.values.contains { $0.kind == .agentDown }
        }
    }
}

extension World {
    func excuses(_ excuses: Excuse...) -> Bool { excuses.contains { $0.applies(in: self) } }
}

/// All times that the judge allows. None grows with the time that has passed.
struct Allowed {
    /// A router has a bad engine beside a good one.
    static let badWorker = Duration.seconds(40)
    /// The leader says "serving", and no answer is right.
    static let falseClaim = Leader.findingTime * 2

    private let world: World
    private var client: Client { world.client }
    private var hasFallback: Bool { client.wanted?.fallbacks.isEmpty == false }

    init(_ world: World) { self.world = world }

    /// The time without answers since the last fault or order, while enough nodes are healthy.
    var harm: Duration {
        // A repair may need two loads, because one may be under way in vain. The return from a fallback costs one more.
        var attempts = hasFallback ? 3 : 2
        // A bad change costs two, and its rollback one.
        attempts += client.isOrderBad ? 3 : follows(client.orderedAt) ? 1 : 0
        // Six attempts find one hidden defect, and two defects hide each other. Each of three returns searches again.
        attempts += 6 * world.defects.count * world.defects.count * (hasFallback ? 4 : 1)
        let attempt = world.load * 1.25 + .seconds(120)
        return attempt * attempts + (client.failedAt == nil ? .zero : Timing().backoffLimit)
    }

    /// The time until the cluster is whole. Each group may load twice, and a node that flaps is held for an hour.
    /// A fallback may serve for an hour, and for four after failed returns.
    var convergence: Duration {
        let hours = hasFallback ? (client.returns > 0 ? 4 : 1) : 0
        return (world.load + .seconds(60)) * 12 + .seconds(4000 + 3600 * hours)
    }

    /// Whether what happens now may still follow from a fault or an order at this time.
    func follows(_ time: Duration?) -> Bool { time.map { world.now - $0 < convergence } ?? false }
}

/// What an `UnevenFault` may cost.
struct UnevenBounds {
    let fault: UnevenFault
    let load: Duration
    /// Whether another group can take the requests of the one that the fault hits.
    let hasPeer: Bool
    /// The same for its partner.
    let hasPartnerPeer: Bool

    /// How long requests may fail beside a healthy peer, or while the leader says ready.
    var noticeSeconds: Int { fault.symptom == .wrongText ? searchSeconds : 30 }

    /// Only a test shows wrong text, and only a test names a group. It asks one DP rank, and may come in a good moment.
    private var searchSeconds: Int { 30 * (isOneRank ? Traffic.ranks : 1) * (fault.course == .returns ? 4 : 1) }
    private var isOneRank: Bool { if case .rank = fault.part { true } else { false } }
    private var isShortHang: Bool { fault.symptom == .hang && fault.course == .returns && fault.badSeconds <= 20 }

    /// Only facts add up. A hang that keeps ending by itself is told, and must cost no load. A link that is down is a
    /// silent node, and so a fact.
    var isOnlyLate: Bool { if case .link = fault.part { false } else { fault.symptom == .hang } }

    /// A new leader lacks the open tests of the last one. So it may miss one return of a fault. Of a stall it loses the
    /// time that the last leader had `watched` it. That leader had to tell it after 17 s.
    func secondsOfElection(watched: Int) -> Int { fault.course == .returns ? 20 : isOnlyLate ? min(watched, 16) : 0 }

    /// An ejected group returns when its bad time has drained. A fault lasts up to 1.3 times its mean. A bad path
    /// may eject either of its groups.
    var calmSeconds: Int { hasPeer || isPath && hasPartnerPeer ? 200 + fault.badSeconds * 13 : 200 }
    private var isPath: Bool { if case .path = fault.part { true } else { false } }

    /// A known limit: a router is tested only after its users have got nothing for about 15 s. Then only
    /// the bound of the loads holds.
    var isOutOfReach: Bool { if case .router = fault.part { isShortHang } else { false } }

    /// A leader remembers for a minute that a fact has returned. Leaders that are lost sooner are a second trouble.
    /// Then no repair is owed, and the other bounds still hold.
    var hasSecondTrouble: Bool { fault.course == .returns && fault.termSeconds ?? .max < 60 }

    /// The whole harm beside a healthy peer. Each generation may return twice before its bad time keeps it out.
    func harmSeconds(loads: Int) -> Int { max(noticeSeconds * 3, searchSeconds / 2) * (loads + 1) }

    /// A test names only a group. So that group restarts in place, and then tries to leave each of its nodes. A path
    /// has two groups.
    private var steps: Int {
        switch fault.part {
        case .link, .group, .rank, .router: 1
        case .node: 3
        case .path: 6
        }
    }

    /// From the third step on, the partners may restart too.
    var loads: Int { steps < 3 ? steps : steps + 4 }

    var repairSeconds: Int {
        // The other DP ranks are a sign of work too.
        let seemsToWork = fault.symptom == .hang && (fault.noisyRole != nil || isOneRank)
        let limit = seemsToWork ? 300.0 : 70.0
        // The first seconds of each return pass before a test meets them.
        let seen = Double(fault.badSeconds) - min(10, Double(fault.badSeconds) / 3)
        let period = Double(fault.badSeconds + fault.goodSeconds)
        let growth = (seen - (period - seen) / 10) / period
        // A load may take 30 s more, and follows a stop and a backoff.
        return steps * (noticeSeconds + Int(limit / growth + load.inSeconds) + 60)
    }
}
