// A short benchmark of the processor and the memory with one thread. The best of several rounds counts, as an
// interrupted round says nothing about the machine.

public import Ascend
import Base
import EventLoop
import Glibc

/// Measures the speed of this host. Run it only on request, as it slows down serving engines.
public enum SpeedTest {
    private static let rounds = 4
    private static let roundTime = Duration.milliseconds(100)
    private static let bufferBytes = 64 << 20

    /// Blocks the thread for about a second.
    public static func measure() -> Fact<SpeedMeasure> {
        do {
            return .known(
                SpeedMeasure(
                    millionStepsPerSecond: steps() / 1_000_000,
                    memoryMegabytesPerSecond: try copiedBytes() >> 20))
        } catch {
            return .unknown(Gap(.refused, "speed", error.description))
        }
    }

    /// The best result of all rounds, per second.
    private static func best(_ round: () -> Int) -> Int {
        (0..<rounds).map { _ in
            let start = ContinuousClock.now
            var done = 0
            repeat { done += round() } while .now - start < roundTime
            return Int(Double(done) / (ContinuousClock.now - start).inSeconds)
        }.max() ?? 0
    }

    /// Each step depends on the previous one, so the processor cannot run them in parallel.
    private static func steps() -> Int {
        let count = 1_000_000
        var state: UInt64 = 1
        return best {
            for _ in 0..<count {
                state ^= state << 13
                state ^= state >> 7
                state ^= state << 17
            }
            // `state` is never 0. The comparison keeps the compiler from removing the loop.
            return state == 0 ? 0 : count
        }
    }

    private static func copiedBytes() throws(UVError) -> Int {
        let size = bufferBytes
        let protection = PROT_READ | PROT_WRITE
        let buffer = mmap(nil, 2 * size, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let buffer, buffer != MAP_FAILED else {
            throw UVError(errno: errno, operation: "take memory")
        }
        defer { munmap(buffer, 2 * size) }
        memset(buffer, 1, 2 * size)
        return best {
            memcpy(buffer + size, buffer, size)
            return size
        }
    }
}
