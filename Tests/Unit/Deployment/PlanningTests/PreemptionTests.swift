// Tests what the scheduler does when the usable nodes are not enough for all groups.

import Base
import Planning
import Profiles
import Testing

@Suite struct PreemptionTests {
    /// The engines of a plan after the nodes have changed. The plan before had all groups.
    private func engines(
        _ profile: Profile, on count: Int, _ changed: [Int: Candidate.Eligibility],
        _ activities: [String: Holding.Activity] = [:], isStoreShared: Bool = false
    ) throws -> (text: String, plan: Plan, before: Plan) {
        let before = try plan(profile, nodes(count))
        var holdings = Holdings(before)
        holdings.isStoreShared = isStoreShared
        for (index, held) in holdings.groups.enumerated() {
            holdings.groups[index].activity = activities[held.group.name] ?? .serving
        }
        let candidates = zip(1..., nodes(count)).map {
            Candidate(node: $1.node, address: $1.address, eligibility: changed[$0] ?? .eligible)
        }
        let deployment = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        let after = Scheduler.schedule(deployment, on: candidates, keeping: holdings)
        var again = Holdings(after)
        again.isStoreShared = isStoreShared
        for (index, held) in again.groups.enumerated() {
            again.groups[index].activity = activities[held.group.name] ?? .serving
        }
        #expect(
            Scheduler.schedule(deployment, on: candidates, keeping: again).groups == after.groups, "the plan is stable")
        let groups = after.groups.filter(\.role.isEngine).map {
            "\($0.name): \($0.ranks.map(\.node.name).joined(separator: " "))"
        }
        return (groups.joined(separator: "; "), after, before)
    }

    @Test(
        arguments: [
            ([6: .unusable], [:], "prefill-0: n1; prefill-1: n2; prefill-2: n3; decode-0: n5 n4"),
            ([5: .unusable, 6: .unusable], [:], "prefill-0: n1; prefill-1: n2; decode-0: n3 n4"),
            ([6: .unusable], ["prefill-1": .loading], "prefill-0: n1; prefill-2: n3; prefill-3: n4; decode-0: n5 n2"),
            (
                [6: .unusable], ["prefill-0": .stopped, "prefill-1": .loading],
                "prefill-1: n2; prefill-2: n3; prefill-3: n4; decode-0: n5 n1"
            ),
            ([6: .unusable, 4: .ineligible], [:], "prefill-0: n1; prefill-1: n2; prefill-3: n4; decode-0: n5 n3"),
            ([6: .avoided], [:], "prefill-0: n1; prefill-1: n2; prefill-2: n3; prefill-3: n6; decode-0: n5 n4"),
            ([6: .recovering], [:], "prefill-0: n1; prefill-1: n2; prefill-2: n3; decode-0: n5 n4"),
            // Nothing is taken for a group that the operator has stopped, or if it would not be enough.
            ([6: .unusable], ["decode-0": .stopped], "prefill-0: n1; prefill-1: n2; prefill-2: n3; prefill-3: n4"),
            ([3: .unusable, 4: .unusable, 5: .unusable, 6: .unusable], [:], "prefill-0: n1; prefill-1: n2"),
        ] as [([Int: Candidate.Eligibility], [String: Holding.Activity], String)])
    func `decode takes the nodes of the prefill groups that lose least`(
        changed: [Int: Candidate.Eligibility], activities: [String: Holding.Activity], expected: String
    ) throws {
        #expect(try engines(shape(prefill: (4, 1), decode: (1, 2)), on: 6, changed, activities).text == expected)
    }

    @Test(arguments: [(3, "n6"), (1, "n4")])
    func `a serving group lends a suspect node only in place of a worse one`(penalty: Int, taken: String) throws {
        let profile = try shape(prefill: (4, 1), decode: (1, 2))
        var candidates = nodes(6)
        for index in 0..<4 { candidates[index].penaltyWhenFree = penalty }
        candidates[5] = candidates[5].with(.avoided)
        candidates[5].penalty = 2
        let after = try plan(profile, candidates, after: plan(profile, nodes(6)))
        #expect(after.group(GroupName("decode-0"))?.ranks.map(\.node.name) == ["n5", taken])
    }

    @Test(arguments: [(true, "decode-1"), (false, "prefill-1")])
    func `a lender that fails its tests gets its nodes back while it runs`(isRunning: Bool, placed: String) throws {
        let profile = try shape(prefill: (2, 1), decode: (2, 2))
        var holdings = Holdings(try plan(profile, nodes(6)))
        for index in [0, 2] { holdings.groups[index].activity = .serving }
        for index in [1, 3] { holdings.groups[index].isAssigned = false }
        holdings.groups[3].isRunning = isRunning
        var candidates = nodes(6)
        candidates[1] = candidates[1].with(.unusable)
        let deployment = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        let after = Scheduler.schedule(deployment, on: candidates, keeping: holdings)
        #expect(Set(after.groups.filter(\.role.isEngine).map(\.name.name)) == ["prefill-0", "decode-0", placed])
    }

    @Test func `a role that must end a load also leaves the worst suspect`() throws {
        let profile = try shape(prefill: (4, 1), decode: (1, 2))
        var holdings = Holdings(try plan(profile, nodes(6)))
        for index in 0..<4 { holdings.groups[index].activity = index == 3 ? .loading : .serving }
        var candidates = nodes(6)
        candidates[1].penaltyWhenFree = 5
        candidates[2].penaltyWhenFree = 2
        candidates[4] = candidates[4].with(.unusable)
        candidates[5] = candidates[5].with(.avoided)
        candidates[5].penalty = 5
        let deployment = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        let after = Scheduler.schedule(deployment, on: candidates, keeping: holdings)
        #expect(after.group(GroupName("decode-0"))?.ranks.map(\.node.name).sorted() == ["n3", "n4"])
    }

    /// A group that runs keeps its node in the next holdings, whatever the plan says.
    @Test func `while most nodes are suspects, the plan comes to rest, and moves only groups that lend a node`() throws
    {
        let profile = try shape(prefill: (4, 1), decode: (1, 2))
        let deployment = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        let first = try plan(profile, nodes(7))
        for seed in UInt64(1)...600 {
            var random = SeededGenerator(seed: seed)
            let running = first.groups.filter { $0.role == .prefill && Bool.random(using: &random) }
            let candidates = nodes(7).map { node in
                let penalty = Int.random(in: 1...6, using: &random)
                var suspect = node
                if !running.contains(where: { $0.ranks[0].node == node.node }) {
                    suspect = node.with(.avoided)
                    suspect.penalty = penalty
                } else if Bool.random(using: &random) {
                    suspect.penaltyWhenFree = penalty
                }
                return suspect
            }
            var plans = [first]
            for round in 0..<7 {
                var holdings = Holdings(plans[round])
                for (index, held) in holdings.groups.enumerated() {
                    let own = running.first { $0.name == held.group }
                    holdings.groups[index].activity = own == nil ? .waiting : .serving
                    if let own { holdings.groups[index].nodes = own.ranks.map(\.node) }
                }
                plans.append(Scheduler.schedule(deployment, on: candidates, keeping: holdings))
            }
            #expect(plans[6].groups.map(\.ranks) == plans[7].groups.map(\.ranks), "seed \(seed)")
            for plan in plans {
                let taken = plan.group(GroupName("decode-0"))?.ranks ?? []
                let moved = running.filter { plan.group($0.name)?.ranks != $0.ranks }
                #expect(moved.allSatisfy { taken.contains($0.ranks[0]) }, "seed \(seed)")
            }
        }
    }

    @Test func `prefill takes a node of decode if decode has several groups`() throws {
        let profile = try shape(prefill: (1, 1), decode: (2, 2))
        #expect(try engines(profile, on: 5, [1: .unusable]).text == "prefill-0: n4; decode-0: n2 n3")
    }

    @Test func `a recovering node is used if a role would have no group without it`() throws {
        let profile = try shape(prefill: (1, 2), decode: (1, 2))
        #expect(try engines(profile, on: 4, [4: .recovering]).text == "prefill-0: n1 n2; decode-0: n3 n4")
    }

    @Test(arguments: [1, 6])
    func `without a shared store, a lost node changes no other assignment`(lost: Int) throws {
        let (_, after, before) = try engines(shape(prefill: (4, 1), decode: (1, 2)), on: 6, [lost: .unusable])
        for name in ["prefill-1", "prefill-2"].map({ GroupName($0) }) {
            #expect(after.group(name) == before.group(name))
        }
    }

    @Test func `a shared store moves when its node is lost, and does not move back`() throws {
        let profile = try shape(prefill: (4, 1), decode: (1, 2))
        let moved = try engines(profile, on: 6, [1: .unusable], isStoreShared: true).plan
        #expect(moved.storeOwner == GroupName("prefill-1"))
        #expect(Set(moved.groups.compactMap(\.store?.host)) == ["10.0.0.2"])
        let restored = try plan(profile, nodes(6), after: moved)
        #expect(restored.unplaced.isEmpty && moved.groups.allSatisfy(restored.groups.contains))
    }

    @Test func `a cluster that has lost its plan expects the store in a prefill group that runs`() throws {
        var holdings = Holdings()
        holdings.hold([.master: NodeID("n2")], for: GroupName("prefill-1"), size: 1)
        let profile = try shape(prefill: (4, 1), decode: (1, 2))
        let deployment = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        #expect(Scheduler.schedule(deployment, on: nodes(6), keeping: holdings).storeOwner == GroupName("prefill-1"))
    }
}
