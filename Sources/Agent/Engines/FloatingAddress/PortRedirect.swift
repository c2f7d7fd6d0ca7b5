// Sends the new connections for the floating address to another port of this host, with a table of nftables. The kernel
// translates only the first packet of a connection by the rules, so open connections keep their router. The firewall of
// the host sees only the port that the client has used. The shim may run in an image without `nft`, so it writes the
// netlink messages itself. The numbers are those of nf_tables.h.

import Base
import EventLoop
import Glibc

/// The table of one floating address.
struct PortRedirect: NftablesMessages {
    private enum Operation: UInt16 {
        case newTable = 0, deleteTable = 2, newChain = 3, newRule = 6, deleteRules = 8
    }

    private let endpoint: Endpoint
    /// The last redirect, and the rules that the kernel showed after it.
    private var wanted: (port: UInt16?, rules: [Bytes])?

    init(endpoint: Endpoint) { self.endpoint = endpoint }

    var subject: String { endpoint.description }

    /// Tries a redirect without a change.
    func check() throws(UVError) { try send(rules(to: endpoint.port), commits: false) }

    /// New connections go to this port from now on. Nil ends the translation, also for the open connections. So a
    /// successor names its port even if that is the port of the address.
    mutating func point(to port: UInt16?) throws(UVError) {
        try send(message(.deleteRules, table) + (port.map(rules) ?? []))
        wanted = (port, (try? listRules()) ?? [])
    }

    /// Writes the rules again if they have changed. A reload of a firewall removes them, or restores old ones.
    mutating func renew() throws(UVError) {
        // Rules that cannot be listed now may still work. The next call looks again.
        guard let wanted, let rules = try? listRules() else { return }
        let isMissing = wanted.port != nil && wanted.rules.isEmpty
        if rules != wanted.rules || isMissing { try point(to: wanted.port) }
    }

    func remove() throws(UVError) { try send(message(.deleteTable, table)) }

    // MARK: - Rules

    private var name: String { "glm-agent-\(endpoint.host)" }
    private var table: Bytes { text(1, name) }

    private enum Hook: Int32 { case prerouting = 0, input, output = 3, postrouting }
    private enum Direction: UInt8 { case original, reply }

    /// The kernel translates a request before the filters run, and its answer after them. So each packet gets the port
    /// of the endpoint for the way through the filters, and then the port of its router again.
    private func rules(to port: UInt16) -> Bytes {
        let (destinationNAT, sourceNAT, last): (Int32, Int32, Int32) = (-100, 100, .max - 1)
        let (shown, real) = (constant(endpoint.port), trackedPort(source: true, of: .reply))
        return [
            chain("prerouting", "nat", .prerouting, destinationNAT, translation(to: port)),
            chain("output", "nat", .output, destinationNAT, translation(to: port)),
            chain("request-shown", "filter", .prerouting, destinationNAT + 1, rewrite(.original, to: shown)),
            chain("request-real", "filter", .input, last, rewrite(.original, to: real)),
            chain("answer-shown", "filter", .output, destinationNAT + 1, rewrite(.reply, to: shown)),
            chain("answer-real", "filter", .postrouting, sourceNAT - 1, rewrite(.reply, to: real)),
        ].flatMap { $0 }
    }

    private func chain(_ name: String, _ type: String, _ hook: Hook, _ priority: Int32, _ rule: [Bytes]) -> Bytes {
        let place = nested(4, [number(1, hook.rawValue), number(2, priority)])
        return message(.newChain, table + text(3, name) + place + text(7, type))
            + message(.newRule, table + text(2, name) + nested(4, rule))
    }

    /// `ip daddr ADDRESS tcp dport PORT tcp flags syn / syn,ack dnat to :port`. Without the flags, the rule would also
    /// take a connection that began before the kernel tracked connections.
    private func translation(to port: UInt16) -> [Bytes] {
        matchAddress(.original) + [
            load(Self.tcp, 2, 2), equals(bytes(endpoint.port.bigEndian)),
            load(Self.tcp, 13, 1),
            expression("bitwise", number(1, 1), number(2, 1), number(3, 1), data(4, [0x12]), data(5, [0])),
            equals([0x02]),
            constant(port), expression("nat", number(1, 1), number(2, AF_INET), number(5, 1)),
        ]
    }

    /// `ip daddr ADDRESS ct direction original ct original proto-dst PORT tcp dport set port`, or the same for the
    /// source of a reply.
    private func rewrite(_ direction: Direction, to port: Bytes) -> [Bytes] {
        let field = [number(2, Self.tcp), number(3, direction == .original ? 2 : 0), number(4, 2)].flatMap { $0 }
        let checksum = number(6, 1) + number(7, 16)
        return matchAddress(direction) + [
            expression("ct", number(1, 1), number(2, 1)), equals([direction.rawValue]),
            trackedPort(source: false, of: .original), equals(bytes(endpoint.port.bigEndian)),
            port, expression("payload", number(5, 1), field, checksum),
        ]
    }

    // MARK: - Expressions, which all use register 1

    private static let (ip, tcp): (Int32, Int32) = (1, 2)

    /// TCP to the floating address, or from it.
    private func matchAddress(_ direction: Direction) -> [Bytes] {
        [
            load(Self.ip, direction == .original ? 16 : 12, 4),
            equals(endpoint.host.split(separator: ".").compactMap { UInt8($0) }),
            load(Self.ip, 9, 1), equals([6]),
        ]
    }

    private func trackedPort(source: Bool, of direction: Direction) -> Bytes {
        expression("ct", number(1, 1), number(2, source ? 11 : 12), attribute(3, [direction.rawValue]))
    }

    private func constant(_ port: UInt16) -> Bytes {
        expression("immediate", number(1, 1), data(2, bytes(port.bigEndian)))
    }

    private func load(_ header: Int32, _ offset: Int32, _ size: Int32) -> Bytes {
        expression("payload", number(1, 1), number(2, header), number(3, offset), number(4, size))
    }

    private func equals(_ value: Bytes) -> Bytes { expression("cmp", number(1, 1), number(2, 0), data(3, value)) }

    private func expression(_ name: String, _ fields: Bytes...) -> Bytes {
        nested(1, [text(1, name), nested(2, fields)])
    }

    private func data(_ type: UInt16, _ value: Bytes) -> Bytes { nested(type, [attribute(1, value)]) }

    // MARK: - Netlink

    /// One transaction, which first makes the table. The kernel has handled it when `send` returns, and answers only
    /// errors.
    private func send(_ messages: Bytes, commits: Bool = true) throws(UVError) {
        let nftables: Bytes = [0, 0, 0, 10]
        let (begin, end) = (frame(16, nftables), commits ? frame(17, nftables) : [])
        _ = try exchange([begin, message(.newTable, table), messages, end].flatMap { $0 })
    }

    private func listRules() throws(UVError) -> [Bytes] { try NftablesTable(name, .ip).rules() }

    private func message(_ operation: Operation, _ attributes: Bytes) -> Bytes {
        let create: UInt16 = [.newTable, .newChain, .newRule].contains(operation) ? 0x400 : 0
        return frame(10 << 8 | operation.rawValue, [2, 0, 0, 0] + attributes, flags: create)
    }
}
