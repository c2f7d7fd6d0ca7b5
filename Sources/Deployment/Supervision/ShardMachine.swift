// The life of one shard on its node: its ports become free, its shim starts it, it loads, it serves, it ends. This
// machine never restarts a shard. The leader decides about the end of a generation, because a collective cannot
// continue without one rank. The node only carries out that decision.

public import Base
public import Diagnosis

/// Events of a shard.
public enum ShardInput: Hashable, Sendable {
    /// The shard must start. No older shard of its group is left on this node.
    case begin
    /// The result of checking its ports. `conflict` names the program that uses one.
    case portsChecked(conflict: String?)
    case started(processID: Int32)
    /// A shim from an earlier run of this agent still runs the shard or still has its data.
    case adopted(processID: Int32?)
    /// Its shim is gone, and some of its processes do not end. The text gives the reason.
    case lingers(why: String)
    case exited(ExitStatus, at: EndTime? = nil, logTail: [String])
    case stopped(ExitStatus, at: EndTime? = nil)
    /// The shim could not be started or reached.
    case failed(String)
    case probed(ProbeResult)
    /// The shard could not be probed, because this node does not know yet what it serves.
    case unasked
    case schedulers(SchedulerReport)
    /// The log shows loading progress.
    case progressed(LoadingProgress)
    /// The generation of the shard has ended.
    case end
    case tick
}

/// The result of probing the engine of rank 0.
public enum ProbeResult: Hashable, Sendable {
    case answers
    /// The engine reports that it cannot serve yet.
    case starting(String)
    /// It took the connection and did not answer in time.
    case failing(String)
    /// It answered with an error.
    case erring(String)
    /// Nothing listens on the port, or the host does not answer.
    case unreachable(String)
    /// The process is healthy but cannot serve: a router without workers.
    case idle(String)
}

/// The kind of probe.
public enum ProbeKind: String, Hashable, Sendable {
    /// Whether the engine serves yet.
    case readiness
    /// Whether the engine can still generate a token.
    case liveness
}

/// An action that the agent must carry out for a shard.
public enum ShardAction: Hashable, Sendable {
    case checkPorts
    case launch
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
    private let policy: SupervisionPolicy
    public private(set) var nextDeadline: Instant?
    /// When the engine's process started or was adopted.
    private var loadingSince: Instant?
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
    private var isEnding = false
    /// The part of the shard that is permanently lost although its main process runs.
    private var loss: String?

    public init(shard: ShardID, policy: SupervisionPolicy, wall: WallTime) {
        self.policy = policy
        report = ShardReport(shard: shard, state: .waiting, processID: nil, since: wall)
    }

    /// When the first failed probe started, the result of the last one, and whether they are sufficient evidence. One
    /// failed probe may be chance, unless it lasted as long as the limit.
    private struct Failing: Hashable, Sendable {
        var since: Instant
        let reason: String
        let isError: Bool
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

    /// The node was suspended for `pause`. This time does not count for any limit.
    public mutating func slept(for pause: Duration) {
        loadingSince = loadingSince.map { $0 + pause }
        loggedReadyAt = loggedReadyAt.map { $0 + pause }
        if let since = failing?.since { failing?.since = since + pause }
        askedAt = askedAt + pause
    }

    public mutating func step(
        _ input: ShardInput, at now: Instant, wall: WallTime, into actions: inout [ShardAction]
    ) {
        let before = report
        handle(input, at: now, into: &actions)
        if report.state != before.state { report.since = wall }
        if report.state != .loading {
            report.progress = nil
            report.hasFailedProbe = false
        }
        if report != before { actions.append(.changed) }
    }

    private mutating func handle(
        _ input: ShardInput, at now: Instant, into actions: inout [ShardAction]
    ) {
        switch input {
        case .begin:
            if report.state == .waiting, !isEnding { actions.append(.checkPorts) }
        case .portsChecked(let conflict): portsChecked(conflict, at: now, into: &actions)
        case .started(let processID): running(processID, at: now)
        case .adopted(let processID): running(processID, at: now)
        case .lingers(let why): lose(why, at: nil)
        case .exited(let status, let endedAt, let logTail):
            let before = loss.map { ", after it \($0)" } ?? ""
            let first = loss == nil ? endedAt : [report.endedAt, endedAt].compactMap { $0 }.min()
            gone(.exited, status, at: first, why: "\(status)\(before)", logTail: logTail)
        case .stopped(let status, let endedAt):
            if isEnding {
                gone(.stopped, status, at: endedAt, why: "")
            } else {
                let why = "stopped by somebody else, \(status)"
                gone(.exited, status, at: endedAt, why: why)
            }
        case .failed(let reason): gone(.exited, .notStarted(reason), at: nil, why: reason)
        case .probed(let result): probed(result, at: now)
        case .unasked: unasked(at: now)
        case .schedulers(let finding):
            schedulers = finding
            // SGLang does not restart a scheduler. During loading, the kernel often kills one for lack of memory.
            if !finding.ended.isEmpty { lose(finding.loss, at: finding.endedAt) }
        case .progressed(let progress):
            report.progress = isWarmingUp ? progress.inWarmup : progress
            if progress.phase == .ready, loggedReadyAt == nil { loggedReadyAt = now }
        case .end: end(into: &actions)
        case .tick: tick(at: now, into: &actions)
        }
    }

    private mutating func portsChecked(
        _ conflict: String?, at now: Instant, into actions: inout [ShardAction]
    ) {
        guard report.state == .waiting, !isEnding else { return }
        if let conflict {
            report.why = conflict
            nextDeadline = now + policy.portRetry
        } else {
            report.state = .starting
            report.why = ""
            nextDeadline = nil
            actions.append(.launch)
        }
    }

    private mutating func running(_ processID: Int32?, at now: Instant) {
        guard !isGone else { return }
        report.processID = processID
        loadingSince = now
        guard !isEnding else { return }
        report.state = .loading
        report.hasFailedProbe = false
        report.why = ""
        nextDeadline = isMaster ? now : nil
    }

    /// Records the end of the shard. Later information about the end is ignored.
    private mutating func gone(
        _ state: ShardState, _ status: ExitStatus, at endedAt: EndTime?, why: String = "",
        logTail: [String] = []
    ) {
        guard !isGone else { return }
        report.state = state
        report.exit = status
        report.endedAt = endedAt
        report.why = why
        report.logTail = logTail
        report.processID = nil
        nextDeadline = nil
    }

    /// Records a permanent loss. The engine is not probed any more.
    private mutating func lose(_ why: String, at time: EndTime?) {
        guard isRunning, loss == nil else { return }
        loss = why
        report.state = .unresponsive
        report.why = why
        report.endedAt = time
        nextDeadline = nil
    }

    private mutating func end(into actions: inout [ShardAction]) {
        guard !isEnding, !isGone else { return }
        isEnding = true
        nextDeadline = nil
        report.why = ""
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
        case .waiting: actions.append(.checkPorts)
        case .loading: probe(.readiness, at: now, into: &actions)
        case .ready where isOverdue(at: now): becomeUnresponsive(at: now)
        case .ready where isProbing:
            reportFailing(at: now)
            nextDeadline = nextUpdate(at: now)
        case .ready, .unresponsive: probe(.liveness, at: now, into: &actions)
        case .starting, .stopping, .exited, .stopped: break
        }
    }

    private mutating func probe(
        _ kind: ProbeKind, at now: Instant, into actions: inout [ShardAction]
    ) {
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
        switch (report.state, result) {
        case (.loading, .answers), (.ready, .answers), (.unresponsive, .answers):
            report.state = .ready
            report.why = ""
            failing = nil
            nextDeadline = now + policy.livenessInterval
        case (.ready, .idle(let reason)):
            report.why = reason
            failing = nil
            // When workers return, the router serves at once. Probe often, so that this is noticed soon.
            nextDeadline = now + policy.readinessInterval
        case (.loading, .starting(let reason)), (.loading, .failing(let reason)),
            (.loading, .erring(let reason)), (.loading, .unreachable(let reason)),
            (.loading, .idle(let reason)):
            report.why = reason
            report.hasFailedProbe = true
            if case .starting = result { warmsUp() }
            nextDeadline = now + policy.readinessInterval
            if let since = loadingSince, now - since >= policy.loadLimit {
                report.state = .unresponsive
                report.why = "does not serve \(policy.loadLimit) after its start: \(reason)"
            } else if let since = loggedReadyAt, now - since >= policy.unresponsiveAfter {
                report.state = .unresponsive
                report.why =
                    "its log says that it serves, but its probes have failed for "
                    + "\((now - since).wholeSeconds): \(reason)"
            }
        case (.ready, .starting(let reason)), (.ready, .failing(let reason)),
            (.ready, .erring(let reason)), (.ready, .unreachable(let reason)):
            let took = now - askedAt
            let isError: Bool
            switch result {
            case .starting, .erring: isError = true
            case .answers, .failing, .unreachable, .idle: isError = false
            }
            failing = Failing(
                since: failing?.since ?? askedAt, reason: reason, isError: isError,
                isConfirmed: failing != nil || took >= policy.unresponsiveAfter)
            reportFailing(at: now)
            // Probe again soon, to distinguish a hang from a short problem.
            nextDeadline = now + policy.readinessInterval
            if isOverdue(at: now) { becomeUnresponsive(at: now) }
        case (.unresponsive, .idle):
            report.state = .ready
            failing = nil
            nextDeadline = now + policy.readinessInterval
        case (.unresponsive, _): nextDeadline = now + policy.livenessInterval
        case (.waiting, _), (.starting, _), (.stopping, _), (.exited, _), (.stopped, _): break
        }
    }

    /// Called if the engine could not be probed. After a restart, an agent may adopt an engine but not know for a long
    /// time what it serves, for example without a leader. This time does not count for any limit. Otherwise a serving
    /// engine would be ended.
    private mutating func unasked(at now: Instant) {
        isProbing = false
        guard loss == nil else { return }
        switch report.state {
        case .loading:
            report.why = "its deployment is not known yet"
            report.hasFailedProbe = false
            loadingSince = now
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
        failing.map { $0.isConfirmed && now - $0.since >= policy.unresponsiveAfter } ?? false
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
        let seconds = (now - failing.since).wholeSeconds
        let how = failing.isError ? "answers with errors" : "has not answered"
        report.why = "\(how) for \(seconds): \(failing.reason)"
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
