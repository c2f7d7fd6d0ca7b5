// What the canary asks the engines, and what they answer.

public import Base

/// One generation of an engine group that passes its health checks.
public struct CanaryEngine: Hashable, Sendable {
    public let group: GroupName
    public let generation: Generation
    public let role: Role
    public let http: Endpoint
    public let bootstrap: Endpoint?

    public init(
        _ group: GroupName, _ generation: Generation, role: Role, http: Endpoint,
        bootstrap: Endpoint?
    ) {
        self.group = group
        self.generation = generation
        self.role = role
        self.http = http
        self.bootstrap = bootstrap
    }
}

/// The engines that one request passes.
public struct CanaryRoute: Hashable, Sendable {
    public let prefill: CanaryEngine?
    /// The engine that generates the answer: a decode group, or a mixed group without a prefill group.
    public let generator: CanaryEngine

    public var engines: [CanaryEngine] { [prefill, generator].compactMap { $0 } }
}

/// Asks the agent to send one request along each route, and then to read the load of each engine.
public struct CanaryCall: Hashable, Sendable {
    public let routes: [CanaryRoute]
    public let engines: [CanaryEngine]
    /// How long to wait for the replies.
    public let limit: Duration
    /// Distinguishes this call from an earlier one.
    let madeAt: Instant
}

/// The result of a call.
public struct CanaryAnswer: Hashable, Sendable {
    public enum Reply: Hashable, Sendable {
        case answered
        /// The engine reported an internal error.
        case failed(String)
        /// The engine refused the request, for example because its queue is full. This says nothing about its health.
        case refused(String)
    }

    let call: CanaryCall
    /// An engine that did not reply in time has no entry.
    public var replies: [CanaryRoute: [CanaryEngine: Reply]] = [:]
    /// The loads while the unanswered requests were still open. An engine that does not report its load has no entry.
    public var loads: [CanaryEngine: EngineLoad] = [:]

    public init(to call: CanaryCall) {
        self.call = call
    }
}

/// The load of an engine, summed over its data parallel ranks.
public struct EngineLoad: Hashable, Sendable {
    /// The requests that the engine computes, or that only wait for their turn.
    public var computing = 0
    /// The requests that wait for their turn, for room in the cache, or for the handshake of their pair.
    public var waiting = 0
    /// The part of `waiting` that is known to wait for the handshake.
    public var inHandshake = 0
    /// The requests whose cache is expected or is being sent.
    public var transferring = 0
    public var usedTokens = 0
    /// The sum of all prompt tokens and decode steps, without health checks. Zero if SGLang does not count them.
    public var work = 0

    /// The requests of the canary never use more tokens of a prefill group than this.
    private static let ownTokens = (computed: 64, cached: 1024)

    public init() {}

    var isEmpty: Bool { computing &+ waiting &+ transferring == 0 }
    var mayBeFull: Bool { waiting != inHandshake }

    /// Whether the engine has work. A prompt that is computed in chunks is in no queue, so only its tokens show it.
    func hasWork(as role: Role) -> Bool {
        computing > 0 || (role == .prefill && usedTokens > Self.ownTokens.cached)
    }

    /// Whether the engine processes user requests. An engine with requests passes a health check only after a forward
    /// pass. So it counts as working, unless its counters show no progress.
    func showsWork(since before: EngineLoad?, as role: Role) -> Bool {
        let hasWork = hasWork(as: role)
        guard let before, work > 0 else { return hasWork }
        if hasWork { return work != before.work || usedTokens != before.usedTokens }
        return work &- before.work > (role == .prefill ? Self.ownTokens.computed : 0)
    }
}
