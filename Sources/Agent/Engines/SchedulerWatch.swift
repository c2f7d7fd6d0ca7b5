// Watches the schedulers of a shard. While they start, the process tree below the shim is searched every few seconds.
// Once all are known, the kernel reports when one ends (pidfd), and rare polls suffice. If the whole engine ends, its
// main process ends a moment later. The shim reports that, so the watch reports nothing.

import Base
import CSystem
import EventLoop
import Glibc
import Host
import Profiles
import Supervision

/// Follows the schedulers of one shard.
final class SchedulerWatch {
    private let loop: Loop
    private let queue: FileQueue
    private let directory: ShardDirectory
    private let engine: ProcessIdentity
    private let layout: SchedulerLayout
    private let onReport: (SchedulerReport) -> Void
    private var record: SchedulerRecord?
    private var ends: [ProcessIdentity: ProcessEnd] = [:]
    private var timer: LoopTimer?
    private var schedule = PollSchedule()
    private var isFollowedByKernel = true
    private var firstEnd: EndTime?
    private var lastReport: SchedulerReport?
    private var blockedWatch = BlockedProcessWatch()

    /// `engine` is the main process, a child of the shim. `onReport` is called after every change.
    init(
        _ loop: Loop, queue: FileQueue, directory: ShardDirectory, engine: ProcessIdentity,
        layout: SchedulerLayout, onReport: @escaping (SchedulerReport) -> Void
    ) {
        self.loop = loop
        self.queue = queue
        self.directory = directory
        self.engine = engine
        self.layout = layout
        self.onReport = onReport
        timer = LoopTimer(loop) { [weak self] in self?.poll() }
        poll()
    }

    /// The result of one poll.
    private struct Observation: Sendable {
        var record: SchedulerRecord
        /// The state of each running process: the main process and the schedulers.
        var samples: [ProcessIdentity: BlockedProcessWatch.Sample] = [:]
    }

    private func poll() {
        guard schedule.begins(at: loop.now) else { return }
        let known = record
        queue.compute(
            { [directory, engine, layout] in
                Self.observe(known, directory, engine, isComplete: layout.count)
            },
            then: { [weak self] in self?.saw($0) })
    }

    private static func observe(
        _ known: SchedulerRecord?, _ directory: ShardDirectory, _ engine: ProcessIdentity, isComplete count: Int
    ) -> Observation {
        var observation = Observation(record: known ?? SchedulerRecord(readFrom: directory))
        guard let main = ProcessEntry(processID: engine.processID), main.identity == engine, !main.hasEnded
        else { return observation }
        let hasNew = observation.record.schedulers.count < count && observation.record.search(below: main.parent)
        if hasNew || !observation.record.schedulers.isEmpty && !Files.exists(directory.schedulerFile) {
            // If the file cannot be written, only a later agent misses the record.
            try? Record(observation.record).write(to: directory.schedulerFile)
        }
        for identity in observation.record.schedulers.map(\.identity) + [engine] {
            guard let entry = ProcessEntry(processID: identity.processID), !entry.hasEnded, entry.identity == identity
            else { continue }
            observation.samples[identity] = BlockedProcessWatch.Sample(state: entry.state, ticksUsed: entry.ticksUsed)
        }
        return observation
    }

    private func saw(_ observation: Observation) {
        guard observation.samples[engine] != nil, timer != nil else {
            _ = schedule.polled(isSteady: true, at: loop.now)
            return
        }
        record = observation.record
        let schedulers = observation.record.schedulers
        for scheduler in schedulers where observation.samples[scheduler.identity] != nil {
            follow(scheduler.identity)
        }
        let isSteady = schedulers.count >= layout.count && isFollowedByKernel
        timer?.arm(at: schedule.polled(isSteady: isSteady, at: loop.now))
        let ended = schedulers.filter { observation.samples[$0.identity] == nil }
        let report = SchedulerReport(
            expected: layout.count, running: schedulers.count - ended.count, ended: ended.map(name),
            endedAt: ended.isEmpty ? nil : firstEnd, blocked: blocked(in: observation))
        if report != lastReport {
            lastReport = report
            onReport(report)
        }
    }

    private func blocked(in observation: Observation) -> BlockedProcesses? {
        blockedWatch.saw(observation.samples, at: loop.now)
        let all = [(engine, nil)] + observation.record.schedulers.map { ($0.identity, name(of: $0)) }
        func processes(stopped: Bool) -> [BlockedProcesses.Process] {
            all.filter { blockedWatch.isStopped($0.0, at: loop.now) == stopped }
                .map { .init($0.0.processID, scheduler: $0.1) }
        }
        return BlockedProcesses(stopped: processes(stopped: true), inKernel: processes(stopped: false))
    }

    private func name(of scheduler: SchedulerProcess) -> SchedulerID {
        let ranks = scheduler.ranks.isEmpty ? "\(scheduler.identity.processID)" : scheduler.ranks
        return SchedulerID(ranks, die: layout.die(ofRanks: scheduler.ranks))
    }

    private func follow(_ identity: ProcessIdentity) {
        guard ends[identity] == nil else { return }
        let end = ProcessEnd(loop, of: identity) { [weak self] in self?.ended(identity) }
        isFollowedByKernel = isFollowedByKernel && end != nil
        ends[identity] = end
    }

    private func ended(_ identity: ProcessIdentity) {
        ends[identity]?.close()
        if firstEnd == nil { firstEnd = .now }
        timer?.arm(at: schedule.ended(at: loop.now))
    }

    /// Ends the watch.
    func close() {
        timer = nil
        for end in ends.values { end.close() }
        ends = [:]
    }
}

/// Reports when a process ends that is not a child of this one.
private final class ProcessEnd {
    private var descriptor: Int32
    private var watcher: PollWatcher?

    /// nil if the kernel has no pidfd (before Linux 5.3) or the process has ended already.
    init?(_ loop: Loop, of identity: ProcessIdentity, onEnd: @escaping () -> Void) {
        descriptor = csystem_pidfd_open(identity.processID)
        guard descriptor >= 0 else { return nil }
        // The check comes after the descriptor is open, so the descriptor refers to the checked process.
        guard identity.isAlive, let watcher = try? PollWatcher(loop, descriptor: descriptor),
            (try? watcher.start(.readable) { _ in onEnd() }) != nil
        else {
            Glibc.close(descriptor)
            return nil
        }
        self.watcher = watcher
    }

    deinit { close() }

    func close() {
        guard watcher != nil else { return }
        watcher = nil
        Glibc.close(descriptor)
        descriptor = -1
    }
}
