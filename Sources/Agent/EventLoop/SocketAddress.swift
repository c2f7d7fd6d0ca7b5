// Conversion between `Endpoint` and the C structs. Hosts must be IP addresses, as the health of a cluster must not
// depend on a name service.

public import Base
import CLibuv
import Glibc

/// A socket address in the form that system calls take.
package struct SocketAddress {
    private var storage = sockaddr_storage()
    /// The size of the largest of the three families. Linux accepts it for all addresses except abstract ones.
    private var length = socklen_t(MemoryLayout<sockaddr_un>.size)

    /// - Throws: EINVAL if the host is not an IPv4 or IPv6 address.
    package init(_ endpoint: Endpoint, operation: String) throws(UVError) {
        let (host, port) = (endpoint.host, Int32(endpoint.port))
        let result = host.contains(":") ? fill { uv_ip6_addr(host, port, $0) } : fill { uv_ip4_addr(host, port, $0) }
        try check(result, operation, endpoint.description)
    }

    /// A path that begins with a zero byte names an abstract socket.
    /// - Throws: ENAMETOOLONG if the path of the Unix socket is longer than Linux allows.
    package init(path: String, operation: String) throws(UVError) {
        guard (1...107).contains(path.utf8.count) else {
            throw UVError(errno: ENAMETOOLONG, operation: operation, subject: path)
        }
        storage.ss_family = sa_family_t(AF_UNIX)
        if path.utf8.first == 0 {
            length = socklen_t(MemoryLayout<sa_family_t>.size + path.utf8.count)
        }
        fill { (address: UnsafeMutablePointer<sockaddr_un>) in
            withUnsafeMutableBytes(of: &address.pointee.sun_path) { $0.copyBytes(from: path.utf8) }
        }
    }

    package var family: Int32 { Int32(storage.ss_family) }

    package func bind(_ socket: Int32) -> Int32 {
        withPointer { Glibc.bind(socket, $0, length) }
    }

    package func connect(_ socket: Int32) -> Int32 {
        withPointer { Glibc.connect(socket, $0, length) }
    }

    func withPointer<Value>(_ body: (UnsafePointer<sockaddr>) -> Value) -> Value {
        var copy = self
        return copy.fill { (address: UnsafeMutablePointer<sockaddr>) in body(address) }
    }

    /// The local or the remote address of a socket; nil if it has none.
    package static func endpoint(of socket: Int32, isRemote: Bool = false) -> Endpoint? {
        var address = SocketAddress()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let result = address.fill {
            isRemote ? getpeername(socket, $0, &length) : getsockname(socket, $0, &length)
        }
        return result == 0 ? address.endpoint : nil
    }

    /// The address as host and port; nil for families without them. An IPv4 address of an IPv6 socket is returned in
    /// its IPv4 form.
    var endpoint: Endpoint? {
        guard var host = withPointer({ Self.host(of: $0) }) else { return nil }
        if host.hasPrefix("::ffff:"), host.contains(".") { host.removeFirst("::ffff:".count) }
        // sockaddr_in6 has its port at the same offset.
        let port = withUnsafeBytes(of: storage) { $0.load(as: sockaddr_in.self).sin_port }
        return Endpoint(host: host, port: UInt16(bigEndian: port))
    }

    /// The IP address in a `sockaddr`; nil for other families.
    package static func host(of address: UnsafeRawPointer) -> String? {
        var text = [UInt8](repeating: 0, count: 64)
        let result = uv_ip_name(address.assumingMemoryBound(to: sockaddr.self), &text, 64)
        return result == 0 ? String(decoding: text.prefix { $0 != 0 }, as: UTF8.self) : nil
    }

    private init() {}

    private mutating func fill<Raw, Value>(_ body: (UnsafeMutablePointer<Raw>) -> Value) -> Value {
        withUnsafeMutablePointer(to: &storage) {
            body(UnsafeMutableRawPointer($0).assumingMemoryBound(to: Raw.self))
        }
    }
}

extension Endpoint {
    /// The same address with its host in the system's standard form, so that two spellings of an IPv6 address are
    /// equal.
    /// - Throws: EINVAL if the host is not an IPv4 or IPv6 address.
    public func canonical() throws(UVError) -> Endpoint {
        try SocketAddress(self, operation: "use the address").endpoint ?? self
    }
}
