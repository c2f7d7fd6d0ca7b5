// The life of one shard on its node: its host is prepared, its shim starts it, it loads, it serves, it ends. This
// machine never restarts a shard. The leader decides about the end of a generation, because a collective cannot
// continue without one rank. The node only carries out that decision.

public import Base
public import Diagnosis

/// Events of a shard.
public enum ShardInput: Hashable, Sendable {
    /// The shard must start. No older shard of its group is left on this node.
    case begin
    /// The host is prepared. With an obstacle, the shard waits and the host is prepared again. Without one, its shim is
    /// being started.
    case prepared(obstacle: ShardReason?)
    /// The node will not launch the shard.
    case refused(ShardReason)
    case started(processID: Int32)
    /// A shim from an earlier run of this agent still runs the shard or still has its data. `age` is how long its
    /// process has run.
    case adopted(processID: Int32?, age: Duration? = nil)
    /// SIGKILL does not end some of its processes.
    case lingers(processIDs: [Int32])
    case exited(ExitStatus, at: EndTime? = nil, logTail: [String])
    case stopped(ExitStatus, at: EndTime? = nil)
    /// The shim could not be started or reached.
    case failed(String)
    case probed(ProbeResult)
    /// The shard could not be probed, because this node does not know yet what it serves.
    case unasked
    case schedulers(SchedulerReport)
    case address(AddressState)
    /// The log shows loading progress.
    case progressed(LoadingProgress)
    /// Its processes have worked: see ``ShardReport/work``.
    case worked
    /// The generation of the shard has ended.
    case end
    case tick
}

/// The result of probing the engine of rank 0. A text is the HTTP response, or the error of the connection.
public enum ProbeResult: Codable, Hashable, Sendable {
    case answers
    /// The engine reports that it cannot serve yet.
    case starting(String)
    /// It took the connection and did not answer in time.
    case failing(String)
    /// It answered with an error.
    case erring(String)
    /// Nothing listens on the port.
    case refused
    /// No connection could be made.
    case unreachable(String)
    /// The process is healthy but cannot serve: a router without workers.
    case idle(String)

    /// Whether the engine has accepted the probe, and has given no token in time.
    var isLate: Bool {
        switch self {
        case .starting, .failing, .erring: true
        case .answers, .idle, .refused, .unreachable: false
        }
    }
}

/// The kind of probe.
public enum ProbeKind: String, Hashable, Sendable {
    /// Whether the engine serves yet.
    case readiness
    /// Whether the engine can still generate a token.
    case liveness
    /// Whether the HTTP server of the engine answers. It generates nothing.
    case ping
}

/// An action that the agent must carry out for a shard.
public enum ShardAction: Hashable, Sendable {
    /// Prepare the host. The answer is ``ShardInput/prepared(obstacle:)``.
    case prepare
    case stop(grace: Duration)
    case probe(ProbeKind)
    /// The report has changed.
    case changed
}

/// One shard as its node sees it.
public struct ShardMachine: Hashable, Sendable {
    public private(set) var report: ShardReport
    /// The last observation. Nil if the schedulers are not observed.
    public private(set) var schedulers: SchedulerReport?
    public var policy: SupervisionPolicy
    /// Whether the agreed state says that its generation has served. A restarted agent has not seen that itself.
    public var hasServed: Bool = false
    public private(set) var nextDeadline: Instant?
    /// When the engine's process started or was adopted.
    private var loadingSince: Instant?
    /// When the engine's process started. Nil if that is unknown.
    private var startedAt: Instant?
    private var isAdopted: Bool = false
    /// Whether this agent has seen the load before its end. Otherwise the first answer says nothing about its time.
    private var seesLoad = false
    /// When the agent first read in the log that the engine serves. After a restart of the agent this can be later than
    /// the event itself.
    private var loggedReadyAt: Instant?
    /// Whether the engine has answered that it is starting.
    private var isWarmingUp = false
    /// The failed probes since the last successful one.
    private var failing: Failing?
    private var isProbing = false
    /// When the last probe started.
    private var askedAt = Instant.zero
    /// The time that the engine has got for its end. Nil until it must end.
    private var grace: Duration?
    private var isEnding: Bool { grace != nil }
    /// The part of the shard that is permanently lost although its main process runs.
    private var loss: ShardDamage?

    public init(shard: ShardID, policy: SupervisionPolicy, wall: WallTime) {
        self.policy = policy
        report = ShardReport(shard: shard, state: .waiting, processID: nil, since: wall)
    }

    /// When the first failed probe started, the result of the last one, and whether they are sufficient evidence. One
    /// failed probe may be chance, unless it lasted as long as the limit.
    private struct Failing: Hashable, Sendable {
        var since: Instant
        let result: ProbeResult
        let isConfirmed: Bool
    }

    /// Only rank 0 is probed, because the health endpoints of the other ranks prove nothing.
    private var isMaster: Bool { report.shard.rank == .master }

    /// Whether no process of the shard is left.
    public var isGone: Bool { report.state.isOver }

    /// Whether its process runs and was not told to end.
    public var isRunning: Bool {
        switch report.state {
        case .loading, .ready, .unresponsive: true
        case .waiting, .starting, .stopping, .exited, .stopped: false
        }
    }

    /// The node was suspended for `duration`. This time does not count for any limit.
    public mutating func wasSuspended(for duration: Duration) {
        loadingSince = loadingSince.map { $0 + duration }
        startedAt = startedAt.map { $0 + duration }
        loggedReadyAt = loggedReadyAt.map { $0 + duration }
        if let since = failing?.since { failing?.since = since + duration }
        askedAt = askedAt + duration
    }

    public mutating func step(_ input: ShardInput, at now: Instant, wall: WallTime, into actions: inout [ShardAction]) {
        let before = report
        handle(input, at: now, into: &actions)
        if report.state != before.state { report.since = wall }
        if report.state != .loading { report.progress = nil }
        if report != before, input != .worked { actions.append(.changed) }
    }

    private mutating func handle(_ input: ShardInput, at now: Instant, into actions: inout [ShardAction]) {
        switch input {
        case .begin:
            if report.state == .waiting, !isEnding { actions.append(.prepare) }
        case .prepared(let obstacle): prepared(obstacle, at: now)
        case .refused(let reason): gone(.exited, reason, at: nil)
        case .started(let processID):
            startedAt = now
            seesLoad = true
            running(processID, at: now)
        case .adopted(let processID, let age):
            startedAt = age.map(now.earlier)
            isAdopted = true
            running(processID, at: now)
        case .lingers(let processIDs): lose(.unkillable(processIDs: processIDs), at: nil)
        case .exited(let status, let endedAt, let logTail):
            // A new agent finds neither the processes nor a record of their end.
            if report.state == .waiting, status == .unknown { report.hasBooted = true }
            // After a `loss`, the shard has failed before its main process exited.
            let first = loss == nil ? endedAt : [report.endedAt, endedAt].compactMap { $0 }.min()
            gone(.exited, .exited(status, after: loss), at: first, logTail: logTail)
        case .stopped(let status, let endedAt):
            if isEnding {
                gone(.stopped, nil, at: endedAt)
            } else {
                gone(.exited, .stoppedByOther(status), at: endedAt)
            }
        case .failed(let reason): gone(.exited, .launchFailed(reason), at: nil)
        case .probed(let result): probed(result, at: now)
        case .unasked: unasked(at: now)
        case .schedulers(let seen): observed(seen)
        case .address(let state): report.address = state
        case .progressed(let progress):
            report.progress = isWarmingUp ? progress.inWarmup : progress
            if progress.phase == .ready, loggedReadyAt == nil { loggedReadyAt = now }
        case .worked: if isRunning { report.work += 1 }
        case .end: end(into: &actions)
        case .tick: tick(at: now, into: &actions)
        }
    }

    private mutating func prepared(_ obstacle: ShardReason?, at now: Instant) {
        guard report.state == .waiting, !isEnding else { return }
        report.reason = obstacle
        if obstacle == nil { report.state = .starting }
        nextDeadline = obstacle == nil ? nil : now + policy.portRetry
    }

    private mutating func running(_ processID: Int32?, at now: Instant) {
        guard !isGone else { return }
        report.processID = processID
        loadingSince = now
        guard !isEnding else { return }
        report.state = .loading
        report.reason = nil
        nextDeadline = isMaster ? now : nil
    }

    /// Records the end of the shard. Later information about the end is ignored.
    private mutating func gone(
        _ state: ShardState, _ reason: ShardReason?, at endedAt: EndTime?, logTail: [String] = []
    ) {
        invariant(state.isOver, "a shard that is gone needs a final state")
        guard !isGone else { return }
        report.state = state
        report.endedAt = endedAt
        report.reason = reason
        report.logTail = logTail
        report.processID = nil
        report.address = nil
        nextDeadline = nil
    }

    private mutating func observed(_ seen: SchedulerReport) {
        schedulers = seen
        report.blocked = seen.blocked
        // SGLang does not restart a scheduler. During loading, the kernel often kills one for lack of memory.
        guard !seen.ended.isEmpty else { return }
        lose(.schedulersLost(seen.ended, running: seen.running, expected: seen.expected), at: seen.endedAt)
    }

    /// Records a permanent loss. The engine is not probed any more.
    private mutating func lose(_ damage: ShardDamage, at time: EndTime?) {
        guard isRunning, loss == nil else { return }
        loss = damage
        report.state = .unresponsive
        report.reason = .broken(damage)
        report.endedAt = time
        nextDeadline = nil
    }

    /// A second end counts only if it shortens the grace.
    private mutating func end(into actions: inout [ShardAction]) {
        guard !isGone else { return }
        if let grace, grace <= policy.stopGrace { return }
        grace = policy.stopGrace
        nextDeadline = nil
        report.reason = nil
        if report.state == .waiting {
            report.state = .stopped
        } else {
            report.state = .stopping
            actions.append(.stop(grace: policy.stopGrace))
        }
    }

    // MARK: - Probing

    private mutating func tick(at now: Instant, into actions: inout [ShardAction]) {
        guard let due = nextDeadline, due <= now else { return }
        nextDeadline = nil
        switch report.state {
        case .waiting: actions.append(.prepare)
        case .loading: probe(.readiness, at: now, into: &actions)
        case .ready where isOverdue(at: now): becomeUnresponsive(at: now)
        case .ready where isProbing:
            reportFailing(at: now)
            nextDeadline = nextUpdate(at: now)
        case .ready, .unresponsive: probe(.liveness, at: now, into: &actions)
        case .starting, .stopping, .exited, .stopped: break
        }
    }

    private mutating func probe(_ kind: ProbeKind, at now: Instant, into actions: inout [ShardAction]) {
        guard !isProbing else { return }
        isProbing = true
        askedAt = now
        if report.state == .ready { nextDeadline = nextUpdate(at: now) }
        actions.append(.probe(kind))
    }

    private mutating func probed(_ result: ProbeResult, at now: Instant) {
        isProbing = false
        // Even if rank 0 answers well, a scheduler is missing.
        guard loss == nil else { return }
        if report.state == .loading, isAdopted, hasServed, result != .answers { report.state = .ready }
        switch (report.state, result) {
        case (.loading, .answers), (.ready, .answers), (.unresponsive, .answers):
            if report.state == .loading, seesLoad { report.loadTime = startedAt.map { now - $0 } }
            report.state = .ready
            report.reason = nil
            failing = nil
            nextDeadline = now + policy.livenessInterval
        case (.ready, .idle(let response)), (.unresponsive, .idle(let response)):
            report.state = .ready
            report.reason = .noWorkers(response)
            failing = nil
            // When workers return, the router serves at once. Probe often, so that this is noticed soon.
            nextDeadline = now + policy.readinessInterval
        case (.loading, _): probeFailedWhileLoading(result, at: now)
        case (.ready, _): probeFailedWhileReady(result, at: now)
        case (.unresponsive, _): nextDeadline = now + policy.livenessInterval
        case (.waiting, _), (.starting, _), (.stopping, _), (.exited, _), (.stopped, _): break
        }
    }

    private mutating func probeFailedWhileLoading(_ result: ProbeResult, at now: Instant) {
        report.reason = .notServingYet(result)
        if case .starting = result { warmsUp() }
        // The port opens only for the warm-up.
        if result == .refused || isWarmingUp { seesLoad = true }
        nextDeadline = now + policy.readinessInterval
        if let since = loadingSince, now - since >= policy.loadLimit {
            report.reason = .loadsLong(over: policy.loadLimit, result)
        }
        if let since = loggedReadyAt, now - since >= policy.unresponsiveAfter {
            report.state = .unresponsive
            report.reason = .servesOnlyInLog(for: (now - since).flooredToSeconds, result)
        }
    }

    private mutating func probeFailedWhileReady(_ result: ProbeResult, at now: Instant) {
        let took = now - askedAt
        failing = Failing(
            since: failing?.since ?? askedAt, result: result,
            isConfirmed: failing != nil || took >= policy.unresponsiveAfter)
        reportFailing(at: now)
        // Probe again soon, to distinguish a hang from a short problem.
        nextDeadline = now + policy.readinessInterval
        if isOverdue(at: now) { becomeUnresponsive(at: now) }
    }

    /// Called if the engine could not be probed. After a restart, an agent may adopt an engine but not know for a long
    /// time what it serves, for example without a leader. This time does not count for any limit. Otherwise a serving
    /// engine would be ended.
    private mutating func unasked(at now: Instant) {
        isProbing = false
        guard loss == nil else { return }
        switch report.state {
        case .loading:
            report.reason = .deploymentUnknown
            loadingSince = now
            seesLoad = false
            loggedReadyAt = loggedReadyAt.map { _ in now }
            nextDeadline = now + policy.readinessInterval
        case .ready, .unresponsive: nextDeadline = now + policy.livenessInterval
        case .waiting, .starting, .stopping, .exited, .stopped: break
        }
    }

    /// Sets the progress to warm-up. The HTTP port opens only after loading, so an answer proves this phase even if the
    /// log does not show it.
    private mutating func warmsUp() {
        isWarmingUp = true
        report.progress = (report.progress ?? LoadingProgress(phase: .warmup, moves: 0)).inWarmup
    }

    /// Whether the engine has been unresponsive for too long. The time starts with the first failed probe.
    private func isOverdue(at now: Instant) -> Bool {
        guard let failing, failing.isConfirmed else { return false }
        return now - failing.since >= policy.unresponsiveAfter
    }

    /// When to update the report while a probe is running, because the limit may pass meanwhile. Nil if no probe has
    /// failed.
    private func nextUpdate(at now: Instant) -> Instant? {
        guard let failing else { return nil }
        let update = now + policy.livenessInterval
        return failing.isConfirmed ? min(update, failing.since + policy.unresponsiveAfter) : update
    }

    private mutating func reportFailing(at now: Instant) {
        guard let failing else { return }
        report.reason = .probesFail(for: (now - failing.since).flooredToSeconds, failing.result)
    }

    private mutating func becomeUnresponsive(at now: Instant) {
        report.state = .unresponsive
        reportFailing(at: now)
        nextDeadline = isProbing ? nil : now + policy.livenessInterval
    }
}

extension LoadingProgress {
    /// The progress, but at least in the warm-up phase.
    fileprivate var inWarmup: LoadingProgress {
        phase < .warmup ? LoadingProgress(phase: .warmup, moves: moves + 1) : self
    }
}
