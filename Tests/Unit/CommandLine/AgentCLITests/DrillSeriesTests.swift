// Tests which drills `drill all` chooses, and their order.

import Node
import Testing

@testable import AgentCLI
@testable import CommandSupport

@Suite struct DrillSeriesTests {
    private func titles(_ status: ClusterStatus, interrupting: Set<String>) -> [String] {
        DrillSeries(
            for: status, order: { DrillOrder(what: $0, target: $1, seconds: 1, limit: .zero) },
            interrupts: interrupting.contains
        ).drills.map(\.order.title)
    }

    @Test
    func `the drills that interrupt the service come last, and spare the first prefill group`() {
        var status = StatusSamples.ready
        status.groups.insert(status.groups[0], at: 1)
        status.groups[1].name = "prefill-1"
        #expect(
            titles(status, interrupting: ["decode-0"]) == [
                "freeze-agent node-4", "kill-agent node-4", "kill-agent node-1",
                "kill-shard router/0", "kill-shard prefill-1/0", "freeze-shard prefill-1/1",
                "kill-shard decode-0/0",
            ])
    }

    @Test func `a single node without a router has three drills`() {
        var status = StatusSamples.ready
        status.members.removeLast(3)
        status.groups.removeLast()
        status.routers = []
        #expect(
            titles(status, interrupting: ["prefill-0"]) == [
                "kill-agent node-1", "kill-shard prefill-0/0", "freeze-shard prefill-0/1",
            ])
    }
}
