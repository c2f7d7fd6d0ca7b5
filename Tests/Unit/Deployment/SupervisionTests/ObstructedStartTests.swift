// A rank that cannot start ends its generation after `obstacleLimit`.

import Base
import Supervision
import Testing

@Suite struct ObstructedStartTests {
    @Test func `the obstacle limit runs on under a new leader`() {
        let limit = GroupDriver.policy.obstacleLimit
        let obstacle = ShardReason.portInUse(Endpoint(host: "10.0.0.1", port: 8000), "held")
        var group = GroupDriver()
        // The limit applies only after a load was measured.
        group.view.load = .seconds(360)
        group.set(0, .loading)
        group.set(1, .waiting, reason: obstacle)
        #expect(group.decide().end == nil)
        #expect(group.decide(after: limit - .seconds(2)).end == nil)

        group.elect(after: .zero)
        #expect(group.decide().end == nil)
        #expect(group.decide(after: .seconds(1)).end == nil)
        let end = group.decide(after: .seconds(1)).end
        #expect(end?.reason == .rankFailed(RankProblem(rankPlace(1), .waiting, obstacle)))
    }
}
