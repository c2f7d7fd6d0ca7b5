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
    ///   - findings: the log findings of all ranks in any order, including facts and the ends of processes.
    ///   - nodes: the node of each rank.
    ///   - addresses: the node rank of each host address.
    ///   - hasServed: whether the group has served, even if no log says so.
    /// - Returns: the diagnosis, or nil if no finding can explain a failure.
    public static func diagnose(
        _ findings: [RankFinding], nodes: [NodeID], addresses: AddressBook = [:], hasServed: Bool = false
    ) -> FailureDiagnosis? {
        let sorted = findings.withoutSurvived.sorted { key($0) < key($1) }
        let errors = sorted.filter { $0.role != .noise }
        var phases: [NodeRank: LoadingProgress.Phase] = hasServed ? [.master: .ready] : [:]
        for fact in sorted where fact.finding.kind == FailureKind.Fact.phase.rawValue {
            phases[fact.rank] = phases[fact.rank] ?? fact.finding.context.phase
        }
        let relevant = relevant(errors.filter { $0.role != .hint })
        let candidates = relevant.filter { $0.role != .consequence }
        let strongest = first(of: candidates.isEmpty ? relevant : candidates).map { narrowed($0, among: candidates) }
        guard let first = hint(instead: strongest, among: errors) ?? strongest else { return nil }
        let blamed =
            blamed(by: first, relevant, nodes: nodes, addresses: addresses)
            ?? late(for: first, relevant, nodes: nodes, phases: phases)
        let rank = blamed?.rank ?? first.rank
        let accused = blamed?.accused
        var context = first.finding.context
        // Only the log of rank 0 shows that the engine serves.
        context.phase =
            phases.values.contains(.ready)
            ? .ready : blamed == nil ? context.phase ?? phases[rank] : phases[rank]
        context.nearby = nearby(first, among: errors)
        if context.frames.isEmpty, first.role == .witness {
            context.frames = sampledFrames(beside: first, among: errors)
        }
        let asked = FailureKind.named(first.finding.kind).hostFacts
        context.host = sorted.filter { $0.rank == rank && asked.contains($0.finding.kind) }.map(\.finding.line)
        context.hasOutOfMemoryKill = sorted.contains {
            $0.rank == rank && $0.finding.kind == FailureKind.Fact.kills.rawValue
                && asked.contains($0.finding.kind) && $0.finding.count > 0
        }
        return FailureDiagnosis(
            kind: first.finding.kind, rank: rank, node: blamed?.node ?? first.node,
            worldRank: accused.map { $0.worldRanks.first } ?? first.finding.worldRank,
            die: accused.map(\.die) ?? first.finding.die, line: first.finding.line,
            time: first.time, accuser: blamed == nil ? nil : first.rank,
            tiedRanks: tiedRanks(of: first, among: candidates).filter { $0 != rank },
            otherFindings: otherFindings(of: first, among: relevant), context: context)
    }

    /// A rank that serves on reports one problem in many ways. The entry that stands first in the table is the most
    /// special one, even if its line came later.
    private static func narrowed(_ first: RankFinding, among findings: [RankFinding]) -> RankFinding {
        func isOfService(_ seen: RankFinding) -> Bool {
            let kind = FailureKind.named(seen.finding.kind)
            return seen.rank == first.rank && kind.isSeenAlive && !kind.isGeneral
        }
        guard first.role == .witness, isOfService(first) else { return first }
        return ([first] + findings.filter(isOfService)).min { place($0) < place($1) } ?? first
    }

    /// The last hint of a process that has ended by itself without another error, or of an engine that hangs.
    private static func hint(instead first: RankFinding?, among errors: [RankFinding]) -> RankFinding? {
        let hints = errors.filter { $0.role == .hint }
        guard let first else {
            return hints.last { FailureKind.named($0.finding.kind).isSeenAlive }
        }
        guard first.finding.kind == FailureKind.exited.id else { return nil }
        return hints.last { $0.rank == first.rank && isShortlyBefore($0, first) }
    }

    /// The first and the last other error of the same rank, if the finding itself gives no certain reason.
    private static func nearby(_ first: RankFinding, among errors: [RankFinding]) -> [String] {
        let isCertain = first.role == .cause && !first.finding.known.isGuess
        guard !isCertain else { return [] }
        let codes = ErrorCode.all(in: Array(first.finding.line.utf8))
        guard !codes.contains(where: ErrorCode.hasLetters) else { return [] }
        // An exception has its own message. An unknown line adds to it only if it stands right above the traceback.
        let telling = errors.filter {
            first.finding.kind != FailureKind.exception.id
                || FailureKind.named($0.finding.kind).detail > 1
                || $0.finding.position == first.finding.position - 1
        }
        let told = [first.finding.line, first.finding.context.origin]
        let lines = telling.filter {
            $0.rank == first.rank && [.hint, .wrapper].contains($0.role)
                && $0.finding.kind != FailureKind.stackDump.id
                && !told.contains($0.finding.line) && isShortlyBefore($0, first)
        }.map { $0.finding.line.shortened(to: 300) }
        return Array(lines.prefix(1) + lines.suffix(1)).uniqued
    }

    /// Where py-spy found a scheduler of the same rank. SGLang logs that before or after the line of its watchdog.
    private static func sampledFrames(beside first: RankFinding, among errors: [RankFinding]) -> [String] {
        errors.first {
            $0.rank == first.rank && $0.finding.kind == FailureKind.stackDump.id
                && (isShortlyBefore($0, first) || isShortlyBefore(first, $0))
        }?.finding.context.frames ?? []
    }

    private static func isShortlyBefore(_ one: RankFinding, _ other: RankFinding) -> Bool {
        one.time.earliest <= other.time.latest && one.time.latest >= other.time.earliest.subtractingClamped(fatalWithin)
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
            guard FailureKind.named(seen.finding.kind).isSurvivable, let end = ends[seen.rank] else { return true }
            return seen.time.latest >= end.subtractingClamped(fatalWithin)
        }
    }

    private static func explains(_ logged: RankFinding, _ end: RankFinding) -> Bool {
        guard logged.finding.kind != end.finding.kind, isShortlyBefore(logged, end) else {
            return false
        }
        let isEndInLog = end.finding.position > 0
        guard isEndInLog else { return !logged.isEnd || logged.isEndOfChild }
        // The other processes of a node notice that one was killed before SGLang logs it.
        let followsEnd =
            end.finding.kind == "child-killed"
            ? logged.role == .consequence : logged.finding.kind == "child-failed"
        return !logged.isEnd && !followsEnd && logged.finding.position < end.finding.position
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
        case .cause, .consequence, .hint, .noise: false
        }
    }

    /// The finding with the most informative role, then the earliest. If its rank reports several causes at that time,
    /// the first kind in the table counts.
    private static func mostInformative(_ sorted: [RankFinding]) -> RankFinding? {
        // Of equal elements, `min` returns the first, which is the earliest.
        guard let best = sorted.min(by: { weight($0) < weight($1) }) else { return nil }
        let equal = sorted.filter {
            $0.rank == best.rank && weight($0) == weight(best) && $0.time.earliest <= best.time.latest
        }
        return equal.min { place($0) < place($1) }
    }

    private static func place(_ seen: RankFinding) -> Int {
        FaultTable.standard.place(of: seen.finding.kind)
    }

    private static func tiedRanks(of first: RankFinding, among candidates: [RankFinding]) -> [NodeRank] {
        let tiedRanks = candidates.filter {
            $0.rank != first.rank && weight($0) == weight(first) && $0.time.earliest <= first.time.latest
        }
        return Set(tiedRanks.map(\.rank)).sorted()
    }

    private static func weight(_ seen: RankFinding) -> Int {
        FailureKind.Role.allCases.firstIndex(of: seen.role) ?? 0
    }

    /// A sort key that is different for different findings, so the order is always the same.
    private static func key(_ seen: RankFinding) -> (Int64, Int, Int, String, String) {
        (seen.time.earliest, seen.rank.value, seen.finding.position, seen.finding.kind, seen.finding.line)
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
        by first: RankFinding, _ relevant: [RankFinding], nodes: [NodeID], addresses: AddressBook
    ) -> Blamed? {
        guard first.role == .witness else { return nil }
        let naming = relevant.filter { $0.role == .witness && $0.finding.accused != nil }
        let own = naming.first { $0.rank == first.rank && $0.finding.kind == first.finding.kind }
        guard let accused = (own ?? naming.first)?.finding.accused,
            let rank = accused.nodeRank.map({ NodeRank($0) }) ?? accused.address.flatMap({ addresses[$0] }),
            nodes.indices.contains(rank.value)
        else { return nil }
        return Blamed(rank: rank, node: nodes[rank.value], accused: accused)
    }

    /// The rank for which a witness has waited during the load: the one that is furthest behind and did not wait
    /// itself.
    private static func late(
        for first: RankFinding, _ relevant: [RankFinding], nodes: [NodeID], phases: [NodeRank: LoadingProgress.Phase]
    ) -> Blamed? {
        guard FailureKind.named(first.finding.kind).isWait, !phases.values.contains(.ready),
            let own = first.finding.context.phase ?? phases[first.rank]
        else { return nil }
        let silent = nodes.indices.map { NodeRank($0) }.filter { rank in
            !relevant.contains { $0.rank == rank && $0.role == .witness }
        }
        // Only the log of rank 0 shows the warm-up. A rank without a phase has not begun to connect.
        let behind = silent.filter { rank in
            phases[rank].map { $0 < min(own, .graphs) } ?? (own == .meeting)
        }
        return behind.min { phases[$0] ?? .meeting < phases[$1] ?? .meeting }.map {
            Blamed(rank: $0, node: nodes[$0.value], accused: Accused(worldRanks: [], nodeRank: $0.value))
        }
    }

    // MARK: - Findings of other ranks

    /// The first two findings of each other rank.
    private static func otherFindings(
        of first: RankFinding, among relevant: [RankFinding]
    ) -> [FailureDiagnosis.OtherRank] {
        var counts: [NodeRank: Int] = [:]
        let others = relevant.filter { seen in
            guard seen.rank != first.rank, counts[seen.rank, default: 0] < 2 else { return false }
            counts[seen.rank, default: 0] += 1
            return true
        }
        return others.prefix(FailureDiagnosis.otherFindingLimit).map {
            FailureDiagnosis.OtherRank(
                rank: $0.rank, node: $0.node, kind: $0.finding.kind, line: $0.finding.line,
                milliseconds: $0.time.middle.subtractingClamped(first.time.middle) / 1000)
        }
    }
}
