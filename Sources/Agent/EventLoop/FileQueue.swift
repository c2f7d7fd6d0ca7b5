// Runs blocking work in order on other threads. An fsync that takes two seconds must not delay a heartbeat, so the work
// runs in libuv's thread pool. Two appends to one file must not overtake each other, so each queue runs one job at a
// time.

import Base
import CLibuv

/// A queue of blocking work. Use one for each file or directory whose order matters. Queued work is completed even if
/// the queue is dropped. When the loop closes, the running job finishes and the others do not start.
public final class FileQueue {
    private typealias Job = (work: () -> Void, completion: () -> Void)

    private weak var loop: Loop?
    private var waiting: [Job] = []
    /// A pool thread reads this. It changes only before and after the work, and libuv's queue orders the accesses.
    private var running: Job?

    public init(_ loop: Loop) {
        self.loop = loop
    }

    /// Runs the work on another thread after all earlier work, then the completion on the loop. The completion is
    /// dropped if the loop closes first.
    public func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, then completion: @escaping (Value) -> Void
    ) {
        var value: Value?
        waiting.append((work: { value = work() }, completion: { value.map(completion) }))
        startNext()
    }

    /// Runs work that can fail, like ``compute(_:then:)``.
    public func run<Value: Sendable>(
        _ work: @escaping @Sendable () throws(UVError) -> Value, completion: @escaping (Result<Value, UVError>) -> Void
    ) {
        compute({ Result(catching: work) }, then: completion)
    }

    private func startNext() {
        guard running == nil, !waiting.isEmpty, let rawLoop = loop?.raw else { return }
        running = waiting.removeFirst()
        let request = UnsafeMutablePointer<uv_work_t>.allocate(capacity: 1)
        // The request keeps the queue alive while the work runs.
        request.pointee.data = Unmanaged.passRetained(self).toOpaque()
        let result = uv_queue_work(
            rawLoop, request, { FileQueue.of($0)?.takeUnretainedValue().running?.work() }
        ) { request, _ in
            FileQueue.of(request)?.takeRetainedValue().finished()
            request?.deallocate()
        }
        invariant(result == 0, "uv_queue_work refused a valid request: \(result)")
    }

    private func finished() {
        guard let job = running.take(), loop?.isClosed == false else { return }
        startNext()
        job.completion()
    }

    private static func of(_ request: UnsafeMutablePointer<uv_work_t>?) -> Unmanaged<FileQueue>? {
        request?.pointee.data.map { Unmanaged.fromOpaque($0) }
    }
}
