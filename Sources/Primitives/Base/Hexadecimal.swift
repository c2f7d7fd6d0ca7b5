// Numbers and bytes as lower-case hexadecimal digits.

extension FixedWidthInteger where Self: UnsignedInteger {
    /// The number with all leading zeros of its type.
    public var hexadecimal: String {
        let digits = String(self, radix: 16)
        return String(repeating: "0", count: bitWidth / 4 - digits.count) + digits
    }
}

/// Two digits for each byte.
public func hexadecimal(_ bytes: [UInt8]) -> String { bytes.map(\.hexadecimal).joined() }
