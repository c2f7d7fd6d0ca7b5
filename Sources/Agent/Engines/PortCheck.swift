// Checks before a launch whether the ports of a shard are free. SGLang waits half a minute for each blocked port, and
// its bootstrap server only logs the failure. The check binds each port for a moment. The tables in /proc then name the
// process that uses a blocked port; another thread reads them.

public import Base
public import EventLoop
import Host

/// A port that cannot be bound.
public struct PortConflict: Hashable, Sendable, CustomStringConvertible {
    public let endpoint: Endpoint
    /// The process that uses the port, or another reason.
    public let reason: String

    /// For example `10.0.0.1:8000 is held by process 4711 (python3 …)`.
    public var description: String { "\(endpoint) \(reason)" }
}

/// Checks ports by binding them or by connecting to them.
public final class PortCheck {
    /// The kernel counts the time without an acknowledgement only from its first retransmission.
    private static let kernelDelay = Duration.seconds(1)

    private let loop: Loop
    private let queue: FileQueue
    private var dials: [Int: (connection: StreamConnection, timer: LoopTimer?)] = [:]
    private var lastDial = 0

    public init(_ loop: Loop) {
        self.loop = loop
        queue = FileQueue(loop)
    }

    /// Binds each endpoint for a moment. The completion gets those that cannot be bound, after this call has returned.
    public func conflicts(_ endpoints: [Endpoint], completion: @escaping ([PortConflict]) -> Void) {
        let refused = endpoints.compactMap { endpoint in
            refusal(endpoint).map { (endpoint: endpoint, error: $0) }
        }
        queue.compute(
            { refused.map { PortConflict(endpoint: $0.endpoint, reason: Self.reason($0)) } }, then: completion)
    }

    /// Connects to a server and closes the connection again. The completion gets the reason of a failure, or nil, after
    /// this call has returned. The kernel of the server must acknowledge `bytes`; the server need not read them.
    public func dial(
        _ endpoint: Endpoint, from address: String? = nil, sending bytes: [UInt8] = [], within limit: Duration,
        completion: @escaping (StreamCloseReason?) -> Void
    ) {
        lastDial += 1
        let number = lastDial
        let finish = { [weak self] (failure: StreamCloseReason?) in
            guard let dial = self?.dials.removeValue(forKey: number) else { return }
            dial.connection.close()
            completion(failure)
        }
        let send = { [weak self, loop] in
            guard !bytes.isEmpty, let connection = self?.dials[number]?.connection else { return finish(nil) }
            connection.limitUnacknowledged(to: limit)
            self?.dials[number]?.timer = loop.after(limit + Self.kernelDelay) { finish(nil) }
            if connection.write(bytes) { connection.finishWriting() }
        }
        do throws(UVError) {
            let connection = try StreamConnection.connect(loop, to: .tcp(endpoint), from: address, within: limit) {
                if case .opened = $0 { send() }
                if case .closed(let reason) = $0 { finish(reason == .endOfStream ? nil : reason) }
            }
            dials[number] = (connection, nil)
        } catch {
            loop.soon { completion(.failed(error)) }
        }
    }

    private func refusal(_ endpoint: Endpoint) -> UVError? {
        do throws(UVError) {
            try StreamListener(loop, on: endpoint) { $0.close() }.close()
            return nil
        } catch {
            return error
        }
    }

    private static func reason(_ refused: (endpoint: Endpoint, error: UVError)) -> String {
        guard refused.error.name == "EADDRINUSE" else {
            return "cannot be bound: \(refused.error.message)"
        }
        return SocketHolder.describe(refused.endpoint).map { "is held by \($0)" } ?? "was in use a moment ago"
    }
}
