// The states of a shard from its start to its end.

import Base
import Diagnosis
import Supervision
import Testing

@Suite struct ShardMachineTests {
    @Test func `a shard passes through all states from its preparation to its end`() {
        var shard = ShardDriver()
        #expect(shard.state == .waiting)
        shard.take(.begin)
        #expect(shard.actions == [.prepare])
        shard.take(.prepared(obstacle: nil))
        #expect(shard.actions == [.changed])
        #expect(shard.state == .starting)
        shard.take(.started(processID: 4711))
        #expect(shard.state == .loading && shard.report.processID == 4711)
        shard.take(.tick)
        #expect(shard.actions == [.probe(.readiness)])
        shard.take(.probed(.answers))
        #expect(shard.state == .ready)
        shard.take(.end)
        #expect(shard.actions == [.stop(grace: ShardDriver.policy.stopGrace), .changed])
        #expect(shard.state == .stopping)
        shard.take(.stopped(.code(0)))
        #expect(shard.state == .stopped && shard.machine.isGone)
        #expect(shard.report.processID == nil && shard.report.reason == nil)
        #expect(shard.machine.nextDeadline == nil)
    }

    @Test func `an engine that answers with "starting" is in its warm-up, whatever its log says`() {
        var shard = ShardDriver.loading()
        let graphs = LoadingProgress(phase: .graphs, moves: 40)
        shard.take(.progressed(graphs), .tick, .probed(.refused))
        #expect(shard.report.progress == graphs)
        shard.wait(.seconds(1))
        shard.take(.probed(.starting("HTTP 503")))
        #expect(shard.report.progress?.phase == .warmup)
        shard.take(.progressed(LoadingProgress(phase: .graphs, moves: 41)))
        #expect(shard.report.progress?.phase == .warmup, "what it answered stands")
        shard.take(.progressed(LoadingProgress(phase: .ready, moves: 42)))
        #expect(shard.report.progress?.phase == .ready)
    }

    @Test func `progress is reported during the load and after it`() {
        var shard = ShardDriver(rank: 1)
        let progress = LoadingProgress(phase: .weights, steps: .init(done: 3, total: 9), moves: 4)
        shard.take(.begin, .prepared(obstacle: nil), .progressed(progress))
        #expect(shard.report.progress == nil)
        shard.take(.started(processID: 4711), .progressed(progress))
        #expect(shard.actions == [.changed])
        #expect(shard.report.progress == progress)
        shard.take(.progressed(progress))
        #expect(shard.actions.isEmpty)
        shard.take(.end)
        #expect(shard.report.progress == nil)
    }

    @Test func `occupied ports are checked again until they are free`() {
        var shard = ShardDriver()
        shard.take(
            .begin,
            .prepared(
                obstacle: .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "port 8000 is held by python3 (99)")))
        #expect(shard.state == .waiting)
        #expect(
            shard.report.reason
                == .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "port 8000 is held by python3 (99)"))
        shard.take(.tick)
        #expect(shard.wanted.isEmpty)
        shard.wait(ShardDriver.policy.portRetry)
        #expect(shard.wanted == [.prepare])
        shard.take(.prepared(obstacle: nil))
        #expect(shard.state == .starting && shard.report.reason == nil)
    }

    @Test func `a shard that is ended before its launch has no process to stop`() {
        var shard = ShardDriver()
        shard.take(.begin, .end)
        #expect(shard.state == .stopped && shard.wanted.isEmpty)
        shard.take(.prepared(obstacle: nil))
        #expect(shard.state == .stopped && shard.wanted.isEmpty)
        shard.take(.begin)
        #expect(shard.wanted.isEmpty)
    }

    @Test func `a shard that is ended while its shim starts is stopped and stays stopped`() {
        var shard = ShardDriver()
        shard.take(.begin, .prepared(obstacle: nil), .end)
        #expect(shard.state == .stopping)
        #expect(shard.wanted == [.stop(grace: ShardDriver.policy.stopGrace)])
        shard.take(.started(processID: 4711))
        #expect(shard.state == .stopping && shard.report.processID == 4711)
        #expect(shard.machine.nextDeadline == nil)
        shard.take(.stopped(.signal(15)))
        #expect(shard.state == .stopped)
    }

    @Test func `a shard is asked to stop only once`() {
        var shard = ShardDriver.ready()
        shard.take(.end, .end)
        #expect(shard.actions.isEmpty)
    }

    @Test(
        arguments: [
            (ShardInput.exited(.code(1), logTail: ["last"]), .exited(.code(1)), ["last"]),
            (.exited(.signal(9), logTail: []), .exited(.signal(9)), []),
            (.exited(.unknown, logTail: []), .exited(.unknown), []),
            (.failed("no shim"), .launchFailed("no shim"), []),
            (.stopped(.signal(15)), .stoppedByOther(.signal(15)), []),
        ] as [(ShardInput, ShardReason, [String])])
    func `an unexpected end is reported with its reason`(input: ShardInput, reason: ShardReason, logTail: [String]) {
        var shard = ShardDriver.ready()
        shard.take(input)
        #expect(shard.state == .exited && shard.machine.isGone)
        #expect(shard.report.reason == reason)
        #expect(shard.report.logTail == logTail)
        #expect(shard.machine.nextDeadline == nil)
    }

    @Test(arguments: [
        ShardInput.exited(.signal(9), at: EndTime(microsecondsSinceEpoch: 7), logTail: []),
        .stopped(.code(0), at: EndTime(microsecondsSinceEpoch: 7)),
    ])
    func `the report contains the time when the process ended, not when that was noticed`(input: ShardInput) {
        var shard = ShardDriver.ready()
        #expect(shard.report.endedAt == nil)
        shard.take(input)
        #expect(shard.report.endedAt == EndTime(microsecondsSinceEpoch: 7))
        #expect(shard.report.since.millisecondsSinceEpoch >= ShardDriver.wallStart)
    }

    @Test func `the first report of an end is not replaced by later ones`() {
        var shard = ShardDriver.ready()
        shard.take(.exited(.signal(9), logTail: ["out of memory"]))
        let report = shard.report
        shard.take(
            .stopped(.code(0)), .failed("the shim is gone"), .started(processID: 1), .end, .tick,
            .probed(.answers), .exited(.unknown, logTail: []))
        #expect(shard.report == report && shard.actions.isEmpty)
    }

    @Test func `the report contains the time of the last state change`() {
        var shard = ShardDriver.loading()
        let since = shard.report.since
        shard.wait(.seconds(30))
        shard.take(.probed(.starting("loading weights")))
        #expect(shard.report.since == since)
        #expect(shard.actions == [.changed], "the reason is news")
        shard.wait(.seconds(30))
        shard.take(.probed(.answers))
        #expect(shard.report.since - since == .seconds(60))
    }
}

@Suite struct ShardProbeTests {
    @Test(arguments: [ProbeResult.starting("loading"), .failing("503"), .starting("refused")])
    func `after the load limit, an engine continues to load with a warning`(result: ProbeResult) {
        var shard = ShardDriver.loading()
        let limit = ShardDriver.policy.loadLimit
        #expect(shard.answer(result, for: limit - .seconds(5)) == [.loading])
        #expect(shard.report.reason == .notServingYet(result))
        #expect(shard.answer(result, for: limit) == [.loading])
        #expect(shard.report.reason == .loadsLong(over: limit, result))
    }

    @Test func `the work of its processes changes the report only while the shard loads`() {
        var (loading, ready) = (ShardDriver.loading(rank: 1), ShardDriver.ready())
        loading.take(.worked)
        ready.take(.worked)
        #expect(loading.report.work == 1 && ready.report.work == 1)
    }

    /// For example, the engine hangs while its agent restarts.
    @Test func `an engine whose log says that it serves must answer within the normal limit`() {
        var shard = ShardDriver.loading()
        shard.take(.progressed(LoadingProgress(phase: .ready, moves: 9)))
        let limit = ShardDriver.policy.unresponsiveAfter
        #expect(shard.answer(.failing("503"), for: limit - .seconds(5)) == [.loading])
        #expect(shard.answer(.failing("503"), for: .seconds(10)) == [.loading, .unresponsive])
        #expect(shard.report.reason == .servesOnlyInLog(for: limit, .failing("503")))
        #expect(shard.answer(.answers, for: .seconds(10)) == [.unresponsive, .ready])
    }

    @Test func `an engine that serves only after the load limit becomes ready`() {
        var shard = ShardDriver.loading()
        _ = shard.answer(.starting("slow disk"), for: ShardDriver.policy.loadLimit + .seconds(5))
        #expect(shard.answer(.answers, for: .seconds(10)) == [.loading, .ready])
        #expect(shard.report.reason == nil)
    }

    @Test(arguments: [ProbeResult.failing("timeout"), .starting("HTTP 503")])
    func `a serving engine is unresponsive only after it failed for the whole limit`(result: ProbeResult) {
        var shard = ShardDriver.ready()
        let limit = ShardDriver.policy.unresponsiveAfter
        #expect(shard.answer(result, for: limit) == [.ready])
        let interval = ShardDriver.policy.livenessInterval
        #expect(shard.answer(result, for: interval) == [.ready, .unresponsive])
        #expect(shard.report.reason == .probesFail(for: limit, result))
    }

    @Test func `the limit counts from the first failed probe, however long that probe took`() {
        var shard = ShardDriver.ready()
        shard.wait(ShardDriver.policy.livenessInterval)
        shard.wait(.seconds(25))
        shard.take(.probed(.failing("timed out")))
        #expect(shard.state == .ready)
        #expect(shard.report.reason == .probesFail(for: .seconds(25), .failing("timed out")))
        shard.wait(ShardDriver.policy.readinessInterval)
        shard.wait(.seconds(25))
        shard.take(.probed(.failing("timed out")))
        #expect(shard.state == .ready)
        shard.wait(ShardDriver.policy.readinessInterval)
        shard.wait(.seconds(8))
        #expect(shard.state == .unresponsive, "60 s after the first question, with one under way")
        #expect(shard.report.reason == .probesFail(for: .seconds(60), .failing("timed out")))
    }

    @Test func `a single short failure of a probe does not make an engine unresponsive`() {
        var policy = ShardDriver.policy
        policy.unresponsiveAfter = .seconds(5)
        var shard = ShardDriver.ready(policy)
        shard.wait(policy.livenessInterval)
        shard.wait(.seconds(4))
        shard.take(.probed(.failing("503")))
        shard.wait(.seconds(3))
        #expect(shard.wanted == [.probe(.liveness)] && shard.state == .ready)
        shard.take(.probed(.answers))
        #expect(shard.state == .ready && shard.report.reason == nil)
    }

    @Test func `a single failed probe is enough if it took longer than the limit`() {
        var policy = ShardDriver.policy
        policy.unresponsiveAfter = .seconds(5)
        var shard = ShardDriver.ready(policy)
        shard.wait(policy.livenessInterval)
        shard.wait(.seconds(25))
        shard.take(.probed(.failing("timed out")))
        #expect(shard.state == .unresponsive)
    }

    @Test func `a router without workers is ready, and its report says that it has none`() {
        var shard = ShardDriver.ready()
        let none = ProbeResult.idle("HTTP 503")
        #expect(shard.answer(none, for: .seconds(3600)) == [.ready])
        #expect(shard.report.reason == .noWorkers("HTTP 503"))
        // New workers are reported within a second.
        #expect(shard.answer(.answers, for: .seconds(1)) == [.ready])
        #expect(shard.report.reason == nil)
    }

    @Test func `an unresponsive router that answers without workers is no longer called silent`() {
        var shard = ShardDriver.ready()
        _ = shard.answer(.failing("timeout"), for: .seconds(90))
        #expect(shard.state == .unresponsive)
        shard.take(.probed(.idle("HTTP 503")))
        #expect(shard.state == .ready && shard.report.reason == .noWorkers("HTTP 503"))
    }

    @Test func `a suspended agent does not declare its engine failed`() {
        var loading = ShardDriver.loading()
        loading.take(.tick)
        loading.sleep(ShardDriver.policy.loadLimit)
        loading.take(.probed(.starting("loading")))
        #expect(loading.report.reason == .notServingYet(.starting("loading")))

        var serving = ShardDriver.ready()
        serving.wait(ShardDriver.policy.livenessInterval)
        #expect(serving.wanted == [.probe(.liveness)])
        serving.sleep(ShardDriver.policy.unresponsiveAfter * 2)
        serving.take(.probed(.failing("no answer in time")), .tick)
        #expect(serving.state == .ready)
        let limit = ShardDriver.policy.unresponsiveAfter
        #expect(serving.answer(.failing("refused"), for: limit + .seconds(5)).last == .unresponsive)
    }

    @Test func `one successful answer resets the time without an answer`() {
        var shard = ShardDriver.ready()
        for _ in 0..<10 {
            #expect(shard.answer(.failing("timeout"), for: .seconds(55)) == [.ready])
            #expect(shard.answer(.answers, for: .seconds(10)) == [.ready])
        }
    }

    @Test func `an unresponsive engine that answers becomes ready, and its limit starts again`() {
        var shard = ShardDriver.ready()
        _ = shard.answer(.failing("timeout"), for: .seconds(90))
        #expect(shard.answer(.answers, for: .seconds(10)) == [.unresponsive, .ready])
        #expect(shard.answer(.failing("timeout"), for: .seconds(55)) == [.ready])
    }

    @Test func `only one probe runs at a time`() {
        var shard = ShardDriver.loading()
        shard.take(.tick)
        #expect(shard.wanted == [.probe(.readiness)])
        shard.take(.tick)
        shard.wait(.seconds(600))
        #expect(shard.wanted.isEmpty)
        shard.take(.probed(.starting("loading")))
        shard.wait(ShardDriver.policy.readinessInterval)
        #expect(shard.wanted == [.probe(.readiness)])
    }

    @Test func `a serving engine is probed with a request for one token`() {
        var shard = ShardDriver.ready()
        shard.wait(ShardDriver.policy.livenessInterval)
        #expect(shard.wanted == [.probe(.liveness)])
    }

    @Test func `an adopted shard is probed at once because it may already serve`() {
        var shard = ShardDriver()
        shard.take(.adopted(processID: 4711))
        #expect(shard.state == .loading && shard.report.processID == 4711)
        shard.take(.tick)
        #expect(shard.wanted == [.probe(.readiness)])
        shard.take(.probed(.answers))
        #expect(shard.state == .ready)
    }

    @Test(arguments: [
        (ProbeResult.refused, Duration.seconds(301) as Duration?), (.starting("HTTP 503"), .seconds(301)),
        (.failing("timeout"), nil),
    ])
    func `a restarted agent measures a load if it sees its end`(first: ProbeResult, load: Duration?) {
        var shard = ShardDriver()
        shard.take(.adopted(processID: 4711, age: .seconds(300)), .tick, .probed(first))
        shard.wait(.seconds(1))
        shard.take(.probed(.answers))
        #expect(shard.report.loadTime == load)
    }

    @Test(arguments: [ProbeResult.failing("timeout"), .erring("HTTP 500"), .starting("HTTP 503"), .refused])
    func `an adopted shard that has served gets only the time of a hang`(result: ProbeResult) {
        var shard = ShardDriver()
        shard.machine.hasServed = true
        shard.take(.adopted(processID: 4711), .tick)
        #expect(!shard.report.isHealthy)
        shard.take(.probed(result))
        #expect(shard.report.reason == .probesFail(for: .zero, result))
        shard.wait(ShardDriver.policy.unresponsiveAfter)
        shard.take(.probed(result))
        #expect(shard.state == .unresponsive)
    }

    @Test func `a shard that this agent has started loads until its own probe passes`() {
        var shard = ShardDriver.loading()
        shard.machine.hasServed = true
        shard.take(.tick, .probed(.refused))
        #expect(shard.state == .loading)
    }

    @Test func `an adopted router that has served may lack workers for any time`() {
        var shard = ShardDriver()
        shard.machine.hasServed = true
        shard.take(.adopted(processID: 4711), .tick, .probed(.starting("HTTP 503")))
        shard.wait(.seconds(1))
        shard.take(.probed(.idle("HTTP 503")))
        shard.wait(ShardDriver.policy.unresponsiveAfter * 10)
        shard.take(.probed(.idle("HTTP 503")))
        #expect(shard.state == .ready && shard.report.reason == .noWorkers("HTTP 503"))
    }

    @Test func `an adopted shard with only leftover processes never becomes ready again`() {
        var shard = ShardDriver()
        shard.take(.adopted(processID: 4711))
        shard.take(.lingers(processIDs: [4711]))
        #expect(shard.state == .unresponsive && shard.report.reason == .broken(.unkillable(processIDs: [4711])))
        shard.take(.tick)
        shard.take(.probed(.answers))
        #expect(shard.state == .unresponsive, "whoever answers there is not it")
        shard.take(.end)
        #expect(shard.state == .stopping)
        shard.take(.stopped(.unknown))
        #expect(shard.machine.isGone)
    }

    @Test(arguments: [false, true])
    func `an adopted shard has no time limit until its address is known`(saysReady: Bool) {
        var shard = ShardDriver()
        shard.take(.adopted(processID: 4711))
        if saysReady { shard.take(.progressed(LoadingProgress(phase: .ready, moves: 42))) }
        let end = shard.now + ShardDriver.policy.loadLimit * 2
        while shard.now < end, shard.waitForDeadline() {
            #expect(shard.wanted == [.probe(.readiness)])
            shard.take(.unasked)
            #expect(shard.state == .loading)
        }
        #expect(shard.now >= end)
        #expect(shard.report.reason == .deploymentUnknown)
        // Now the address is known, and the usual limits apply.
        let limit = saysReady ? ShardDriver.policy.unresponsiveAfter : ShardDriver.policy.loadLimit
        #expect(shard.answer(.unreachable("no answer"), for: limit - .seconds(10)) == [.loading])
        #expect(shard.report.reason == .notServingYet(.unreachable("no answer")))
        _ = shard.answer(.unreachable("no answer"), for: .seconds(20))
        #expect(shard.report.reason != .notServingYet(.unreachable("no answer")))
        #expect(shard.state == (saysReady ? .unresponsive : .loading))
    }

    @Test(arguments: [1, 2, 7]) func `only rank 0 is probed`(rank: Int) {
        var shard = ShardDriver.loading(rank: rank)
        #expect(shard.machine.nextDeadline == nil)
        shard.wait(ShardDriver.policy.loadLimit + .seconds(60))
        #expect(shard.wanted.isEmpty && shard.state == .loading)
        shard.take(.exited(.code(1), logTail: []))
        #expect(shard.state == .exited)
    }

    @Test func `an answer after the end of the shard changes nothing`() {
        var shard = ShardDriver.ready()
        shard.wait(ShardDriver.policy.livenessInterval)
        shard.take(.end, .probed(.answers))
        #expect(shard.state == .stopping && shard.actions.isEmpty)
    }

    /// In any order of events, a shard that has ended stays ended. After a tick, the next deadline is in the future.
    /// Otherwise the event loop would spin.
    @Test(arguments: UInt64(0)..<40) func `no order of events breaks a shard's rules`(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let inputs: [ShardInput] = [
            .begin, .prepared(obstacle: nil),
            .prepared(obstacle: .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "taken")),
            .started(processID: 1), .adopted(processID: 2), .exited(.code(1), logTail: ["x"]),
            .stopped(.code(0)), .failed("no"), .probed(.answers), .probed(.starting("s")),
            .probed(.failing("f")), .unasked, .end, .tick, .tick, .tick,
        ]
        for _ in 0..<20 {
            var shard = ShardDriver(rank: Int.random(in: 0...1, using: &generator))
            var stops = 0
            for _ in 0..<60 {
                let wasGone = shard.machine.isGone
                let input = inputs[Int.random(in: 0..<inputs.count, using: &generator)]
                shard.wait(generator.duration(in: .zero...(.seconds(20))))
                #expect((shard.machine.nextDeadline ?? shard.now + .seconds(1)) > shard.now)
                shard.take(input)
                stops += shard.wanted.count { if case .stop = $0 { true } else { false } }
                if wasGone { #expect(shard.machine.isGone && shard.wanted.isEmpty) }
            }
            #expect(stops <= 1, "seed \(seed)")
        }
    }
}
