// Listens on the planned ports of a node during an examination, so that the other nodes can connect to them. This
// includes the fixed ports, and one free port of each range in which an engine searches. A packet filter that opens
// only the fixed ports would let ranks connect but block their data. All ports are closed in time.

import Ascend
import Base
import Doctor
import EventLoop

/// Accepts connections and closes them at once.
final class PlannedListeners {
    private let loop: Loop
    private let limit: Duration
    private var fixed: [Endpoint: StreamListener] = [:]
    private var searched: [SearchedPorts: StreamListener] = [:]
    private var timer: LoopTimer?

    /// The number of ports that are tried per range.
    private static let triesLimit = 64

    /// `limit` is how long the ports stay open.
    init(_ loop: Loop, limit: Duration) {
        self.loop = loop
        self.limit = limit
    }

    func isOpen(_ endpoint: Endpoint) -> Bool { fixed[endpoint] != nil }

    /// Listens on a planned port.
    func listen(on endpoint: Endpoint) -> PlannedPort {
        do throws(UVError) {
            if fixed[endpoint] == nil {
                fixed[endpoint] = try StreamListener(loop, on: endpoint) { $0.close() }
            }
            keep()
            return PlannedPort(endpoint, .free)
        } catch {
            return PlannedPort(endpoint, .taken, reason: "cannot be bound: \(error.message)")
        }
    }

    /// Listens on one free port of a range. If `isEphemeral`, the system chooses the port, as it does for the engine.
    /// The range counts as taken only if all its ports were tried. The result is nil if it is unknown.
    func listen(within ports: SearchedPorts, at address: String, isEphemeral: Bool = false) -> PlannedPort? {
        if let known = searched[ports], case .tcp(let endpoint) = known.address {
            keep()
            return PlannedPort(endpoint, .free, of: ports)
        }
        // Start at the end of the range. A packet filter that opens too few ports would still let the first ones pass.
        let range = Array(ports.range.first...ports.range.last)
        let candidates = isEphemeral ? [0] : Array(range.reversed().prefix(Self.triesLimit))
        for port in candidates {
            let endpoint = Endpoint(host: address, port: port)
            do throws(UVError) {
                let listener = try StreamListener(loop, on: endpoint) { $0.close() }
                guard case .tcp(let bound) = listener.address else { return nil }
                searched[ports] = listener
                keep()
                return PlannedPort(bound, .free, of: ports)
            } catch {
                // If the address does not exist, the check of the fixed ports reports it.
                guard error.name == "EADDRINUSE" else { return nil }
            }
        }
        guard candidates.count == range.count else { return nil }
        let first = Endpoint(host: address, port: ports.range.first)
        return PlannedPort(first, .taken, reason: "and all other ports are taken too (\(ports))", of: ports)
    }

    private func keep() {
        timer = loop.after(limit) { [weak self] in self?.release() }
    }

    /// Closes these ports at once.
    func release(_ endpoints: [Endpoint]) {
        for endpoint in endpoints { fixed.removeValue(forKey: endpoint)?.close() }
    }

    /// Closes the fixed ports at once.
    func releasePlanned() { release(Array(fixed.keys)) }

    /// Closes all ports at once.
    func release() {
        for listener in Array(fixed.values) + Array(searched.values) { listener.close() }
        fixed = [:]
        searched = [:]
        timer = nil
    }
}
