// Brings the files to the targets, and gives them their names when their SHA-256 is that of the source.

import Base
import EventLoop
import Host
import Shell

struct WeightsDelivery {
    private let sessions: WeightsSessions
    private let access: PeerAccess
    private let plan: WeightsPlan
    private let console: Console
    /// The places of the files that each unfinished node needs.
    private var needs: [Int: [Int]]
    /// The files that have arrived with a wrong checksum in the last round.
    private var wrong: [Int: [String]] = [:]
    private var wrongRounds: [Int: Int] = [:]
    /// The node from which each has last read.
    private var upstreams: [Int: Int] = [:]
    private var detours: [Int: ShellJob] = [:]

    private var files: [WeightsSurvey.File] { plan.source.survey.files }

    init(
        _ needs: [Int: [Int]], of plan: WeightsPlan, _ sessions: WeightsSessions, _ access: PeerAccess,
        _ console: Console
    ) {
        (self.needs, self.plan, self.sessions, self.access, self.console) = (needs, plan, sessions, access, console)
    }

    /// The sessions of the nodes that did not get the files have a failure afterwards.
    mutating func run() throws {
        let everything: [Int] = Set(needs.values.joined()).sorted()
        let streams: [[Int]] = WeightsChain.streams(
            of: everything.map { ($0, files[$0].bytes) }, isSingle: access.links.contains { $0.detour != nil })
        // The first round may continue a partial copy of another file. Then the next one starts at the first byte.
        while !needs.isEmpty {
            try prepare()
            let hashed: [WeightsSurvey.File] = everything.map { files[$0] }
            sessions.source.start(.checksums(files: hashed, isFresh: false))
            let (chain, found): (WeightsChain, [Int: [Int: FileChecksum]]) = try fetch(streams)
            try sessions.wait(for: [0])
            // This reads nothing, but fails if a file has changed since it was hashed.
            sessions.source.start(.checksums(files: hashed, isFresh: false))
            try sessions.wait(for: [0])
            let sums: [FileChecksum]? = sessions.source.result {
                try WeightsAnswers.checksums($0, count: hashed.count, of: plan.source.name)
            }
            try sessions.checkSource()
            try accept(found, expecting: Dictionary(uniqueKeysWithValues: zip(everything, sums ?? [])), chain)
        }
    }

    private mutating func prepare() throws {
        for node in [0] + needs.keys {
            sessions[node].start(
                .prepare(
                    files: files, needed: needs[node] ?? [], wrong: wrong[node] ?? [],
                    directories: plan.source.survey.directories))
        }
        try sessions.wait(for: [0] + needs.keys)
        needs = needs.filter { sessions[$0.key].failure == nil }
    }

    /// The links of the preview, without the nodes that have finished or failed.
    private var order: [(node: Int, upstream: Int)] {
        access.links.filter { needs[$0.node] != nil }.map { link in
            var upstream: Int = link.upstream
            while upstream != 0, needs[upstream] == nil {
                upstream = access.links.first { $0.node == upstream }?.upstream ?? 0
            }
            return (link.node, upstream)
        }
    }

    /// Returns the checksums that each node has computed, by the places of the files.
    private mutating func fetch(_ all: [[Int]]) throws -> (WeightsChain, [Int: [Int: FileChecksum]]) {
        let streams: [Int: [[Int]]] = needs.mapValues { needed in
            all.map { [wanted = Set(needed)] in $0.filter(wanted.contains) }.filter { !$0.isEmpty }
        }
        let totals: [Int: Int] = needs.mapValues { $0.reduce(0) { $0 + files[$1].bytes } }
        var chain: WeightsChain = WeightsChain(order, at: currentInstant())
        var bar: ProgressBar = ProgressBar("copying", total: totals.values.max() ?? 0, console)
        defer { bar.clear() }
        var (steps, arrived): ([WeightsChain.Step], [Int: Int]) = (chain.start, [:])
        while !chain.active.isEmpty {
            for step in steps { try perform(step, streams) }
            try sessions.step()
            for node in needs.keys where sessions[node].failure != nil { chain.lose(node) }
            steps = chain.active.flatMap { node in
                if sessions[node].progress.steps > 0 { arrived[node] = sessions[node].progress.bytes }
                return chain.handle(event(of: node), of: node, bytes: arrived[node] ?? 0, at: currentInstant())
            }
            // All nodes end with the one that lacks most.
            if chain.active.allSatisfy({ arrived[$0] != nil }) {
                bar.show(left: chain.active.map { (totals[$0] ?? 0) - (arrived[$0] ?? 0) }.max() ?? 0)
            }
        }
        for step in steps { try perform(step, streams) }
        var found: [Int: [Int: FileChecksum]] = [:]
        for (node, own) in streams {
            let places: [Int] = Array(own.joined())
            found[node] = sessions[node].result {
                let sums: [FileChecksum] = try WeightsAnswers.checksums(
                    $0, count: places.count, of: sessions[node].name)
                return Dictionary(uniqueKeysWithValues: zip(places, sums))
            }
        }
        return (chain, found)
    }

    private mutating func event(of node: Int) -> WeightsChain.Event {
        switch sessions[node].answer {
        case .done: return .finished
        case .broken(let reason):
            guard let job: ShellJob = detours[node], job.hasEnded else { return .broken(reason) }
            return .broken((try? job.complaint()) ?? reason)
        case nil:
            if let job: ShellJob = detours[node], job.hasEnded, !job.succeeds() { sessions[node].stopJob() }
            return .works(since: sessions[node].workedAt)
        }
    }

    private mutating func perform(_ step: WeightsChain.Step, _ streams: [Int: [[Int]]]) throws {
        switch step {
        case .stop(let node): sessions[node].stopJob()
        case .giveUp(let node, let reason): sessions[node].fail(reason)
        case .fetch(let node, let upstream):
            let isRetry: Bool = upstreams.updateValue(upstream, forKey: node) == upstream && sessions[node].isBroken
            var command: String = (isRetry ? "sleep 3; " : "") + access.login(to: upstream)
            // No byte passes this machine unless the preview has said so.
            if access.links.contains(where: { $0.node == node && $0.detour != nil }) {
                (detours[node], command) = try access.startDetour(from: upstream, to: node)
            }
            sessions[node].start(.fetch(files: files, streams: streams[node] ?? [], command: command))
        }
    }

    private mutating func accept(
        _ found: [Int: [Int: FileChecksum]], expecting expected: [Int: FileChecksum], _ chain: WeightsChain
    ) throws {
        wrong = found.mapValues { $0.filter { $1 != expected[$0] }.keys.sorted().map { files[$0].name } }
        for (node, needed) in needs.sorted(by: { $0.key < $1.key }) {
            guard let names: [String] = wrong[node] else { continue }
            guard let first: String = names.first else {
                sessions[node].start(
                    .accept(
                        files: needed.map { files[$0] }, checksums: needed.compactMap { expected[$0] },
                        directories: plan.source.survey.directories, mayBeInUse: plan.isInUse))
                continue
            }
            // A node that has got wrong bytes from the one before it has no fault of its own.
            guard Set(names).isDisjoint(with: wrong[chain.upstream(of: node)] ?? []) else { continue }
            wrongRounds[node, default: 0] += 1
            console.warn([
                "\(sessions[node].name): \(first) has a wrong checksum" + (names.count > 1 ? ", as have others" : "")
            ])
            if wrongRounds[node] == 2 {
                sessions[node].fail("files have arrived wrong twice; check its memory and disk")
            }
        }
        try sessions.wait(for: needs.keys)
        needs = needs.filter { sessions[$0.key].failure == nil && wrong[$0.key]?.isEmpty == false }
    }
}
