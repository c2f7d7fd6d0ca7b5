// What the leader asks about a route, and what the node at the beginning of that route answers. That node sends the request,
// so the result does not depend on what the leader itself can reach.

import Profiles
public import Base

/// The engines that one request passes, each named by its rank 0.
public struct CanaryRoute: Codable, Hashable, Comparable, Sendable {
    public let prefill: ShardID?
    /// What gives the answer: a decode group, a mixed group or a router.
    public let generator: ShardID

    public init(prefill: ShardID? = nil, _ generator: ShardID) {
        (self.prefill, self.generator) = (prefill, generator)
    }

    public var engines: [ShardID] { prefill.map { [$0, generator] } ?? [generator] }
    /// The agent of this shard sends the requests.
    public var sender: ShardID { prefill ?? generator }
    /// Whether the request goes through a router, as those of clients do.
    public var isEntry: Bool { generator.group.role == .router }

    public static func < (left: Self, right: Self) -> Bool {
        (left.sender, left.generator) < (right.sender, right.generator)
    }
}

/// Asks an agent to send a test request, or to go on waiting for it, and to read the signs of its engines.
public struct CanaryCall: Codable, Hashable, Sendable {
    public let route: CanaryRoute
    /// Equal in all calls about the same request. A request that waits behind users is not cancelled, because SGLang
    /// would log and count that as a failure.
    public let request: Int64
    /// The index of a ``TestQuestion``.
    public let question: Int
    /// SGLang chooses the DP rank of prefill by the remainder of the bootstrap room. The room ends with this number.
    public let slot: Int
    /// The DP rank of the generator. Nil if it has only one, or if its ranks are not known.
    public let rank: Int?
    /// How long to wait for the replies.
    public var wait: Duration

    /// The time between the two readings of a request that is late. An idle scheduler renews its snapshot once a second.
    public static let readingGap = Duration.seconds(2)
    public static let longestWait = Duration.seconds(30)

    public init(
        _ route: CanaryRoute, request: Int64, question: Int, slot: Int, rank: Int?, wait: Duration
    ) {
        (self.route, self.request, self.question) = (route, request, question)
        (self.slot, self.rank, self.wait) = (slot, rank, wait)
    }
}

/// The result of a call.
public struct CanaryAnswer: Codable, Hashable, Sendable {
    public enum Reply: Codable, Hashable, Sendable {
        case answered(String)
        /// The engine reported an internal error.
        case failed(String)
        /// The engine refused the request, for example because its queue is full.
        case refused(String)
        /// There was no connection, or it broke.
        case unreachable(String)
    }

    /// What one engine of the route has shown.
    public struct Side: Codable, Hashable, Sendable {
        /// Nil while the request is open.
        public var reply: Reply?
        /// The signs ``CanaryCall/readingGap`` before the end of the wait, if the request was still open then.
        public var earlier: EngineSigns?
        /// The signs at the end. Nil if they could not be read.
        public var signs: EngineSigns?

        public init(_ reply: Reply? = nil, earlier: EngineSigns? = nil, signs: EngineSigns? = nil) {
            (self.reply, self.earlier, self.signs) = (reply, earlier, signs)
        }
    }

    public let call: CanaryCall
    public var prefill = Side()
    public var generator = Side()

    public init(to call: CanaryCall) { self.call = call }

    public subscript(engine: ShardID) -> Side {
        get { engine == call.route.prefill ? prefill : generator }
        set { if engine == call.route.prefill { prefill = newValue } else { generator = newValue } }
    }
}

/// A prompt that repeats a few words three times. Every language model continues it with these words, by so wide a margin
/// that inexact arithmetic does not matter. Decode finds the words only in the cache that prefill has sent.
public struct TestQuestion: Sendable {
    let words: [String]

    public static let all = [
        ["red", "dog", "tree", "milk"], ["fish", "moon", "door", "green", "hand"],
        ["book", "rain", "king", "salt", "blue", "car"],
    ].map(TestQuestion.init)

    /// The length of an answer. Prefill computes only its first token.
    public static let tokens = 6

    /// The ``gist(of:)`` of the right answer.
    public var knownAnswer: Gist { Array(words.prefix(3)) }

    /// The part of an answer that is compared: its first three words, without case and punctuation.
    public typealias Gist = [String]

    static func gist(of text: String) -> Gist {
        text.lowercased().split { !$0.isLetter && !$0.isNumber }.prefix(3).map {
            String($0.prefix(30))
        }
    }
}
