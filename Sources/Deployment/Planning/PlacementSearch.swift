// Searches for a placement, one group after the other. The only real choice is the super pod for each group. If a later
// group then does not fit, the search tries the next best super pod. If the super pods are unknown, there is no choice
// and no search.

import Base
import Profiles

/// The assignment of ranks to nodes. Groups and candidates are indices into the lists of the search.
struct Placement {
    /// The candidate for each group and rank. Nil if the rank has no node yet.
    var holders: [[Int?]]
    /// The groups that have a rank on each candidate.
    var groups: [[Int]]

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
    /// whose super pod is unknown is a member of all.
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
        pods =
            names.isEmpty
            ? [(nil, unknown)] : names.map { ($0, (members[$0, default: []] + unknown).sorted()) }
    }

    /// A complete placement. Nil if there is none.
    func place(keeping previous: Plan? = nil) -> Placement? {
        guard groupThatNeverFits(on: { _ in true }) == nil else { return nil }
        var placement = Placement(
            holders: shapes.map { Array(repeating: nil, count: $0.nodes) },
            groups: candidates.map { _ in [] })
        let indices = Dictionary(zip(candidates.map(\.node), 0...)) { first, _ in first }
        for (group, shape) in shapes.enumerated() {
            guard let held = previous?.group(shape.name), held.role == shape.role else { continue }
            var holders = placement.holders[group]
            for (rank, holder) in zip(holders.indices, held.ranks) {
                guard let node = indices[holder.node], !holders.contains(node) else { continue }
                if fits(group, beside: placement.groups[node]) { holders[rank] = node }
            }
            placement.assign(holders, to: group)
        }
        var tries = shapes.count + Self.maximumRetries
        return complete(&placement, from: 0, tries: &tries) ? placement : nil
    }

    /// Groups can share a node only if their devices and ports are different.
    private func fits(_ group: Int, beside others: [Int]) -> Bool {
        others.allSatisfy { other in
            if other == group { return true }
            return devices[group] & devices[other] == 0
                && claims[group].collision(with: claims[other]) == nil
        }
    }

    private func takesNewRanks(_ candidate: Int) -> Bool { candidates[candidate].standing == .open }

    /// A group that is larger than every super pod, if only the allowed candidates count.
    private func groupThatNeverFits(on isAllowed: (Int) -> Bool) -> GroupShape? {
        let largest = pods.map { $0.members.count(where: isAllowed) }.max() ?? 0
        return shapes.first { $0.nodes > largest }
    }

    private func complete(_ placement: inout Placement, from group: Int, tries: inout Int) -> Bool {
        guard group < shapes.count else { return true }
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
            if complete(&placement, from: group + 1, tries: &tries) { return true }
        }
        placement.assign(before, to: group)
        return false
    }

    /// A node of the super pod for every rank of the group. Nil if there are not enough nodes.
    private func nodes(for group: Int, among pod: [Int], _ placement: Placement) -> [Int]? {
        var holders = placement.holders[group]
        let isNew = holders.allSatisfy { $0 == nil }
        func takeFree(from rest: inout ArraySlice<Int>, usable: Bool) -> Int? {
            while let node = rest.popFirst() {
                guard candidates[node].isUsable == usable, takesNewRanks(node) else { continue }
                if fits(group, beside: placement.groups[node]), !holders.contains(node) {
                    return node
                }
            }
            return nil
        }
        var (usable, unusable) = (pod[...], pod[...])
        for case (let rank, let holder?) in holders.enumerated()
        where !candidates[holder].keepsRanks {
            // Without a spare, the rank stays, unless its node is in another super pod.
            let spare = takeFree(from: &usable, usable: true)
            if spare != nil || !pod.contains(holder) { holders[rank] = spare }
        }
        for rank in holders.indices where holders[rank] == nil {
            let spare = takeFree(from: &usable, usable: true)
            guard let node = spare ?? takeFree(from: &unusable, usable: false) else { return nil }
            holders[rank] = node
        }
        let nodes = holders.compactMap { $0 }
        return isNew ? nodes.sorted() : nodes
    }

    /// The reason why `place` found no placement. It removes one constraint after the other until the groups fit.
    func failure() -> PlanFailure {
        let closed = candidates.filter { $0.standing != .open }.map(\.node)
        var opened = candidates
        for index in opened.indices { opened[index].standing = .open }
        if !closed.isEmpty, Self(shapes: shapes, candidates: opened).place() != nil {
            return .cordoned(closed)
        }
        var free = unconstrained(nodes: candidates.count)
        if free.place() != nil, let largest = shapes.max(by: { $0.nodes < $1.nodes }) {
            let group = groupThatNeverFits(on: takesNewRanks) ?? largest
            return .noSuperPodFits(group: group.name, nodes: group.nodes)
        }
        free.claims = shapes.map { _ in [] }
        if free.place() != nil {
            for group in shapes.indices {
                for other in 0..<group where devices[group] & devices[other] == 0 {
                    if let failure = PlanFailure(claims[other], claims[group]) { return failure }
                }
            }
        }
        let ranks = shapes.map(\.nodes).reduce(0, +)
        let needed = unconstrained(nodes: ranks).place()?.groups.count { !$0.isEmpty }
        return .notEnoughNodes(needed: needed ?? ranks, configured: candidates.count)
    }

    /// The search on usable nodes without cordons and super pods.
    private func unconstrained(nodes count: Int) -> PlacementSearch {
        let node = Candidate(node: NodeID(""), address: "", isUsable: true)
        return PlacementSearch(shapes: shapes, candidates: Array(repeating: node, count: count))
    }
}
