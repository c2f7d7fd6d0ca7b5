// Addresses and names in the operator's input.

import Base
import Glibc

/// An IPv4 or IPv6 address in its canonical form, so that `::1` and `0:0::1` are equal.
public struct NumericAddress: Hashable, Sendable {
    public let text: String

    /// nil if the text is not an IP address.
    public init?(_ text: String) {
        let family = text.contains(":") ? AF_INET6 : AF_INET
        var bytes = [UInt8](repeating: 0, count: 16)
        var buffer = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        guard inet_pton(family, text, &bytes) == 1,
            inet_ntop(family, bytes, &buffer, socklen_t(buffer.count)) != nil
        else { return nil }
        self.text = String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self)
    }
}

extension Endpoint {
    /// Parses `10.0.0.1:7601` or `[fd00::1]:7601`; nil for anything else.
    init?(text: String) {
        guard let parsed = Endpoint(parsing: text), parsed.port > 0,
            let address = NumericAddress(parsed.host)
        else { return nil }
        self.init(host: address.text, port: parsed.port)
    }
}

extension String {
    /// Whether the text is a plausible name of a Linux network interface. `IFNAMSIZ` allows 15 bytes.
    public var isInterfaceName: Bool { isSafeName && count <= 15 }

    /// Whether the text is meant as an IP address, valid or not: it has a colon, or only digits and dots.
    public var looksLikeAddress: Bool {
        contains(":") || (contains(".") && allSatisfy { $0.isNumber || $0 == "." })
    }
}
