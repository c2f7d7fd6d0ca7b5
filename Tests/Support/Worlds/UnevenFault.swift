// Draws a fault that hits only a part, comes and goes, or has misleading signs.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct UnevenFault {
    enum Part: Equatable {
        /// These stay with their nodes. `link` is the cable of a node, and `path` lies between two nodes.
        case node(NodeID), link(NodeID), path(NodeID, NodeID)
        /// These end with their instance.
        case group(InstanceID), rank(InstanceID, Int), router(InstanceID)
    }

    enum Symptom {
        case hang, errors, wrongText
        /// These are healthy. A long prompt of one DP rank holds back all ranks of a mixed engine. Steps of 3 s are
        /// missing in the counters, and renew the snapshots only every 45 s. The text for one question is wrong.
        case longPrompt, slowSteps, oneQuestion

        static let faults: [Symptom] = [.hang, .errors, .wrongText]
    }

    enum Course: CaseIterable { case passes, glitches, stays, returns }

    let part: Part
    /// The role of the group that it hits first.
    let role: Role
    let symptom: Symptom
    let needsLongPrompt: Bool
    let course: Course
    /// The mean seconds with the fault and without it.
    let badSeconds, goodSeconds: Int
    /// The role whose processes always seem to work.
    let noisyRole: Role?
    /// The seconds between two elections.
    let termSeconds: Int?
    /// Whether the users take all slots, so that the tests have a budget.
    let areEnginesFull: Bool

    init(in world: World, using generator: inout SeededGenerator) {
        let engines = world.state.current.filter(\.role.isEngine)
        let roles = engines.map(\.role).uniqued
        let role = generator.pick(roles)
        let hit = generator.pick(engines.filter { $0.role == role })
        let node = generator.pick(hit.nodes)
        var parts: [Part] = [.node(node), .link(node), .group(hit.id)]
        if role == .prefill {
            parts += engines.filter { $0.role == .decode }.map { .path(hit.nodes[0], $0.nodes[0]) }
        } else {
            parts.append(.rank(hit.id, generator.pick(Array(0..<Traffic.ranks))))
            parts += world.state.current.filter { $0.role == .router }.prefix(1).map { .router($0.id) }
        }
        self.role = role
        part = generator.pick(parts)
        switch part {
        case .link, .path, .router:
            symptom = part == .link(node) ? .hang : generator.pick([.hang, .errors])
            needsLongPrompt = false
        case .node, .group, .rank:
            symptom = generator.pick(Symptom.faults)
            needsLongPrompt = symptom != .hang && generator.chance(0.3)
        }
        course = generator.pick(Course.allCases + [.returns])
        switch course {
        case .passes: (badSeconds, goodSeconds) = (generator.pick([5, 20, 40]), 1 << 20)
        case .glitches: (badSeconds, goodSeconds) = generator.pick([(1, 40), (3, 100), (8, 200)])
        case .stays: (badSeconds, goodSeconds) = (1 << 20, 0)
        case .returns:
            // A hang of a few seconds only delays requests.
            let short = symptom == .hang ? [] : [(2, 2), (5, 10)]
            (badSeconds, goodSeconds) = generator.pick([(20, 6), (40, 10), (40, 80)] + short)
        }
        noisyRole = generator.chance(0.4) ? generator.pick(roles) : nil
        termSeconds = generator.pick([nil, nil, 47, 130])
        // Wrong text of a full engine has no bound of seconds. A scenario of `outage` measures its delay.
        areEnginesFull = generator.chance(0.4) && symptom != .wrongText
    }

    /// Traffic that is hard for the tests, and no fault.
    init(healthyIn world: World, using generator: inout SeededGenerator) {
        let hit = generator.pick(world.state.current.filter { [.mixed, .decode].contains($0.role) })
        (part, role, needsLongPrompt, course) = (.group(hit.id), hit.role, false, .returns)
        symptom = generator.pick([.slowSteps, .oneQuestion] + (role == .mixed ? [.longPrompt, .longPrompt] : []))
        (badSeconds, goodSeconds) = generator.pick([(40, 10), (60, 3), (400, 10)])
        noisyRole = generator.chance(0.4) ? role : nil
        termSeconds = generator.pick([nil, nil, 47, 130])
        areEnginesFull = false
    }

    var isHealthy: Bool { !Symptom.faults.contains(symptom) }

    /// Whether a request through these instances meets the fault. `rank` is the DP rank of the last engine.
    func hits(_ route: [InstanceID], rank: Int, in world: World) -> Bool {
        let engines = route.compactMap { world.engines[$0] }.filter(\.role.isEngine)
        switch part {
        case .node(let node), .link(let node): return engines.contains { $0.nodes.contains(node) }
        case .path(let one, let other): return Set(engines.map { $0.nodes[0] }) == [one, other]
        case .group(let id), .router(let id): return route.contains(id)
        case .rank(let id, let number): return route.contains(id) && rank == number
        }
    }
}
