// Nodes fail and return in random order. The rules of the scheduler hold between each plan and the next.

import Base
import Planning
import Profiles
import Testing

@Suite struct SchedulerSequenceTests {
    @Test(arguments: UInt64(1)...24)
    func `the scheduler keeps its rules in any sequence of node failures`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let profile = try profile(&random)
        let needed = profile.groupShapes.map(\.nodes).reduce(0, +)
        let count = needed + Int.random(in: 0...3, using: &random)
        var previous: Plan?
        var down: Set<Int> = []
        for epoch in 1...60 {
            let node = Int.random(in: 1...count, using: &random)
            if down.remove(node) == nil { down.insert(node) }
            let candidates = nodes(count, down: down)
            let next = try plan(profile, candidates, after: previous)
            let again = try plan(profile, candidates, after: previous)
            let context = "seed \(seed), step \(epoch): \(told(next)), down \(down.sorted())"
            #expect(next == again, "\(context)")
            checkPlan(next, profile, candidates, context)
            if let previous { checkStep(previous, next, candidates, context) }
            previous = next
        }
    }

    private func profile(_ random: inout SeededGenerator) throws -> Profile {
        let halves = "[[0, 1, 2, 3], [4, 5, 6, 7]]"
        switch Int.random(in: 0..<6, using: &random) {
        case 0: return try ProfileCatalog.profile(named: ProfileCatalog.names[2])
        case 1: return try ProfileCatalog.profile(named: ProfileCatalog.names[0])
        case 2: return try ProfileCatalog.profile(named: ProfileCatalog.names[7])
        case 3: return try ProfileCatalog.profile(named: ProfileCatalog.names[8])
        case 4: return try shape(prefill: (3, 1), decode: (1, 2))
        default: return try shape(prefill: (2, 1), decode: (1, 1), devices: halves, step: 20)
        }
    }

    /// Rules for every single plan.
    private func checkPlan(_ plan: Plan, _ profile: Profile, _ candidates: [Candidate], _ context: String) {
        let usable = candidates.filter { $0.eligibility == .eligible }.map(\.node)
        var devices: [NodeID: Set<Int>] = [:]
        var ports: [NodeID: [PortClaim]] = [:]
        for shape in profile.groupShapes {
            let group = plan.group(shape.name)
            #expect((group?.ranks.count == shape.nodes) != (plan.unplaced(shape.name) != nil), "\(context)")
            for (rank, holder) in (group?.ranks ?? []).enumerated() {
                #expect(devices[holder.node, default: []].isDisjoint(with: shape.devices), "\(context)")
                devices[holder.node, default: []].formUnion(shape.devices)
                let claims = shape.claims(ofMaster: rank == 0)
                #expect(ports[holder.node, default: []].collision(with: claims) == nil, "\(context)")
                ports[holder.node, default: []] += claims
            }
        }
        #expect(plan.spares == usable.filter { devices[$0] == nil }, "\(context)")
        #expect(plan.groups.flatMap(\.ranks).allSatisfy { usable.contains($0.node) }, "\(context)")
        for shape in profile.groupShapes
        where plan.unplaced(shape.name) != nil && plan.storeOwner != nil {
            #expect(plan.spares.count < shape.nodes, "\(shape.name) waits beside spares; \(context)")
        }
        #expect(plan.routers.isEmpty == (usable.isEmpty || profile.router == nil), "\(context)")
    }

    /// Rules for two consecutive plans.
    private func checkStep(_ previous: Plan, _ next: Plan, _ candidates: [Candidate], _ context: String) {
        let usable = Set(candidates.filter { $0.eligibility == .eligible }.map(\.node))
        for before in previous.groups where before.role != .router {
            guard let after = next.group(before.name) else {
                // Only the sole group of a role may take the nodes, and the other role keeps a group.
                let isPreempted = next.groups.contains { taker in
                    taker.role != before.role && taker.role.isEngine
                        && next.groups.count { $0.role == taker.role } == 1
                        && before.ranks.contains { taker.rank(of: $0.node) != nil }
                }
                #expect(
                    before.ranks.contains { !usable.contains($0.node) }
                        || isPreempted && next.groups.contains { $0.role == before.role },
                    "\(context)")
                continue
            }
            if before.ranks.allSatisfy({ usable.contains($0.node) }) {
                var expected = before
                // The transfer store runs on the node of its owner and moves with it.
                if before.store != after.store {
                    (expected.store, expected.launchHash) = (after.store, after.launchHash)
                }
                if before.storeOwner != after.storeOwner { expected.needs = after.needs }
                #expect(after == expected, "\(before.name) was not affected; \(context)")
            }
            for (held, holds) in zip(before.ranks, after.ranks) where held != holds {
                #expect(!usable.contains(held.node), "\(before.name) moved needlessly; \(context)")
                #expect(usable.contains(holds.node), "\(before.name) moved in vain; \(context)")
            }
        }
        let routers = [previous, next].compactMap { $0.group(GroupName("router"))?.ranks[0] }
        if routers.count == 2, usable.contains(routers[0].node) {
            #expect(routers[0] == routers[1], "the router moved needlessly; \(context)")
        }
    }
}
