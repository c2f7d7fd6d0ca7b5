// When the watch over the schedulers polls again.

import Base
import Testing

@testable import Engines

@Suite struct PollScheduleTests {
    private let start = Instant.zero + .seconds(10)

    /// A schedule whose last poll was long ago and found all schedulers.
    private func steady() -> PollSchedule {
        var schedule = PollSchedule()
        _ = schedule.begins(at: .zero)
        _ = schedule.polled(isSteady: true, at: .zero)
        return schedule
    }

    @Test func `after a process ends, the next poll waits until the other processes have settled`() {
        var schedule = steady()
        #expect(schedule.ended(at: start) == start + PollSchedule.settleTime)
    }

    /// The current poll may have counted the process before it ended. The next regular poll would be 5 s later.
    @Test func `a process that ends during a poll causes another poll soon after it`() {
        var schedule = steady()
        _ = schedule.begins(at: start)
        let due = schedule.ended(at: start + .milliseconds(1))
        #expect(schedule.polled(isSteady: true, at: start + .milliseconds(5)) == due)
    }

    @Test func `a long poll is followed by another one for the processes that ended during it`() {
        var schedule = steady()
        _ = schedule.begins(at: start)
        let due = schedule.ended(at: start)
        let begins = schedule.begins(at: due)
        #expect(!begins, "one look at a time")
        #expect(schedule.polled(isSteady: true, at: due + .seconds(1)) <= due + .seconds(1))
        let beginsAgain = schedule.begins(at: due + .seconds(1))
        #expect(beginsAgain)
        let next = schedule.polled(isSteady: true, at: due + .seconds(1))
        #expect(next == due + .seconds(1) + PollSchedule.checkInterval, "it has been seen")
    }

    @Test func `further ends do not postpone the next poll`() {
        var schedule = steady()
        let due = schedule.ended(at: start)
        #expect(schedule.ended(at: start + .milliseconds(90)) == due)
    }

    @Test func `the time between polls grows, and is longest once all schedulers are known`() {
        var schedule = PollSchedule()
        var waits: [Duration] = []
        for _ in 0..<6 {
            _ = schedule.begins(at: start)
            waits.append(schedule.polled(isSteady: false, at: start) - start)
        }
        #expect(waits == [250, 500, 1000, 2000, 3000, 3000].map { .milliseconds($0) })
        _ = schedule.begins(at: start)
        #expect(schedule.polled(isSteady: true, at: start) - start == PollSchedule.checkInterval)
    }
}
