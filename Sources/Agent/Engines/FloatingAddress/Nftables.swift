// The netlink messages of nftables. The numbers are those of nf_tables.h.

import Base
public import EventLoop
import Glibc

/// Writes messages, and exchanges them with the kernel.
protocol NftablesMessages {
    /// What the messages are about, for errors.
    var subject: String { get }
}

/// Asks the kernel about a table. That is much cheaper than a call of `nft`.
public struct NftablesTable: NftablesMessages {
    public enum Family: UInt8 { case inet = 1, ip = 2 }

    let subject: String
    private let family: Family

    public init(_ name: String, _ family: Family) {
        subject = name
        self.family = family
    }

    /// The first rules of the table, without the number that every change of any table raises.
    public func rules() throws(UVError) -> [[UInt8]] {
        let (getRules, dump): (UInt16, UInt16) = (7, 0x300)
        let name: Bytes = text(1, subject)
        let answers: [Bytes] = try exchange(frame(10 << 8 | getRules, [family.rawValue, 0, 0, 0] + name, flags: dump))
        return answers.map { Bytes($0.dropFirst(4)) }.filter { $0.starts(with: name) }
    }
}

extension NftablesMessages {
    typealias Bytes = [UInt8]

    /// - Returns: the bodies of the first answers.
    func exchange(_ request: Bytes) throws(UVError) -> [Bytes] {
        let operation = "use nftables for"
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

    func frame(_ type: UInt16, _ body: Bytes, flags: UInt16 = 0) -> Bytes {
        [bytes(UInt32(16 + body.count)), bytes(type), bytes(flags | 1), bytes(UInt64(0)), body].flatMap { $0 }
    }

    func attribute(_ type: UInt16, _ value: Bytes) -> Bytes {
        let padding = Bytes(repeating: 0, count: -value.count & 3)
        return [bytes(UInt16(4 + value.count)), bytes(type), value, padding].flatMap { $0 }
    }

    func nested(_ type: UInt16, _ members: [Bytes]) -> Bytes {
        attribute(type | 0x8000, members.flatMap { $0 })
    }

    func text(_ type: UInt16, _ value: String) -> Bytes {
        attribute(type, value.utf8 + [0])
    }

    func number(_ type: UInt16, _ value: Int32) -> Bytes {
        attribute(type, bytes(value.bigEndian))
    }

    func bytes(_ value: some FixedWidthInteger) -> Bytes {
        withUnsafeBytes(of: value) { Bytes($0) }
    }
}
