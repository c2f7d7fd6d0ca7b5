// Searches for a placement, one group after the other. The only real choice is the super pod for each group. If a later
// group then does not fit, the search tries the next best super pod. If the super pods are unknown, there is no choice
// and no search. If not all groups fit, each role first gets one group. See also Preemption.swift.

import Base
import Profiles

/// The assignment of ranks to nodes. Groups and candidates are indices into the lists of the search.
struct Placement {
    /// The candidate for each group and rank. Nil if the rank has no node yet.
    var holders: [[Int?]]
    /// The groups that have a rank on each candidate.
    var groups: [[Int]]

    var isComplete: Bool { holders.indices.allSatisfy(isPlaced) }

    func isPlaced(_ group: Int) -> Bool { !holders[group].contains(nil) }

    mutating func release(_ group: Int) { assign(holders[group].map { _ in nil }, to: group) }

    mutating func assign(_ nodes: [Int?], to group: Int) {
        for case let node? in holders[group] { groups[node].removeAll { $0 == group } }
        for case let node? in nodes { groups[node].append(group) }
        holders[group] = nodes
    }
}

struct PlacementSearch {
    let shapes: [GroupShape]
    let candidates: [Candidate]
    /// The ports that each group uses on a node. These are the ports of the master rank, which uses the most.
    private(set) var claims: [[PortClaim]]
    /// The devices of each group, one bit for each.
    private let devices: [UInt64]
    /// The known super pods in the order of the candidates. If none is known, there is one without a name. A candidate
    /// whose super pod is unknown is a member of all. The best members come first.
    private let pods: [(name: String?, members: [Int])]

    /// Limits the search, because the number of combinations grows exponentially with the number of groups.
    private static let maximumRetries = 128

    init(shapes: [GroupShape], candidates: [Candidate]) {
        self.shapes = shapes
        self.candidates = candidates
        claims = shapes.map { $0.claims(ofMaster: true) }
        devices = shapes.map {
            $0.devices.reduce(0) { (bits: UInt64, device) in bits | 1 << device }
        }
        let members = Dictionary(grouping: candidates.indices) { candidates[$0].superPod }
        let unknown = members[nil] ?? []
        let names = candidates.compactMap(\.superPod).uniqued
        func ranked(_ nodes: [Int]) -> [Int] {
            nodes.sorted().sorted { candidates[$0].preference < candidates[$1].preference }
        }
        pods = names.isEmpty ? [(nil, ranked(unknown))] : names.map { ($0, ranked(members[$0, default: []] + unknown)) }
    }

    /// A placement in which each group has all its nodes or none.
    func place(keeping holdings: Holdings = Holdings()) -> Placement {
        let kept = kept(from: holdings)
        var placement = kept
        var tries = shapes.count + Self.maximumRetries
        if groupThatNeverFits != nil || !complete(&placement, shapes.indices, tries: &tries) {
            let assigned = holdings.groups.filter(\.hasClaim)
            placement = placeSome(kept: kept, assigned: Set(assigned.map(\.group)))
        }
        Preemption(search: self, holdings: holdings, kept: kept).apply(to: &placement)
        return placement
    }

    /// Gives a group without nodes all its nodes, if possible those in `preferred`. Returns false if it gets none.
    @discardableResult
    func place(_ group: Int, on preferred: [Int?], in placement: inout Placement) -> Bool {
        keep(preferred, for: group, in: &placement)
        if complete(&placement, group) { return true }
        // Without its old nodes, the group may fit into another super pod.
        placement.release(group)
        return complete(&placement, group)
    }

    func isUsable(_ node: Int) -> Bool { candidates[node].eligibility != .unusable }

    /// Whether a group has all its nodes, and none of them is avoided.
    func canStart(_ group: Int, in placement: Placement) -> Bool {
        placement.holders[group].allSatisfy {
            $0.map { candidates[$0].eligibility != .avoided } ?? false
        }
    }

    func excluding(fromPenalty limit: Int) -> PlacementSearch {
        PlacementSearch(shapes: shapes, candidates: candidates.excluding(fromPenalty: limit))
    }

    /// The ranks that can stay on their nodes. A group that has nodes comes before one that only had some.
    /// The latter does not return to a node that is drained.
    private func kept(from holdings: Holdings) -> Placement {
        var placement = Placement(
            holders: shapes.map { Array(repeating: nil, count: $0.nodes) }, groups: candidates.map { _ in [] })
        let usable = candidates.indices.filter(isUsable)
        let indices = Dictionary(usable.map { (candidates[$0].node, $0) }) { first, _ in first }
        let groups = Dictionary(zip(shapes.map(\.name), 0...)) { first, _ in first }
        let draining = Set(candidates.filter { $0.eligibility == .draining }.map(\.node))
        for held in holdings.groups.filter(\.isAssigned) + holdings.groups.filter({ !$0.isAssigned }) {
            guard let group = groups[held.group] else { continue }
            let nodes = held.nodes.map {
                $0.flatMap { held.isAssigned || !draining.contains($0) ? indices[$0] : nil }
            }
            keep(nodes, for: group, in: &placement)
        }

        return placement
    }

    private func keep(_ nodes: [Int?], for group: Int, in placement: inout Placement) {
        var holders = placement.holders[group]
        for case (let rank, let node?) in zip(holders.indices, nodes)
        where !holders.contains(node) && fits(group, beside: placement.groups[node]) {
            holders[rank] = node
        }
        placement.assign(holders, to: group)
    }

    /// Places as many groups as possible. A group with a claim keeps its nodes if it has all.
    /// Free nodes go first to the roles without a group, then to other groups, and last to ranks that only should move.
    private func placeSome(kept: Placement, assigned: Set<GroupName>) -> Placement {
        var placement = kept
        let stays = { kept.isPlaced($0) && assigned.contains(shapes[$0].name) }
        let (placed, open) = (shapes.indices.filter(stays), shapes.indices.filter { !stays($0) })
        for group in open { placement.release(group) }
        var served = Set(placed.map { shapes[$0].role })
        let first = open.filter { served.insert(shapes[$0].role).inserted }
        for group in (first + open).uniqued {
            place(group, on: kept.holders[group], in: &placement)
        }

        for group in placed { _ = complete(&placement, group) }
        return placement
    }

    private func complete(_ placement: inout Placement, _ group: Int) -> Bool {
        var tries = 1
        return complete(&placement, group..<group + 1, tries: &tries)
    }

    /// Groups can share a node only if their devices and ports are different.
    private func fits(_ group: Int, beside others: [Int]) -> Bool {
        others.allSatisfy { other in
            if other == group { return true }
            return devices[group] & devices[other] == 0 && claims[group].collision(with: claims[other]) == nil
        }
    }

    /// A group that is larger than every super pod.
    private var groupThatNeverFits: GroupShape? {
        let largest = pods.map { $0.members.count(where: isUsable) }.max() ?? 0
        return shapes.first { $0.nodes > largest }
    }

    /// Gives each of these groups all its nodes. If that is impossible, the placement stays as it was.
    private func complete(_ placement: inout Placement, _ groups: Range<Int>, tries: inout Int) -> Bool {
        guard let group = groups.first else { return true }
        tries -= 1
        if tries < 0 { return false }
        let before = placement.holders[group]
        // If a usable node keeps its rank, the group must stay in that node's super pod.
        let holders = before.compactMap { $0.map { candidates[$0] } }
        let required = holders.first { $0.keepsRanks && $0.superPod != nil }?.superPod
        var options: [(nodes: [Int], usable: Int, kept: Int)] = []
        for pod in pods where required == nil || pod.name == required {
            guard let nodes = nodes(for: group, among: pod.members, placement) else { continue }
            let kept = zip(before, nodes).count { $0 == $1 }
            options.append((nodes, nodes.count { candidates[$0].keepsRanks }, kept))
        }
        // The sort is stable, so the configured order decides between equal options.
        for option in options.sorted(by: { ($0.usable, $0.kept) > ($1.usable, $1.kept) }) {
            placement.assign(option.nodes, to: group)
            if complete(&placement, groups.dropFirst(), tries: &tries) { return true }
        }
        placement.assign(before, to: group)
        return false
    }

    /// A node of the super pod for every rank of the group. Nil if there are not enough nodes.
    private func nodes(for group: Int, among pod: [Int], _ placement: Placement) -> [Int]? {
        var holders = placement.holders[group]
        let isNew = holders.allSatisfy { $0 == nil }
        var rest = pod[...]
        func bestFreeNode() -> Int? {
            rest = rest.drop {
                !candidates[$0].takesNewRanks || holders.contains($0) || !fits(group, beside: placement.groups[$0])
            }
            return rest.first
        }
        for case (let rank, let holder?) in holders.enumerated()
        where !candidates[holder].keepsRanks && !pod.contains(holder) {
            holders[rank] = nil
        }
        for rank in holders.indices where holders[rank] == nil {
            guard let node = bestFreeNode() else { return nil }
            holders[rank] = node
        }
        var nodes = holders.compactMap { $0 }
        // A draining node is worse than all eligible ones, and better than the avoided ones.
        func value(_ node: Int) -> (Int, Int, Int) {
            candidates[node].eligibility == .draining ? (0, .max, 0) : candidates[node].preference
        }
        for rank in nodes.indices.sorted(by: { value(nodes[$0]) > value(nodes[$1]) }) {
            guard value(nodes[rank]) > (0, 0, 0), let free = bestFreeNode(), value(free) < value(nodes[rank])
            else { break }
            nodes[rank] = free
            holders[rank] = free
        }
        return isNew ? nodes.sorted() : nodes
    }

    /// Why a placement is not complete. It removes one constraint after the other until the groups fit.
    func failure(of placement: Placement, keeping holdings: Holdings) -> PlanFailure {
        let held = kept(from: holdings).groups
        let usable = candidates.indices.count { candidates[$0].takesNewRanks || !held[$0].isEmpty }
        var free = unconstrained(nodes: usable)
        if pods.count > 1, free.place().isComplete, let open = shapes.indices.first(where: { !placement.isPlaced($0) })
        {
            let group = groupThatNeverFits ?? shapes[open]
            return .noSuperPodFits(group: group.name, nodes: group.nodes)
        }
        free.claims = shapes.map { _ in [] }
        if free.place().isComplete {
            for group in shapes.indices {
                for other in 0..<group where devices[group] & devices[other] == 0 {
                    if let failure = PlanFailure(claims[other], claims[group]) { return failure }
                }
            }
        }
        let ranks = shapes.map(\.nodes).reduce(0, +)
        let needed = unconstrained(nodes: ranks).place().groups.count { !$0.isEmpty }
        return .notEnoughNodes(needed: max(needed, usable + 1), usable: usable)
    }

    /// The search on eligible nodes without super pods.
    private func unconstrained(nodes count: Int) -> PlacementSearch {
        let node = Candidate(node: NodeID(""), address: "")
        return PlacementSearch(shapes: shapes, candidates: Array(repeating: node, count: count))
    }
}
