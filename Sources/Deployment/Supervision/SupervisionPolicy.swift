// The time limits of supervision. Loading takes six minutes or more. So only two events end a generation quickly: a
// process that ended, and an engine that served and no longer answers.

/// The limits of supervision: those that an operator sets, and fixed ones.
@dynamicMemberLookup public struct SupervisionPolicy: Hashable, Sendable {
    public var timing = Timing()
    /// How often to probe whether rank 0 serves yet.
    public var readinessInterval: Duration = .seconds(1)
    /// How often to ask a serving rank 0 for a token.
    public var livenessInterval: Duration = .seconds(5)
    /// How long one probe may take. SGLang itself waits 20 s for the token of its health check before it returns 503.
    /// With a shorter limit, a busy engine would seem to be dead.
    public var probeLimit: Duration = .seconds(25)
    /// How long an engine with an unreachable host may take to answer a probe before its group counts as down.
    public var doubtLimit: Duration = .seconds(2)
    /// How often to check again whether ports are free.
    public var portRetry: Duration = .seconds(1)
    /// How long to wait for other ends after the first end of a generation, to find the rank that ended first.
    public var collectWindow: Duration = .milliseconds(300)

    public init() {}

    @inlinable public subscript<Value>(dynamicMember field: WritableKeyPath<Timing, Value>) -> Value {
        get { timing[keyPath: field] }
        set { timing[keyPath: field] = newValue }
    }
}
