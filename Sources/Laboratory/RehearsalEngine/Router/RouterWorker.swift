// One engine in the router's worker list, with its health.

import Base

/// A worker. It gets requests only while it is healthy.
final class RouterWorker {
    let id: String
    let address: WorkerAddress
    private(set) var isHealthy = false
    private(set) var hasBeenHealthy = false
    let addedAt: Instant
    /// The number of its current requests.
    var load = 0
    var isBeingChecked = false
    /// The checks in a row that contradict `isHealthy`.
    private var contradictions = 0

    init(id: String, address: WorkerAddress, addedAt: Instant) {
        self.id = id
        self.address = address
        self.addedAt = addedAt
    }

    /// Records the result of a check. Two in a row change the health. A new worker needs only one.
    /// - Returns: whether its health has changed.
    func checked(_ answered: Bool) -> Bool {
        contradictions = answered == isHealthy ? 0 : contradictions + 1
        guard contradictions >= (hasBeenHealthy ? 2 : 1) else { return false }
        (isHealthy, hasBeenHealthy, contradictions) = (answered, true, 0)
        return true
    }

    var document: JSONValue {
        [
            "id": .string(id), "url": .string(address.url),
            "worker_type": .string(address.kind.rawValue), "is_healthy": .bool(isHealthy),
            "bootstrap_port": JSONValue(address.bootstrapPort.map { Int($0) }),
            "load": JSONValue(load),
        ]
    }
}

/// The workers in the order in which they were added.
final class RouterWorkers {
    private(set) var all: [RouterWorker] = []
    private var turns: [WorkerKind: Int] = [:]
    private var lastNumber = 0

    /// - Returns: the worker, or nil if its URL is already in the list.
    func add(_ address: WorkerAddress, at now: Instant) -> RouterWorker? {
        guard !all.contains(where: { $0.address.url == address.url }) else { return nil }
        lastNumber += 1
        let id = "00000000-0000-4000-8000-\(String(1_000_000_000_000 + lastNumber).dropFirst())"
        let worker = RouterWorker(id: id, address: address, addedAt: now)
        all.append(worker)
        return worker
    }

    func remove(_ worker: RouterWorker) {
        all.removeAll { $0 === worker }
    }

    func count(_ kind: WorkerKind, healthyOnly: Bool = false) -> Int {
        all.count { $0.address.kind == kind && ($0.isHealthy || !healthyOnly) }
    }

    /// The next healthy worker of a kind, in round robin.
    func next(_ kind: WorkerKind, avoiding tried: Set<String> = []) -> RouterWorker? {
        let healthy = all.filter {
            $0.address.kind == kind && $0.isHealthy && !tried.contains($0.id)
        }
        guard !healthy.isEmpty else { return nil }
        let turn = turns[kind, default: 0]
        turns[kind] = turn + 1
        return healthy[turn % healthy.count]
    }
}
