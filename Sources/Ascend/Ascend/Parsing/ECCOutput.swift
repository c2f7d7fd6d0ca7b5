// Parses the ECC counters of a die's memory from `npu-smi info -t ecc`. The lines differ between chips and versions
// (HBM, DDR, totals, isolated pages, pages that will be isolated). So the parser identifies a counter by words in its
// name and adds the counters of all memories. ECC corrects single-bit errors. It cannot correct double-bit errors.

/// The ECC counters of a die, summed over its memories.
public struct ECCCounts: Codable, Hashable, Sendable {
    /// Single-bit errors since boot.
    public let corrected: Int
    /// Double-bit errors since boot. A process that reads such memory ends.
    public let uncorrected: Int
    /// Double-bit errors over the lifetime of the die. Nil if npu-smi does not report them.
    public let uncorrectedEver: Int?
    /// Memory pages that were disabled because of double-bit errors. Nil if npu-smi does not report them.
    public let isolatedPages: Int?

}

extension NPUOutput {
    /// Parses `npu-smi info -t ecc -i N -c C`.
    public static func ecc(_ text: String) throws(ParseError) -> ECCCounts {
        let entries = lines(of: text).compactMap { Entry($0) }
        func sum(_ bits: String, _ ending: String) -> Int? {
            let counts = entries.filter {
                $0.name.contains(bits) && $0.name.hasSuffix(ending) && !$0.name.contains("nextisolated")
            }
            .compactMap { UInt32($0.value) }
            return counts.isEmpty ? nil : counts.reduce(0) { $0 + Int($1) }
        }
        guard let uncorrected = sum("doublebit", "errorcount") else {
            throw ParseError(expected: "a line \"HBM Double Bit Error Count : …\"", line: firstLine(of: text))
        }
        return ECCCounts(
            corrected: sum("singlebit", "errorcount") ?? 0, uncorrected: uncorrected,
            uncorrectedEver: sum("doublebit", "aggregatetotalerrcnt"),
            isolatedPages: sum("doublebit", "isolatedpagescount"))
    }
}
