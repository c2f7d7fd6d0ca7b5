// A set of ports in the kernel's format (`ip_local_reserved_ports`): sorted ranges that neither overlap nor touch.

public struct PortSet: Hashable, Sendable, CustomStringConvertible {
    private let ports: RangeSet<Int>

    /// - Parameter ranges: in any order. They may overlap.
    public init(_ ranges: [PortRange]) {
        ports = ranges.reduce(into: RangeSet()) {
            $0.insert(contentsOf: Int($1.first)..<Int($1.last) + 1)
        }
    }

    private init(ports: RangeSet<Int>) {
        self.ports = ports
    }

    /// Sorted. At least one port between two ranges is not in the set.
    public var ranges: [PortRange] {
        ports.ranges.compactMap {
            PortRange(first: UInt16($0.lowerBound), last: UInt16($0.upperBound - 1))
        }
    }

    public var isEmpty: Bool { ports.isEmpty }

    public func union(_ other: Self) -> Self { Self(ranges + other.ranges) }
    public func subtracting(_ other: Self) -> Self { Self(ports: ports.subtracting(other.ports)) }
    public func intersection(_ other: Self) -> Self { Self(ports: ports.intersection(other.ports)) }

    /// The format of the kernel: `5000-5013,60000-60031`.
    public var description: String { ranges.map(\.description).joined(separator: ",") }
}
