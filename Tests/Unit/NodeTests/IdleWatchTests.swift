// When the leader takes the service for idle.

import Base
import Profiles
import Testing

@testable import Node

@Suite struct IdleWatchTests {
    /// The seconds at which an engine is idle. `count` gives the value of `metric` at each second.
    private func idleSeconds(_ metric: SGLang.Metric, count: (Int) -> Int) -> [Int] {
        var watch = IdleWatch()
        var window = MetricsWindow()
        var idle: [Int] = []
        for second in 0...300 {
            let now = Instant.zero + Duration.seconds(second)
            if second.isMultiple(of: 5), window.isDue(at: now) {
                var metrics = EngineMetrics()
                metrics[metric] = Double(count(second))
                window.add(metrics, at: now)
            }
            watch.observe([window.summary.map { ShardMetrics.Reading.summary($0) }], at: now)
            if watch.isIdle { idle.append(second) }
        }
        return idle
    }

    @Test(arguments: [96, 103, 110])
    func `one short request counts for a minute`(second: Int) throws {
        let idle = idleSeconds(.requests) { $0 < second ? 0 : 1 }
        let next = idle.first { $0 >= second + 15 }
        let wait = try #require(next) - second
        #expect(wait >= 60 && wait <= 75)
    }

    @Test func `one long stream counts while it runs`() {
        let idle = idleSeconds(.tokenGaps) { $0 }
        #expect(idle.isEmpty)
    }

    @Test func `the figures that include test requests do not count`() {
        for metric in [SGLang.Metric.running, .decodedTokens] {
            let idle = idleSeconds(metric) { $0 }
            #expect(idle.contains(60) && idle.contains(300))
        }
    }

    @Test func `a group with unknown traffic begins the wait again`() {
        let quiet = ShardMetrics.Reading.summary(EngineMetrics())
        let unknown: [[ShardMetrics.Reading?]] = [[], [quiet, nil], [.off], [.failed("timeout")]]
        for readings in unknown {
            var watch = IdleWatch()
            watch.observe([quiet], at: .zero)
            watch.observe(readings, at: Instant.zero + .seconds(60))
            #expect(!watch.isIdle)
            watch.observe([quiet], at: Instant.zero + .seconds(62))
            #expect(!watch.isIdle)
        }
    }
}
