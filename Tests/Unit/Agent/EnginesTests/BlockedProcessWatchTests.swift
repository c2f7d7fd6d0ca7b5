// Which processes count as stopped or blocked.

import Base
import Testing

@testable import Engines
@testable import Host

@Suite struct BlockedProcessWatchTests {
    private let process = ProcessIdentity(processID: 7, startTicks: 1, boot: "b")
    private let start = Instant.zero + .seconds(100)

    /// The result after several polls, 3 s apart.
    private func told(_ looks: (state: String, ticks: UInt64)...) -> Bool? {
        var blockedWatch = BlockedProcessWatch()
        var now = start
        for look in looks {
            now = now + .seconds(3)
            blockedWatch.saw([process: BlockedProcessWatch.Sample(state: look.state, ticksUsed: look.ticks)], at: now)
        }
        return blockedWatch.isStopped(process, at: now)
    }

    @Test func `a process counts as stopped only after two polls in a row`() {
        #expect(told(("T", 5), ("T", 5)) == true)
        #expect(told(("t", 5), ("t", 5)) == true, "a debugger holds it")
        #expect(told(("T", 5)) == nil)
        #expect(told(("T", 5), ("S", 5), ("T", 5)) == nil, "it went on between")
    }

    @Test func `a process that waits in the kernel is blocked only if it uses no processor time`() {
        #expect(told(("D", 5), ("D", 5)) == false)
        #expect(told(("D", 5), ("D", 6), ("D", 7)) == nil, "it reads its weights")
    }

    @Test func `a process that sleeps or runs is neither stopped nor blocked`() {
        #expect(told(("S", 5), ("S", 5), ("R", 5)) == nil)
        #expect(BlockedProcessWatch().isStopped(process, at: start) == nil)
    }
}
