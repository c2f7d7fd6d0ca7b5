// Tests when a drill ends although no group restarts.

import Base
import Node
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import ControlAPI

@Suite struct DrillWatchTests {
    private func status(_ why: String, pid: Int32? = 7) -> ClusterStatus {
        var status = StatusSamples.ready
        status.groups[1].ranks[1].why = why
        status.groups[1].ranks[1].pid = pid
        return status
    }

    /// The result of a drill that freezes rank 1. Each status is read this many seconds after the fault.
    private func result(_ seen: [(seconds: Int, status: ClusterStatus)]) -> DrillReport? {
        let order = DrillOrder(what: .freezeShard, target: "decode-0/1", seconds: 10, limit: .seconds(60))
        let injection = DrillAnswer(
            what: order.what, target: order.target, node: "node-4", injectedAt: StatusSamples.start, processes: [7])
        var watch = DrillWatch(order: order, before: status(""), lastEvent: 0, injection: injection)
        for look in seen {
            watch.sees(look.status, [], events: [], at: Instant.zero + .seconds(look.seconds))
        }
        return watch.result
    }

    @Test func `the drill fails if another person continues the frozen shard`() {
        let stopped = status("the main process (process 7) is stopped (state T)")
        let report = result([(5, stopped), (9, status("")), (19, status(""))])
        #expect(report?.passed == false)
        #expect(report?.why == "thawed before it was noticed")
    }

    @Test func `the drill continues while the shard may still be frozen`() {
        let stopped = status("the main process (process 7) is stopped (state T)")
        let moves = status("")
        #expect(result([(1, moves), (30, moves)])?.passed == nil, "it was not seen yet")
        #expect(result([(5, stopped), (9, moves), (12, stopped), (20, moves)])?.passed == nil)
        let unheard = status("the agent of n2 is out of reach", pid: nil)
        #expect(result([(5, stopped), (9, unheard), (30, unheard)])?.passed == nil)
    }
}
