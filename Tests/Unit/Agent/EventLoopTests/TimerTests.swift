import Base
import EventLoop
import Glibc
import Testing

extension EventLoopTests {
    @Suite struct Timers {
        @Test func `a thousand timers fire in the order of their deadlines`() throws {
            let loop = try Loop()
            let fired = Recorder<Int>()
            var generator = SeededGenerator(seed: 7)
            var timers: [LoopTimer] = []
            var deadlines: [Int] = []
            for index in 0..<1000 {
                let milliseconds = Int.random(in: 0..<50, using: &generator)
                deadlines.append(milliseconds)
                let timer = LoopTimer(loop) { fired.record(index) }
                timers.append(timer)
            }
            // A timer that a slow machine arms after the first deadline has no defined place.
            let start = loop.now + .milliseconds(200)
            var timely = 0
            for (timer, milliseconds) in zip(timers, deadlines) {
                timer.arm(at: start + .milliseconds(milliseconds))
                if loop.now < start { timely += 1 }
            }
            loop.run()
            let expected = deadlines.indices.sorted {
                (deadlines[$0], $0) < (deadlines[$1], $1)
            }
            #expect(fired.values.count == expected.count)
            #expect(fired.values.filter { $0 < timely } == expected.filter { $0 < timely })
        }

        @Test func `a timer never fires early`() throws {
            let loop = try Loop()
            for microseconds in [0, 300, 1000, 2500, 7100] {
                let deadline = loop.now + .microseconds(microseconds)
                let firedAt = Recorder<Instant>()
                let timer = LoopTimer(loop) { firedAt.record(loop.now) }
                timer.arm(at: deadline)
                loop.run()
                #expect(firedAt.values.count == 1)
                for instant in firedAt.values { #expect(instant >= deadline) }
            }
        }

        @Test func `a timer that always fires again at once does not block sockets`() throws {
            let loop = try Loop()
            var descriptors: [Int32] = [0, 0]
            try #require(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &descriptors) == 0)
            defer { for descriptor in descriptors { close(descriptor) } }
            let heard = Recorder<Bool>()
            let watcher = try PollWatcher(loop, descriptor: descriptors[0])
            try watcher.start(.readable) { _ in heard.record(true) }
            let impatient = Impatient(loop)
            impatient.timer?.arm(at: .zero)
            try #require(write(descriptors[1], "x", 1) == 1)
            #expect(loop.run(within: timeout) { impatient.turns > 3 && !heard.values.isEmpty })
            watcher.stop()
            impatient.timer = nil
        }

        /// Arms its timer again from the timer's own callback.
        private final class Impatient {
            var timer: LoopTimer?
            var turns = 0

            init(_ loop: Loop) {
                timer = LoopTimer(loop) { [unowned self] in
                    turns += 1
                    timer?.arm(at: .zero)
                }
            }
        }

        @Test func `a timer can be armed again, cancelled and released`() throws {
            let loop = try Loop()
            let fired = Recorder<String>()
            let again = LoopTimer(loop) { fired.record("again") }
            again.arm(after: .seconds(60))
            again.arm(after: .milliseconds(1))
            let cancelled = loop.after(.zero) { fired.record("cancelled") }
            cancelled.cancel()
            do { _ = loop.after(.zero) { fired.record("dropped") } }
            loop.run()
            again.arm(after: .milliseconds(1))
            loop.run()
            #expect(fired.values == ["again", "again"])
        }

        @Test func `a repeating timer runs until its own callback cancels it`() throws {
            let loop = try Loop()
            var count = 0
            var timer: LoopTimer?
            timer = loop.every(.milliseconds(1)) {
                count += 1
                if count == 5 { timer?.cancel() }
            }
            loop.run()
            #expect(count == 5)
            timer = nil
        }

        @Test func `a callback scheduled with soon runs after the current one, in order`() throws {
            let loop = try Loop()
            let order = Recorder<Int>()
            loop.soon {
                loop.soon { order.record(3) }
                order.record(1)
            }
            loop.soon { order.record(2) }
            order.record(0)
            loop.run()
            #expect(order.values == [0, 1, 2, 3])
        }

        @Test func `timers and listeners of a closed loop do nothing`() throws {
            let loop = try Loop()
            let timer = loop.after(.zero) { Issue.record("a timer of a closed loop fired") }
            let listener = try StreamListener(loop, on: loopback) { _ in }
            loop.close()
            loop.close()
            timer.arm(after: .zero)
            timer.cancel()
            listener.close()
            loop.run()
            let born = loop.after(.zero) { Issue.record("a timer born closed fired") }
            #expect(!born.isArmed)
            #expect(throws: UVError.self) {
                try StreamListener(loop, on: loopback) { _ in }
            }
        }

        @Test func `a signal watcher receives its signal`() throws {
            let loop = try Loop()
            var count = 0
            let watcher = try SignalWatcher(loop, signal: SIGUSR2) { count += 1 }
            // With raise() the signal would go to the test's thread, which may have it blocked.
            kill(getpid(), SIGUSR2)
            #expect(loop.run(within: timeout) { count == 1 })
            withExtendedLifetime(watcher) {}
        }

        @Test func `any file descriptor can be watched until the watch is stopped`() throws {
            let loop = try Loop()
            var ends: [Int32] = [0, 0]
            try #require(pipe(&ends) == 0)
            defer { for end in ends { close(end) } }
            let watcher = try PollWatcher(loop, descriptor: ends[0])
            var count = 0
            try watcher.start(.readable) { events in
                #expect(events == .readable)
                count += 1
                var byte: UInt8 = 0
                read(ends[0], &byte, 1)
                if count == 2 { watcher.stop() }
            }
            write(ends[1], "abc", 3)
            #expect(loop.run(within: timeout) { count == 2 })
            loop.run()
            #expect(count == 2)
        }
    }
}
