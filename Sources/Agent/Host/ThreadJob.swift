// Work on a thread of its own, for calls that may never return or that run beside others for minutes.

public import EventLoop
import Glibc
import Synchronization

/// Nobody waits for the thread, not even the end of the program.
public final class ThreadJob: Sendable {
    private let work: @Sendable () -> any Sendable
    private let value: Mutex<(any Sendable)?> = Mutex(nil)

    public init(_ work: @escaping @Sendable () -> any Sendable) { self.work = work }

    public var result: (any Sendable)? { value.withLock { $0 } }

    public func start() throws(UVError) {
        let retained: Unmanaged<ThreadJob> = Unmanaged.passRetained(self)
        var thread: pthread_t = pthread_t()
        let code: Int32 = pthread_create(
            &thread, nil,
            { pointer in
                guard let pointer else { return nil }
                let job: ThreadJob = Unmanaged<ThreadJob>.fromOpaque(pointer).takeRetainedValue()
                let result: any Sendable = job.work()
                job.value.withLock { $0 = result }
                return nil
            }, retained.toOpaque())
        guard code == 0 else {
            retained.release()
            throw UVError(errno: code, operation: "start a thread")
        }
        pthread_detach(thread)
    }
}
