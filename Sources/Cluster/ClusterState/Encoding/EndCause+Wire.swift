// The encoding of the reasons of shards and of the ends of generations. The leader copies the reasons that nodes report
// into the agreed log, and Raft refuses a large command. So reading limits every list and every text.

import Base
public import CBOR
import Diagnosis
public import Supervision

extension CBORReader {
    /// The first 256 elements of a list. No correct node sends more.
    public mutating func nextShortened<Element: CBORCodable>() throws(CBORError) -> [Element] {
        Array((try next() as [Element]).prefix(256))
    }

    /// A text of at most `limit` code points. No correct node sends a longer one.
    public mutating func text(limit: Int = 20_000) throws(CBORError) -> String {
        (try next() as String).shortened(to: limit)
    }
}

extension ShardState: CBORWrapper {}
extension CanaryFinding.Excuse: CBORWrapper {}
extension CanaryFinding.Evidence: CBORWrapper {}

extension RestartRule: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .served: output.record(1)
        case .retry(let failedStarts, let budget): output.record(2, failedStarts, budget)
        case .otherNode(let node, let isRepeated): output.record(3, node, isRepeated)
        case .noOtherNode(let node, let isRepeated): output.record(4, node, isRepeated)
        case .cannotHeal: output.record(5)
        case .repeated: output.record(6)
        case .budgetUsed(let failedStarts): output.record(7, failedStarts)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .served
        case 2: self = try .retry(failedStarts: fields.next(), budget: fields.next())
        case 3: self = try .otherNode(than: fields.next(), isRepeated: fields.next())
        case 4: self = try .noOtherNode(than: fields.next(), isRepeated: fields.next())
        case 5: self = .cannotHeal
        case 6: self = .repeated
        case 7: self = try .budgetUsed(failedStarts: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension EndCause: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(reason, logTail, diagnosis) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), logTail: fields.next(), diagnosis: fields.next())
    }
}

extension EndReason: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .rankFailed(let problem, let silentRank, let absent):
            output.record(1, problem, silentRank, absent)
        case .loadStalled(let place, let progress, let blocked, let time):
            output.record(2, place, progress, blocked, time)
        case .canaryFailed(let place, let finding): output.record(3, place, finding)
        case .accused(let place, let seen): output.record(4, place, seen)
        case .nodeLost(let place, let hostAnswers, let time):
            output.record(5, place, hostAnswers, time)
        case .failedAfterLoss(let place, let problem): output.record(6, place, problem)
        case .planChanged: output.record(7)
        case .deploymentChanged: output.record(8)
        case .workersChanged: output.record(17)
        case .removed: output.record(18)
        case .drained(let place): output.record(9, place)
        case .launchLost: output.record(10)
        case .softwareChanged(let node): output.record(16, node)
        case .stopped: output.record(11)
        case .restarted: output.record(12)
        case .forcedOut(let place): output.record(13, place)
        case .revoked(let place): output.record(14, place)
        case .storeLost(let owner, let ended): output.record(15, owner, ended)
        case .preempted(let group): output.record(19, group)
        case .jointRestart(let group, let version, let failure):
            output.record(20, group, version, failure)
        case .decodeRankLimit(let limit, let version): output.record(21, limit, version)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1:
            self = try .rankFailed(
                fields.next(), silentRank: fields.next(), absent: fields.nextShortened())
        case 2:
            self = try .loadStalled(fields.next(), fields.next(), fields.next(), for: fields.next())
        case 3: self = try .canaryFailed(fields.next(), fields.next())
        case 4: self = try .accused(fields.next(), seen: fields.next())
        case 5:
            self = try .nodeLost(
                fields.next(), hostAnswers: fields.next(), stalledFor: fields.next())
        case 6: self = try .failedAfterLoss(of: fields.next(), fields.next())
        case 7: self = .planChanged
        case 8: self = .deploymentChanged
        case 17: self = .workersChanged
        case 18: self = .removed
        case 9: self = try .drained(fields.next())
        case 10: self = .launchLost
        case 16: self = try .softwareChanged(on: fields.next())
        case 11: self = .stopped
        case 12: self = .restarted
        case 13: self = try .forcedOut(fields.next())
        case 14: self = try .revoked(fields.next())
        case 15: self = try .storeLost(owner: fields.next(), ended: fields.next())
        case 19: self = try .preempted(by: fields.next())
        case 20:
            self = try .jointRestart(
                with: fields.next(), memfabric: fields.next(), failure: fields.next())
        case 21: self = try .decodeRankLimit(fields.next(), memfabric: fields.next())
        default: throw fields.invalid(Self.self)
        }
        // A deep reason could be read in a command, and then be too deep to be read in a snapshot.
        if case .accused(_, .accused) = self { throw fields.invalid(Self.self) }
    }
}

extension ShardReason: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .portInUse(let endpoint, let finding): output.record(1, endpoint, finding)
        case .launchFailed(let error): output.record(2, error)
        case .softwareChanged: output.record(13)
        case .superseded: output.record(14)
        case .notAllowed(let objection): output.record(15, objection)
        case .untranslatable(let refusal): output.record(16, refusal)
        case .noKey(let error): output.record(17, error)
        case .deploymentUnknown: output.record(3)
        case .notServingYet(let result): output.record(4, result)
        case .loadTimedOut(let limit, let result): output.record(5, limit, result)
        case .servesOnlyInLog(let time, let result): output.record(6, time, result)
        case .probesFail(let time, let result): output.record(7, time, result)
        case .noWorkers(let response): output.record(8, response)
        case .blocked(let processes): output.record(9, processes)
        case .broken(let damage): output.record(10, damage)
        case .exited(let status, let damage): output.record(11, status, damage)
        case .stoppedByOther(let status): output.record(12, status)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .portInUse(fields.next(), fields.text())
        case 2: self = try .launchFailed(fields.text())
        case 13: self = .softwareChanged
        case 14: self = .superseded
        case 15: self = try .notAllowed(fields.next())
        case 16: self = try .untranslatable(fields.next())
        case 17: self = try .noKey(fields.text())
        case 3: self = .deploymentUnknown
        case 4: self = try .notServingYet(fields.next())
        case 5: self = try .loadTimedOut(after: fields.next(), fields.next())
        case 6: self = try .servesOnlyInLog(for: fields.next(), fields.next())
        case 7: self = try .probesFail(for: fields.next(), fields.next())
        case 8: self = try .noWorkers(fields.text())
        case 9: self = try .blocked(fields.next())
        case 10: self = try .broken(fields.next())
        case 11: self = try .exited(fields.next(), after: fields.next())
        case 12: self = try .stoppedByOther(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension ProbeResult: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .answers: output.record(1)
        case .starting(let response): output.record(2, response)
        case .failing(let error): output.record(3, error)
        case .erring(let response): output.record(4, response)
        case .refused: output.record(5)
        case .unreachable(let error): output.record(6, error)
        case .idle(let response): output.record(7, response)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .answers
        case 2: self = try .starting(fields.text())
        case 3: self = try .failing(fields.text())
        case 4: self = try .erring(fields.text())
        case 5: self = .refused
        case 6: self = try .unreachable(fields.text())
        case 7: self = try .idle(fields.text())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension ExitStatus: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .code(let code): output.record(1, code)
        case .signal(let number): output.record(2, number)
        case .notStarted(let reason): output.record(3, reason)
        case .unknown: output.record(4)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .code(fields.next())
        case 2: self = try .signal(fields.next())
        case 3: self = try .notStarted(fields.text())
        case 4: self = .unknown
        default: throw fields.invalid(Self.self)
        }
    }
}

extension ShardDamage: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .schedulersLost(let ended, let running, let expected):
            output.record(1, ended, running, expected)
        case .unkillable(let processIDs): output.record(2, processIDs)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1:
            self = try .schedulersLost(
                fields.nextShortened(), running: fields.next(), expected: fields.next())
        case 2: self = try .unkillable(processIDs: fields.nextShortened())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension BlockedProcesses: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(processes, areStopped) }

    public init(fields: inout CBORReader) throws(CBORError) {
        let processes: [Process] = try fields.nextShortened()
        let areStopped: Bool = try fields.next()
        guard let read = Self(stopped: areStopped ? processes : [], inKernel: processes) else {
            throw fields.invalid(Self.self)
        }
        self = read
    }
}

extension BlockedProcesses.Process: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(processID, scheduler) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), scheduler: fields.next())
    }
}

extension SchedulerID: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(name, die) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.text(limit: 64), die: fields.next())
    }
}

extension RankPlace: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(rank, node) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), on: fields.next())
    }
}

extension RankProblem: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(place, state, reason) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), fields.next(), fields.next())
    }
}

extension AbsentRank: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(place, duration) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), for: fields.next())
    }
}

extension CanaryFinding: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(route, symptom, verdict) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(route: fields.nextShortened(), fields.next(), fields.next())
    }
}

extension CanaryFinding.Symptom: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .error(let group, let response): output.record(1, group, response)
        case .timeout(let limit): output.record(2, limit)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .error(fields.next(), fields.text())
        case 2: self = try .timeout(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension CanaryFinding.Verdict: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .counted(let count): output.record(1, count)
        case .excused(let group, let excuse): output.record(2, group, excuse)
        case .blamed(let group, let evidence): output.record(3, group, evidence)
        case .unexplained: output.record(4)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .counted(fields.next())
        case 2: self = try .excused(fields.next(), fields.next())
        case 3: self = try .blamed(fields.next(), fields.next())
        case 4: self = .unexplained
        default: throw fields.invalid(Self.self)
        }
    }
}
