// The event loop of an agent. All its callbacks run one after the other on one thread, so no locks are needed. Other
// threads only run the work of a FileQueue.

public import Base
import CLibuv
import Glibc

/// An event loop. Create, run and drop it on one thread, together with every object that is created from it.
///
/// A timer, connection or listener lives as long as somebody holds it. Dropping it closes it. Dropping the loop closes
/// all of them, and they do nothing from then on.
public final class Loop {
    /// nil once closed.
    private(set) var raw: UnsafeMutablePointer<uv_loop_t>?
    /// The buffer for all reads. Each read is copied before the next.
    let readBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 * 1024, alignment: 16)
    private var soonQueue: [() -> Void] = []
    private var soonTimer: Handle?
    /// Objects that must stay alive without another owner: children until they are reaped, and connections until they
    /// have written their last byte.
    private var kept: [ObjectIdentifier: AnyObject] = [:]
    private var isRunning = false

    /// - Throws: an error if the system has no descriptors left.
    public init() throws(UVError) {
        // A write to a closed socket must be an error of that write and not end the process. libuv restores the default
        // for child processes.
        signal(SIGPIPE, SIG_IGN)
        let raw = UnsafeMutablePointer<uv_loop_t>.allocate(capacity: 1)
        let result = uv_loop_init(raw)
        guard result >= 0 else {
            raw.deallocate()
            throw UVError(code: result, operation: "create an event loop")
        }
        self.raw = raw
        soonTimer = try Handle(uv_timer_t.self, loop: self, "create a timer") {
            uv_timer_init($0, $1)
        }
        soonTimer?.owner = self
    }

    deinit {
        close()
        readBuffer.deallocate()
    }

    /// Runs until ``stop()`` is called or no callback can come any more.
    public func run() {
        turn(UV_RUN_DEFAULT)
    }

    /// Runs until the condition holds. The condition is checked at the start and after every iteration of the loop.
    /// - Parameters:
    ///   - limit: the longest time to wait.
    ///   - condition: the condition to wait for.
    /// - Returns: whether the condition holds.
    public func run(within limit: Duration, until condition: () -> Bool) -> Bool {
        let deadline = now + limit
        // The timer ends iterations in which nothing else happens.
        let timer = every(.milliseconds(10)) {}
        defer { timer.cancel() }
        while !condition() {
            guard now < deadline, raw != nil else { return false }
            turn(UV_RUN_ONCE)
        }
        return true
    }

    /// Ends ``run()`` after the current callback.
    public func stop() {
        if let raw { uv_stop(raw) }
    }

    /// The current time of the monotonic clock.
    public var now: Instant { Self.now }

    public static var now: Instant { Instant(nanoseconds: Int64(uv_hrtime())) }

    /// The wall clock. Use it only in output for people and in records.
    public var wallTime: WallTime { Self.wallTime }

    public static var wallTime: WallTime {
        var time = uv_timeval64_t()
        uv_gettimeofday(&time)
        return WallTime(millisecondsSinceEpoch: time.tv_sec * 1000 + Int64(time.tv_usec) / 1000)
    }

    /// How far local time is ahead of UTC. Engines write their logs in the time zone of their agent.
    public static var zoneSeconds: Int {
        var (seconds, local) = (time(nil), tm())
        localtime_r(&seconds, &local)
        return local.tm_gmtoff
    }

    /// Runs the work after the current callback, in the order of the calls. Use this to report an immediate result
    /// without calling back into the caller.
    public func soon(_ work: @escaping () -> Void) {
        guard raw != nil else { return }
        if soonQueue.isEmpty { armSoonTimer() }
        soonQueue.append(work)
    }

    /// Closes every handle and waits until libuv has released them. Objects of this loop stay valid but do nothing any
    /// more. Pending callbacks are dropped. Further calls have no effect.
    public func close() {
        guard let raw else { return }
        invariant(!isRunning, "a loop was closed from within one of its own callbacks")
        self.raw = nil
        soonQueue = []
        kept = [:]
        repeat {
            uv_walk(raw, { handle, _ in Handle.of(handle)?.close() }, nil)
        } while uv_run(raw, UV_RUN_DEFAULT) != 0
        let result = uv_loop_close(raw)
        invariant(result == 0, "a handle outlived its loop: uv_loop_close gave \(result)")
        raw.deallocate()
    }

    /// Whether ``close()`` was called.
    public var isClosed: Bool { raw == nil }

    // MARK: - For the objects of this module

    /// Keeps an object alive until ``release(_:)`` or until the loop closes.
    func keep(_ object: AnyObject) {
        kept[ObjectIdentifier(object)] = object
    }

    func release(_ object: AnyObject) {
        kept[ObjectIdentifier(object)] = nil
    }

    private func turn(_ mode: uv_run_mode) {
        guard let raw else { return }
        invariant(!isRunning, "a loop was run from within one of its own callbacks")
        isRunning = true
        uv_run(raw, mode)
        isRunning = false
    }

    private func armSoonTimer() {
        guard let timer = soonTimer?.raw(as: uv_timer_t.self) else { return }
        uv_timer_start(timer, { Handle.owner(of: $0, as: Loop.self)?.runSoonQueue() }, 0, 0)
    }

    private func runSoonQueue() {
        let queue = soonQueue
        soonQueue = []
        for work in queue where raw != nil { work() }
    }
}
