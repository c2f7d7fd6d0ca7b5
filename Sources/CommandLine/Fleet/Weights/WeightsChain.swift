// Who reads from whom. Each node passes the bytes on while they arrive, so every link carries one copy, and all nodes
// end together. This is a value: events and the time go in, and steps come out. Node 0 is the source.

import Base

struct WeightsChain {
    enum Event: Equatable {
        /// The node has last done any work at this time.
        case works(since: Instant)
        case finished
        /// The node that it reads from has stopped sending.
        case broken(String)
    }

    enum Step: Equatable {
        case fetch(Int, from: Int)
        case stop(Int)
        case giveUp(Int, String)
    }

    private enum State { case fetching, stopping, finished, lost }

    private struct Link {
        let node: Int
        var upstream: Int
        var state: State = .fetching
        var workedAt: Instant
        var breaks: Int = 0
        var bytesAtBreak: Int = 0
    }

    static let stallLimit: Duration = .seconds(60)
    private static let breakLimit: Int = 3
    /// One stream is limited by one core, and each costs a login.
    private static let streamLimit: Int = 8
    private static let bytesPerStream: Int = 128 << 20

    private var links: [Link]

    /// Each node reads from the source or from an earlier one.
    init(_ order: [(node: Int, upstream: Int)], at now: Instant) {
        links = order.map { Link(node: $0.node, upstream: $0.upstream, workedAt: now) }
    }

    /// Deals the files to streams of about equal size. All nodes use the same streams, so none waits for a file that
    /// the node before it fetches last.
    static func streams(of files: [(index: Int, bytes: Int)], isSingle: Bool) -> [[Int]] {
        let wanted: Int = files.reduce(0) { $0 + $1.bytes } / bytesPerStream + 1
        var streams: [(files: [Int], bytes: Int)] = Array(
            repeating: ([], 0), count: isSingle ? 1 : min(wanted, streamLimit))
        for file in files.sorted(by: { $0.bytes > $1.bytes }) {
            let shortest: Int = streams.indices.min { streams[$0].bytes < streams[$1].bytes } ?? 0
            streams[shortest].files.append(file.index)
            streams[shortest].bytes += file.bytes
        }
        return streams.map(\.files).filter { !$0.isEmpty }
    }

    var start: [Step] { links.map { .fetch($0.node, from: $0.upstream) } }
    var active: [Int] { links.filter { $0.state == .fetching || $0.state == .stopping }.map(\.node) }

    func upstream(of node: Int) -> Int { links.first { $0.node == node }?.upstream ?? 0 }

    /// `bytes` is how much the node has now.
    mutating func handle(_ event: Event, of node: Int, bytes: Int, at now: Instant) -> [Step] {
        guard let index: Int = links.firstIndex(where: { $0.node == node }), active.contains(node) else { return [] }
        switch event {
        case .finished: links[index].state = .finished
        case .broken(let reason): return reconnect(index, bytes: bytes, reason, at: now)
        case .works(let since):
            links[index].workedAt = max(links[index].workedAt, since)
            guard links[index].state == .fetching, isLost(links[index].upstream) || hasStalled(index, at: now) else {
                return []
            }
            // The nodes behind it have only waited for it.
            for later in index..<links.count { links[later].workedAt = now }
            links[index].state = .stopping
            return [.stop(node)]
        }
        return []
    }

    /// The nodes that read from it turn to the one before it.
    mutating func lose(_ node: Int) {
        for index in links.indices where links[index].node == node { links[index].state = .lost }
    }

    private func isLost(_ node: Int) -> Bool { links.contains { $0.node == node && $0.state == .lost } }

    /// A node that waits for a working one has not stalled.
    private func hasStalled(_ index: Int, at now: Instant) -> Bool {
        let path: some Sequence<Link> = sequence(first: links[index]) { link in links.first { $0.node == link.upstream }
        }
        return path.allSatisfy { now - $0.workedAt > Self.stallLimit }
    }

    private mutating func reconnect(_ index: Int, bytes: Int, _ reason: String, at now: Instant) -> [Step] {
        var link: Link = links[index]
        defer { links[index] = link }
        if bytes > link.bytesAtBreak { (link.breaks, link.bytesAtBreak) = (0, bytes) }
        if link.upstream == 0 { link.breaks += 1 }
        guard link.breaks < Self.breakLimit else {
            let hasStalled: Bool = link.state == .stopping
            link.state = .lost
            return [.giveUp(link.node, hasStalled ? "the copy makes no progress; check its disk" : reason)]
        }
        repeat { link.upstream = upstream(of: link.upstream) } while isLost(link.upstream)
        (link.state, link.workedAt) = (.fetching, now)
        return [.fetch(link.node, from: link.upstream)]
    }
}
