// Simulated time: a heap of events, the earliest first. Events for the same moment are processed in the order in which
// they were scheduled, so a seed always gives the same run.

import Base

/// Future events, sorted by time.
struct EventQueue {
    typealias Event = (inout ClusterSimulation) -> Void

    private var heap: [(due: Int64, order: Int, event: Event)] = []
    private var scheduled = 0

    mutating func schedule(at due: Instant, _ event: @escaping Event) {
        var child = heap.count
        heap.append((due.nanoseconds, scheduled, event))
        scheduled += 1
        while child > 0, case let parent = (child - 1) / 2, isEarlier(child, than: parent) {
            heap.swapAt(child, parent)
            child = parent
        }
    }

    /// Removes the earliest event. Returns nil if no event is due until `end`.
    mutating func next(until end: Instant) -> (due: Instant, event: Event)? {
        guard !heap.isEmpty, heap[0].due <= end.nanoseconds else { return nil }
        heap.swapAt(0, heap.count - 1)
        let first = heap.removeLast()
        var parent = 0
        while case var child = 2 * parent + 1, child < heap.count {
            if child + 1 < heap.count, isEarlier(child + 1, than: child) { child += 1 }
            guard isEarlier(child, than: parent) else { break }
            heap.swapAt(child, parent)
            parent = child
        }
        return (Instant(nanoseconds: first.due), first.event)
    }

    private func isEarlier(_ one: Int, than other: Int) -> Bool {
        (heap[one].due, heap[one].order) < (heap[other].due, heap[other].order)
    }
}
