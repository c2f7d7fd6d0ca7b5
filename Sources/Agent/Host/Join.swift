// Helpers for work that ends later, with a callback on the loop.

/// Waits for several callbacks.
public final class Join {
    private var count = 0
    private var onEnd: (() -> Void)?

    public init() {}

    /// Wraps a callback that must be called once. The callback may add further ones.
    public func awaiting<Value>(_ body: @escaping (Value) -> Void) -> (Value) -> Void {
        count += 1
        return { [self] in
            body($0)
            count -= 1
            // The closure is released, because it may refer to this object.
            if count == 0 { onEnd.take()?() }
        }
    }

    /// Calls `onEnd` after the last callback, or at once if none is outstanding.
    public func then(_ onEnd: @escaping () -> Void) {
        if count == 0 { onEnd() } else { self.onEnd = onEnd }
    }
}

extension Collection {
    /// Starts a task for all elements at once. The results have the order of the elements.
    public func gather<Value>(
        _ task: (Element, @escaping (Value) -> Void) -> Void, then completion: @escaping ([Value]) -> Void
    ) {
        var results = [Value?](repeating: nil, count: count)
        let join = Join()
        for (index, element) in enumerated() {
            task(element, join.awaiting { (value: Value) in results[index] = value })
        }
        join.then { completion(results.compactMap { $0 }) }
    }

    /// Starts the task for each element after the task for the previous element has ended.
    public func gatherInTurn<Value>(
        _ task: @escaping (Element, @escaping (Value) -> Void) -> Void, then completion: @escaping ([Value]) -> Void
    ) {
        guard let first else { return completion([]) }
        task(first) { value in dropFirst().gatherInTurn(task) { completion([value] + $0) } }
    }
}
