// Finds the first cause of a failure from the log findings of all ranks of a group.

public import Base

public enum Diagnoser {
    /// The node rank of each host address. Some log lines blame a rank by its address.
    public typealias AddressBook = [String: NodeRank]

    /// Findings older than this are ignored, in microseconds. HCCL waits up to half an hour by default, so older
    /// findings belong to another failure.
    static let window: Int64 = 40 * 60 * 1_000_000
    /// A fatal exception ends its engine within this time, in microseconds. An earlier exception was not fatal.
    static let fatalWithin: Int64 = 60 * 1_000_000
    /// An exception and the report that names its reason are at most this far apart, in microseconds. They may come
    /// from different ranks, and in any order.
    static let together: Int64 = 10 * 1_000_000

    /// - Parameters:
    ///   - findings: the log findings of all ranks in any order, including the ends of processes.
    ///   - nodes: the node of each rank.
    ///   - addresses: the node rank of each host address.
    /// - Returns: the diagnosis, or nil if there are no findings.
    public static func diagnose(
        _ findings: [RankFinding], nodes: [NodeID], addresses: AddressBook = [:]
    ) -> FailureDiagnosis? {
        let relevant = relevant(findings).sorted { key($0) < key($1) }
        let candidates = relevant.filter { $0.role != .consequence }
        guard let first = first(of: candidates.isEmpty ? relevant : candidates) else { return nil }
        let tiedRanks = tiedRanks(of: first, among: candidates)
        let blamed = blamed(by: first, relevant, nodes: nodes, addresses: addresses)
        let rank = blamed?.rank ?? first.rank
        let accused = blamed?.accused
        return FailureDiagnosis(
            kind: first.finding.kind, rank: rank, node: blamed?.node ?? first.node,
            worldRank: accused.map { $0.worldRanks.first } ?? first.finding.worldRank,
            die: accused.map(\.die) ?? first.finding.die, line: first.finding.line,
            time: first.time, accuser: blamed == nil ? nil : first.rank,
            tiedRanks: tiedRanks.filter { $0 != rank },
            otherFindings: otherFindings(of: first, among: relevant))
    }

    /// Removes findings that are much older than the end of the first process.
    private static func relevant(_ findings: [RankFinding]) -> [RankFinding] {
        var ends: [NodeRank: Int64] = [:]
        for end in findings where end.isEnd {
            ends[end.rank] = min(ends[end.rank] ?? .max, end.time.latest)
        }
        let firstEnd = ends.values.min() ?? findings.map(\.time.latest).max() ?? 0
        // An earlier finding of the same rank explains the end of its process. Then the end itself is not a finding.
        return findings.filter { seen in
            guard seen.time.latest >= firstEnd.subtractingClamped(window) else { return false }
            if seen.isEnd {
                return !findings.contains { $0.rank == seen.rank && explains($0, seen) }
            }
            guard FailureKind.named(seen.finding.kind).isSurvivable, let end = ends[seen.rank]
            else { return true }
            return seen.time.latest >= end.subtractingClamped(fatalWithin)
        }
    }

    private static func explains(_ logged: RankFinding, _ end: RankFinding) -> Bool {
        guard !logged.isEnd || logged.finding.kind == FailureKind.schedulerLost.id,
            logged.finding.kind != end.finding.kind
        else { return false }
        return logged.time.earliest <= end.time.latest
            && logged.time.latest >= end.time.earliest.subtractingClamped(fatalWithin)
    }

    /// The earliest finding. If other findings may be equally early, the one with the most informative role wins. An
    /// exception is often written before the report that names its reason, so a more informative finding also wins if
    /// it follows soon.
    private static func first(of sorted: [RankFinding]) -> RankFinding? {
        guard let bound = sorted.map(\.time.latest).min(),
            let earliest = mostInformative(sorted.filter { $0.time.earliest <= bound })
        else { return nil }
        let limit = earliest.time.latest.addingClamped(together)
        let reasons = sorted.filter {
            $0.time.earliest <= limit && canExplain($0.role, earliest)
        }
        return mostInformative(reasons) ?? earliest
    }

    /// Whether a finding with that role can explain an earlier one. Nothing explains the silent end of a process,
    /// because later findings are its consequences.
    private static func canExplain(_ role: FailureKind.Role, _ earlier: RankFinding) -> Bool {
        switch earlier.role {
        case .wrapper: role == .cause || role == .witness
        case .witness: role == .cause
        case .unknown: role == .cause && !earlier.isEnd
        case .cause, .consequence, .noise: false
        }
    }

    /// The finding with the most informative role, then the earliest. If its rank reports several causes at that time,
    /// the first kind in the table counts.
    private static func mostInformative(_ sorted: [RankFinding]) -> RankFinding? {
        // Of equal elements, `min` returns the first, which is the earliest.
        guard let best = sorted.min(by: { weight($0) < weight($1) }) else { return nil }
        let equal = sorted.filter {
            $0.rank == best.rank && weight($0) == weight(best)
                && $0.time.earliest <= best.time.latest
        }
        return equal.min { place($0) < place($1) }
    }

    private static func place(_ seen: RankFinding) -> Int {
        FaultTable.standard.place(of: seen.finding.kind)
    }

    private static func tiedRanks(
        of first: RankFinding, among candidates: [RankFinding]
    ) -> [NodeRank] {
        let tiedRanks = candidates.filter {
            $0.rank != first.rank && weight($0) == weight(first)
                && $0.time.earliest <= first.time.latest
        }
        return Set(tiedRanks.map(\.rank)).sorted()
    }

    private static func weight(_ seen: RankFinding) -> Int {
        FailureKind.Role.allCases.firstIndex(of: seen.role) ?? 0
    }

    /// A sort key that is different for different findings, so the order is always the same.
    private static func key(_ seen: RankFinding) -> (Int64, Int, String, String) {
        (seen.time.earliest, seen.rank.value, seen.finding.kind, seen.finding.line)
    }

    // MARK: - Blamed ranks

    private struct Blamed {
        let rank: NodeRank
        let node: NodeID
        let accused: Accused
    }

    /// The rank that a witness blames. The line of the witness itself may not name a rank. Then another line of the
    /// same kind, or of another witness, may name it.
    private static func blamed(
        by first: RankFinding, _ relevant: [RankFinding], nodes: [NodeID],
        addresses: AddressBook
    ) -> Blamed? {
        guard first.role == .witness else { return nil }
        let naming = relevant.filter { $0.role == .witness && $0.finding.accused != nil }
        let own = naming.first { $0.rank == first.rank && $0.finding.kind == first.finding.kind }
        guard let accused = (own ?? naming.first)?.finding.accused,
            let rank = accused.nodeRank.map({ NodeRank($0) })
                ?? accused.address.flatMap({ addresses[$0] }),
            nodes.indices.contains(rank.value)
        else { return nil }
        return Blamed(rank: rank, node: nodes[rank.value], accused: accused)
    }

    // MARK: - Findings of other ranks

    /// The first two findings of each other rank.
    private static func otherFindings(
        of first: RankFinding, among relevant: [RankFinding]
    ) -> [FailureDiagnosis.OtherFinding] {
        var counts: [NodeRank: Int] = [:]
        let others = relevant.filter { seen in
            guard seen.rank != first.rank, counts[seen.rank, default: 0] < 2 else { return false }
            counts[seen.rank, default: 0] += 1
            return true
        }
        return others.prefix(FailureDiagnosis.otherFindingLimit).map {
            FailureDiagnosis.OtherFinding(
                rank: $0.rank, node: $0.node, kind: $0.finding.kind, line: $0.finding.line,
                milliseconds: $0.time.middle.subtractingClamped(first.time.middle) / 1000)
        }
    }
}
