// The addresses of this host. HCCL and gloo need the name of a network interface, but a plan has
// addresses. So the interface is found by its address.

public import Ascend
import Base
import Glibc

/// The current facts about the host.
public struct HostFacts: Hashable, Sendable {
    /// In the kernel's order.
    public let interfaces: [HostInterface]

    /// Reads the facts from the system.
    public static func current() -> HostFacts {
        HostFacts(interfaces: readInterfaces())
    }

    /// The interface with that address. Every address of 127.0.0.0/8 belongs to the loopback interface, although that
    /// lists only the first one.
    public func interface(of address: String) -> HostInterface? {
        interfaces.first { $0.addresses.contains(address) }
            ?? (address.hasPrefix("127.") ? interfaces.first(where: \.isLoopback) : nil)
    }

    /// Whether a server on this host can bind to that address.
    public func owns(_ address: String) -> Bool { interface(of: address) != nil }

    private static func readInterfaces() -> [HostInterface] {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0 else { return [] }
        defer { freeifaddrs(list) }
        guard let list else { return [] }
        let entries = sequence(first: list) { $0.pointee.ifa_next }.map(\.pointee)
        return entries.map { String(cString: $0.ifa_name) }.uniqued.map { name in
            let own = entries.filter { String(cString: $0.ifa_name) == name }
            let flags = Int(own.last?.ifa_flags ?? 0)
            return HostInterface(
                name: name, addresses: own.compactMap { literal($0.ifa_addr) },
                isUp: flags & Int(IFF_UP) != 0, isLoopback: flags & Int(IFF_LOOPBACK) != 0)
        }
    }

    /// The address as text; nil if it is not an IP address.
    private static func literal(_ address: UnsafeMutablePointer<sockaddr>?) -> String? {
        guard let address else { return nil }
        let family = Int32(address.pointee.sa_family)
        let length: Int
        switch family {
        case AF_INET: length = MemoryLayout<sockaddr_in>.size
        case AF_INET6: length = MemoryLayout<sockaddr_in6>.size
        default: return nil
        }
        return withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(NI_MAXHOST)) { buffer in
            guard let base = buffer.baseAddress,
                getnameinfo(
                    address, socklen_t(length), base, socklen_t(buffer.count), nil, 0,
                    NI_NUMERICHOST) == 0
            else { return nil }
            return String(cString: base).split(separator: "%").first.map(String.init)
        }
    }
}
