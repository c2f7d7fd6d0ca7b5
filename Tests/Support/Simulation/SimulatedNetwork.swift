// The network between agents. A stream is open or closed, and its frames arrive in order. When a stream closes, its
// frames in transit are lost. Unlike TCP, the simulation also drops single frames, which the machines must tolerate. A
// connection can be cut in only one direction.

import Base

struct SimulatedNetwork {
    /// The connection between two nodes, in both directions.
    struct Link {
        /// Whether all frames are dropped, by direction. 0 is the direction from the lower to the higher index.
        var cut: [2 of Bool] = [false, false]
        /// Counts the streams of this pair. Frames of an older stream never arrive.
        var stream: UInt64 = 0
        var isOpen = false
        /// The arrival time of the last frame in transit, by direction.
        var lastArrival: [2 of Instant] = [.zero, .zero]
        /// A closed stream whose frames in transit still arrive, by direction.
        var drainingStream: [2 of UInt64?] = [nil, nil]

        var isCut: Bool { cut[0] || cut[1] }
    }

    /// An unordered pair of nodes, by index.
    struct Pair {
        let low: Int
        let high: Int

        init(_ one: Int, _ other: Int) {
            low = min(one, other)
            high = max(one, other)
        }

        func direction(from sender: Int) -> Int { sender == low ? 0 : 1 }

        func peer(of node: Int) -> Int { low == node ? high : low }
    }

    private(set) var pairs: [Pair] = []
    private var table: [Link] = []
    private let nodeCount: Int
    /// The probability that a frame is lost.
    var loss = 0.0
    var delay = Self.quickDelay
    /// Whether frames of Raft and SWIM may arrive twice or in a wrong order.
    var isDisorderly = false
    /// Nodes whose frames arrive late.
    var slowSenders: Set<Int> = []

    static let quickDelay: ClosedRange<Duration> = .microseconds(200)...(.milliseconds(5))
    static let slowDelay: ClosedRange<Duration> = .milliseconds(1)...(.milliseconds(200))
    static let verySlowDelay: ClosedRange<Duration> = .milliseconds(20)...(.milliseconds(700))

    init(nodeCount: Int) {
        self.nodeCount = nodeCount
        table = Array(repeating: Link(), count: nodeCount * nodeCount)
        for low in 0..<nodeCount {
            for high in low + 1..<nodeCount { pairs.append(Pair(low, high)) }
        }
    }

    /// The pairs of one node with each other node.
    func pairs(of node: Int) -> [Pair] {
        (0..<nodeCount).filter { $0 != node }.map { Pair($0, node) }
    }

    subscript(pair: Pair) -> Link {
        get { table[pair.low * nodeCount + pair.high] }
        _modify { yield &table[pair.low * nodeCount + pair.high] }
    }

    /// Ends all cuts.
    mutating func heal() {
        for pair in pairs { self[pair].cut = [false, false] }
    }

    /// Ends the loss, the delay and the wrong order of frames.
    mutating func calm() {
        loss = 0
        isDisorderly = false
        delay = Self.quickDelay
    }

    /// Whether there is a problem with the connections of a node. Late frames of other nodes and a wrong order do not
    /// count.
    func isDisturbed(_ node: Int) -> Bool {
        loss > 0 || slowSenders.contains(node) || (0..<nodeCount).contains { $0 != node && self[Pair($0, node)].isCut }
    }

    /// When a frame arrives that is sent now. Nil if it is lost.
    mutating func arrival(
        from sender: Int, to receiver: Int, at now: Instant, using generator: inout SeededGenerator
    ) -> (due: Instant, stream: UInt64)? {
        let pair = Pair(sender, receiver)
        let direction = pair.direction(from: sender)
        let link = self[pair]
        guard link.isOpen, !link.cut[direction], loss == 0 || !generator.chance(loss) else {
            return nil
        }
        let delay = slowSenders.contains(sender) ? Self.verySlowDelay : delay
        let due = max(now + generator.duration(in: delay), link.lastArrival[direction])
        self[pair].lastArrival[direction] = due
        return (due, link.stream)
    }

    /// Whether a frame that is due now can still be delivered.
    func delivers(from sender: Int, to receiver: Int, stream: UInt64) -> Bool {
        let pair = Pair(sender, receiver)
        let link = self[pair]
        let direction = pair.direction(from: sender)
        let isOpen = link.isOpen && link.stream == stream
        return (isOpen || link.drainingStream[direction] == stream) && !link.cut[direction]
    }
}
