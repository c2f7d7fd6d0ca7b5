// Sends the new connections for the floating address to another port of this host, with a table of nftables. The kernel
// translates only the first packet of a connection by the rules, so open connections keep their router. The shim may
// run in an image without `nft`, so it writes the netlink messages itself. The numbers are those of nf_tables.h.

import Base
import EventLoop
import Glibc

/// The table of one floating address.
struct PortRedirect {
    private typealias Bytes = [UInt8]

    private enum Operation: UInt16 {
        case newTable = 0, deleteTable = 2, newChain = 3, newRule = 6, getRules = 7, deleteRules = 8
    }

    private let endpoint: Endpoint
    /// The last redirect, and the rules that the kernel showed after it.
    private var wanted: (port: UInt16?, rules: [Bytes])?

    init(endpoint: Endpoint) { self.endpoint = endpoint }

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

    private var table: Bytes { text(1, "glm-agent-\(endpoint.host)") }

    /// The first hook is for other hosts, and the second for this host.
    private func rules(to port: UInt16) -> Bytes {
        [("prerouting", 0), ("output", 3)].flatMap { name, hook -> Bytes in
            let place = nested(4, [number(1, Int32(hook)), number(2, -100)])
            let chain = [table, text(3, name), place, text(7, "nat")]
            let rule = [table, text(2, name), nested(4, expressions(to: port))]
            return message(.newChain, chain.flatMap { $0 }) + message(.newRule, rule.flatMap { $0 })
        }
    }

    /// `ip daddr ADDRESS tcp dport PORT tcp flags syn / syn,ack redirect to :port`. Without the flags, the rule would
    /// also take a connection that began before the kernel tracked connections.
    private func expressions(to port: UInt16) -> [Bytes] {
        func expression(_ name: String, _ fields: Bytes...) -> Bytes {
            nested(1, [text(1, name), nested(2, fields)])
        }
        func data(_ type: UInt16, _ value: Bytes) -> Bytes { nested(type, [attribute(1, value)]) }
        func load(_ header: Int32, _ offset: Int32, _ size: Int32) -> Bytes {
            expression("payload", number(1, 1), number(2, header), number(3, offset), number(4, size))
        }
        func equals(_ value: Bytes) -> Bytes {
            expression("cmp", number(1, 1), number(2, 0), data(3, value))
        }
        let (ip, tcp): (Int32, Int32) = (1, 2)
        return [
            load(ip, 16, 4), equals(endpoint.host.split(separator: ".").compactMap { UInt8($0) }),
            load(ip, 9, 1), equals([6]),
            load(tcp, 2, 2), equals(bytes(endpoint.port.bigEndian)),
            load(tcp, 13, 1),
            expression("bitwise", number(1, 1), number(2, 1), number(3, 1), data(4, [0x12]), data(5, [0])),
            equals([0x02]),
            expression("immediate", number(1, 1), data(2, bytes(port.bigEndian))),
            expression("redir", number(1, 1)),
        ]
    }

    // MARK: - Netlink

    /// One transaction, which first makes the table. The kernel has handled it when `send` returns, and answers only
    /// errors.
    private func send(_ messages: Bytes, commits: Bool = true) throws(UVError) {
        let nftables: Bytes = [0, 0, 0, 10]
        let (begin, end) = (frame(16, nftables), commits ? frame(17, nftables) : [])
        _ = try exchange([begin, message(.newTable, table), messages, end].flatMap { $0 })
    }

    /// The rules of the table, without the number that every change of any table raises.
    private func listRules() throws(UVError) -> [Bytes] {
        let dump: UInt16 = 0x300
        let answers = try exchange(frame(10 << 8 | Operation.getRules.rawValue, [2, 0, 0, 0] + table, flags: dump))
        return answers.map { Bytes($0.dropFirst(4)) }.filter { $0.starts(with: table) }
    }

    /// - Returns: the bodies of the first answers.
    private func exchange(_ request: Bytes) throws(UVError) -> [Bytes] {
        let (operation, subject) = ("use nftables for", endpoint.description)
        let (netfilter, errorType): (Int32, UInt16) = (12, 2)
        let descriptor = try systemCall(operation, subject) {
            socket(AF_NETLINK, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), netfilter)
        }
        defer { close(descriptor) }
        try systemCall(operation, subject) { Int32(Glibc.send(descriptor, request, request.count, 0)) }
        var buffer = Bytes(repeating: 0, count: 8192)
        let count = recv(descriptor, &buffer, 8192, Int32(MSG_DONTWAIT))
        var rest = buffer.prefix(max(count, 0))
        var bodies: [Bytes] = []
        while rest.count >= 20 {
            let length = max(Int(rest.withUnsafeBytes { $0.loadUnaligned(as: UInt32.self) }), 20)
            let type = rest.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 4, as: UInt16.self) }
            let code = rest.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 16, as: Int32.self) }
            if type == errorType { throw UVError(errno: -code, operation: operation, subject: subject) }
            bodies.append(Bytes(rest.prefix(length).dropFirst(16)))
            rest = rest.dropFirst((length + 3) & ~3)
        }
        return bodies
    }

    private func message(_ operation: Operation, _ attributes: Bytes) -> Bytes {
        let create: UInt16 = [.newTable, .newChain, .newRule].contains(operation) ? 0x400 : 0
        return frame(10 << 8 | operation.rawValue, [2, 0, 0, 0] + attributes, flags: create)
    }

    private func frame(_ type: UInt16, _ body: Bytes, flags: UInt16 = 0) -> Bytes {
        [bytes(UInt32(16 + body.count)), bytes(type), bytes(flags | 1), bytes(UInt64(0)), body].flatMap { $0 }
    }

    private func attribute(_ type: UInt16, _ value: Bytes) -> Bytes {
        let padding = Bytes(repeating: 0, count: -value.count & 3)
        return [bytes(UInt16(4 + value.count)), bytes(type), value, padding].flatMap { $0 }
    }

    private func nested(_ type: UInt16, _ members: [Bytes]) -> Bytes {
        attribute(type | 0x8000, members.flatMap { $0 })
    }

    private func text(_ type: UInt16, _ value: String) -> Bytes {
        attribute(type, value.utf8 + [0])
    }

    private func number(_ type: UInt16, _ value: Int32) -> Bytes {
        attribute(type, bytes(value.bigEndian))
    }

    private func bytes(_ value: some FixedWidthInteger) -> Bytes {
        withUnsafeBytes(of: value) { Bytes($0) }
    }
}
