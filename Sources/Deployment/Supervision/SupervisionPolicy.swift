// The time limits of supervision. Loading takes half an hour or more. So only two events end a generation quickly: a
// process that ended, and an engine that served and no longer answers.

public import Base

/// The limits of supervision. Protocols/supervision.md lists those that the configuration can change.
public struct SupervisionPolicy: Hashable, Sendable {
    /// How often to probe whether rank 0 serves yet.
    public var readinessInterval: Duration = .seconds(1)
    /// How often to ask a serving rank 0 for a token.
    public var livenessInterval: Duration = .seconds(5)
    /// How long one probe may take. SGLang itself waits 20 s for the token of its health check before it returns 503.
    /// With a shorter limit, a busy engine would seem to be dead.
    public var probeLimit: Duration = .seconds(25)
    /// How long liveness probes may fail without interruption.
    public var unresponsiveAfter: Duration = .seconds(60)
    /// How often to send a test request through groups that serve no user. Nil turns this off.
    public var canaryInterval: Duration? = .seconds(60)
    /// How long a shard may take from its start until it serves.
    public var loadLimit: Duration = .seconds(45 * 60)
    /// How long loading may make no progress on any rank of the group, after it made some.
    public var loadStall: Duration = .seconds(600)
    /// How long a shard may take to end after SIGTERM. Then it gets SIGKILL.
    public var stopGrace: Duration = .seconds(20)
    /// How often to check again whether ports are free.
    public var portRetry: Duration = .seconds(1)
    /// How long dies and ports may prevent a launch before an operator is called. A driver needs some seconds to free
    /// memory.
    public var obstacleLimit: Duration = .seconds(300)
    /// How long before a delayed launch the launch gate starts to examine the nodes.
    public var gateLead: Duration = .seconds(10)
    /// How long a node must be unreachable before its group counts as broken, if there is no other evidence. A short
    /// network problem or a restart of the agent must not restart the group.
    public var stableView: Duration = .seconds(15)
    /// How long to wait for other ends after the first end of a generation, to find the rank that ended first.
    public var collectWindow: Duration = .milliseconds(300)
    /// The delay before a launch after failures.
    public var backoff = Backoff(initial: .seconds(5), limit: .seconds(600))
    /// The number of failures in a row after which the group is not launched again.
    public var restartBudget = 5
    /// How long a generation must serve until its earlier failures are forgotten.
    public var settleAfter: Duration = .seconds(300)

    public init() {}
}
