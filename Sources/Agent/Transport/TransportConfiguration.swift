// Validation of the transport's configuration, and what all streams of a transport share.

import Base
import ClusterState
import EventLoop

extension TransportConfiguration {
    /// - Throws: an error if a name does not fit into a certificate.
    func validate() throws {
        for (what, name) in [("node", node.name), ("cluster", cluster)] {
            guard !name.isEmpty, name.utf8.count <= 64 else {
                throw PlainError("a \(what) name has 1 to 64 bytes, not \(name.utf8.count)")
            }
        }
    }

    /// The peers with their addresses in the system's standard form.
    /// - Throws: an error if an address is invalid or the node is its own peer.
    func canonical(_ peers: [NodeID: Endpoint]) throws -> [NodeID: Endpoint] {
        guard peers[node] == nil else {
            throw PlainError("node \(node) is listed among its own peers")
        }
        var result: [NodeID: Endpoint] = [:]
        for (node, endpoint) in peers.sorted(by: { $0.key < $1.key }) {
            do throws(UVError) {
                result[node] = try endpoint.canonical()
            } catch {
                throw PlainError("node \(node): \(endpoint.host) is no IPv4 or IPv6 address")
            }
        }
        return result
    }

    /// The local address for dialling; nil for any. Peers identify an agent by its listed host, so it must dial from
    /// there.
    var sourceHost: String? {
        ["0.0.0.0", "::"].contains(listen.host) ? nil : listen.host
    }
}

/// This agent's end of all its streams.
final class LocalEnd {
    let loop: Loop
    let configuration: TransportConfiguration
    let tls: TLSContext
    var credentials: [NodeID: Credential]
    /// The number of streams that were dropped because both agents had dialled.
    var supersededStreams = 0
    var hasOwnAddress = true
    private let instance = UInt64.random(in: 1 ... .max)

    init(_ loop: Loop, _ configuration: TransportConfiguration) throws {
        try configuration.validate()
        self.loop = loop
        self.configuration = configuration
        tls = try TLSContext(configuration)
        credentials = configuration.credentials
    }

    func hello(to node: NodeID, stream: UInt64, ended: UInt64, refusal: Hello.Refusal?) -> Hello {
        Hello(
            cluster: configuration.cluster, node: configuration.node, target: node,
            instance: instance, stream: stream, endedStream: ended, machine: configuration.machine,
            startedAt: configuration.startedAt, refusal: refusal)
    }
}

/// Limits the number of log lines about similar events.
struct LogLimiter {
    private static let interval = Duration.seconds(30)
    private static let subjectLimit = 256
    private var subjects: [String: (last: Instant, suppressed: Int)] = [:]

    /// - Returns: nil if the line must not be logged; otherwise a text to append to it.
    mutating func admit(_ subject: String, at now: Instant) -> String? {
        if let known = subjects[subject], now - known.last < Self.interval {
            subjects[subject]?.suppressed += 1
            return nil
        }
        let suppressed = subjects[subject]?.suppressed ?? 0
        if subjects.count >= Self.subjectLimit {
            subjects = subjects.filter { now - $0.value.last < Self.interval }
        }
        guard subjects.count < Self.subjectLimit else { return nil }
        subjects[subject] = (now, 0)
        return suppressed == 0 ? "" : " (and \(suppressed) more like it)"
    }
}
