// All that the judge accepts although it falls short of a promise. Add a case only if no program could do better.

import Base
import ClusterState
import Planning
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
    /// A fault has hit a change before it was good. Nobody can tell that from a bad change, so the order may be taken
    /// back.
    case faultHitChange
    /// A defect shows only by failures. Each attempt to find it costs a load, also after each return from a fallback.
    case defectIsHidden
    /// Without its agent, a node tests nothing, and its router learns nothing.
    case agentIsAway
    /// An operator may want a revision that is slower. So the speeds of two revisions say nothing about a node.
    case changeMayBeSlower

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
        case .orderLacksConsent:
            return world.held.contains(.spare)
                || world.held.contains(.interruption) && world.client.hasRefusedInterruption
        case .faultHitChange: return world.client.hadFaultSinceOrder
        case .defectIsHidden: return !world.defects.isEmpty
        case .changeMayBeSlower: return Set(world.state.running.map(\.revision)).count > 1
        case .agentIsAway: return world.absences.values.contains { $0.kind == .agentDown }
        }
    }
}

extension World {
    func excuses(_ excuses: Excuse...) -> Bool { excuses.contains { $0.applies(in: self) } }
}
