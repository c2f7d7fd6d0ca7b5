import Base
import Supervision
import Testing

@Suite struct ServiceWatchTests {
    /// One mixed engine that answers each request at once, unless it is frozen.
    private struct Bench {
        var watch = ServiceWatch(.init())
        /// Nil is the right text.
        var text: String?
        var probe = ProbeResult.answers
        /// When its idle scheduler has stopped.
        var frozenAt: Duration?
        private var open: (call: CanaryCall, since: Duration)?
        private(set) var requests: Set<ServiceWatch.Request> = []
        private(set) var elapsed = Duration.seconds(1000)

        var events: [WatchEvent.Kind] { watch.events.map(\.kind) }

        mutating func run(seconds: Int) {
            let server = WatchedServer(GroupName("mixed-0"), at: Endpoint(host: "127.0.0.1", port: 8000))
            for _ in 0..<seconds {
                elapsed += .seconds(1)
                let now = Instant.zero + elapsed
                let wall = WallTime(millisecondsSinceEpoch: 0) + elapsed
                for request in watch.step([server], at: now, wall: wall) {
                    requests.insert(request)
                    switch request {
                    case .probe(let shard, _):
                        watch.update(shard) { [probe] in $0.probed(probe, at: now, wall: wall) }
                    case .test(let call): open = (call, elapsed)
                    }
                }
                guard let (call, since) = open, frozenAt == nil || elapsed - since >= call.wait else { continue }
                let answer = answer(to: call)
                watch.update(call.route.generator) { $0.read(answer.generator.signs, at: now) }
                open = watch.answered(answer, at: now, wall: wall).map { ($0, elapsed) }
            }
        }

        private func answer(to call: CanaryCall) -> CanaryAnswer {
            var rank = EngineSigns.Rank()
            rank.timestamp = Int((frozenAt ?? elapsed).inSeconds) * 1000
            rank.prefill = .init(steps: 1, units: 12, microseconds: 500_000)
            var answer = CanaryAnswer(to: call)
            answer.generator.signs = EngineSigns([rank])
            if frozenAt == nil { answer.generator.reply = .answered(text ?? TestQuestion.all[call.question].prompt()) }
            return answer
        }
    }

    @Test(arguments: [0, 20]) func `a frozen idle engine is told within 30 s, and no forecast lies in the past`(
        after: Int
    ) {
        var bench = Bench()
        bench.run(seconds: after)
        bench.frozenAt = bench.elapsed
        bench.run(seconds: 30)
        for _ in 0..<500 {
            bench.run(seconds: 1)
            #expect(bench.watch.result == .failing)
            guard let forecast = bench.watch.groups[0].forecast, let since = forecast.since else { continue }
            #expect(since + forecast.wait.lowerBound > WallTime(millisecondsSinceEpoch: 0) + bench.elapsed)
        }
    }

    @Test func `the restart is told at its forecast time, and a later recovery is told too`() throws {
        var bench = Bench()
        bench.run(seconds: 20)
        #expect(bench.watch.result == .right)
        bench.text = "other words come"
        bench.run(seconds: 30)
        #expect(bench.events == [.failed])
        let forecast = try #require(bench.watch.groups[0].forecast)
        let expected = try #require(forecast.since) + forecast.wait.lowerBound
        bench.run(seconds: 60)
        bench.text = nil
        bench.run(seconds: 10)
        try #require(bench.events == [.failed, .wouldRestart, .recoveredWithoutRestart])
        #expect(abs((bench.watch.events[1].time - expected).inSeconds) <= 3)
    }

    @Test func `a model that never gave the known answer is unverified, and would not restart`() {
        var bench = Bench()
        bench.text = "other words come"
        bench.run(seconds: 600)
        #expect(bench.watch.result == .unverified)
        #expect(bench.events == [])
    }

    @Test func `a restart by somebody else is one failure, however long the load takes`() {
        var bench = Bench()
        bench.run(seconds: 20)
        bench.probe = .refused
        bench.run(seconds: 4000)
        bench.probe = .answers
        bench.run(seconds: 20)
        #expect(bench.events == [.failed, .wouldRestart, .recovered])
    }

    @Test(arguments: [ProbeResult.answers, .refused, .failing("timed out")])
    func `without tests no request generates`(probe: ProbeResult) {
        var settings = ServiceWatch.Settings()
        settings.sendsTests = false
        var bench = Bench()
        bench.watch = ServiceWatch(settings)
        bench.probe = probe
        bench.run(seconds: 100)
        let others = bench.requests.filter { if case .probe(_, .ping) = $0 { false } else { true } }
        #expect(others.isEmpty && !bench.requests.isEmpty)
    }
}
