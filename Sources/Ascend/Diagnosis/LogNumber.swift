// Numbers in a log line that tell apart faults with the same text. For example, the same message about memory needs
// opposite remedies, and only the numbers in it say which one helps.

/// A number that a variant in faults.yaml can refer to. The raw value is its name there.
enum LogNumber: String, Hashable, Sendable, CaseIterable {
    /// The value of --mem-fraction-static.
    case memoryFraction = "memory fraction"
    /// The free memory of the die before the weights were loaded, in GB.
    case freeAtStart = "free at start"
    /// The part of the die's memory that PyTorch of this process holds, from 0 to 1.
    case ownShare = "own share"
    /// The part of the die's memory that is neither free nor held by PyTorch of this process, from 0 to 1.
    case shareOfOthers = "share of others"

    func value(in line: String) -> Double? {
        switch self {
        case .memoryFraction: Self.number(after: Self.fractionName, in: line)
        case .freeAtStart: Self.number(after: Self.freeName, in: line)
        case .ownShare: Self.shares(in: line)?.own
        case .shareOfOthers: Self.shares(in: line)?.others
        }
    }

    /// How SGLang writes the value of --mem-fraction-static.
    static let fractionName = "mem_fraction_static="
    static let freeName = "Load weight begin. avail mem="

    private static func number(after text: String, in line: String) -> Double? {
        line.firstRange(of: text).flatMap { range in
            let digits = line[range.upperBound...].prefix { $0.isNumber || $0 == "." }
            return Double(digits.hasSuffix(".") ? digits.dropLast() : digits)
        }
    }

    /// Reads PyTorch's message:
    /// `61.27 GiB total capacity; 56.05 GiB already allocated; 5.04 MiB free; 58.39 GiB reserved in total by PyTorch`.
    private static func shares(in line: String) -> (own: Double, others: Double)? {
        guard let total = size(before: " total capacity", in: line), total > 0,
            let own = size(before: " reserved in total", in: line) ?? size(before: " already allocated", in: line)
        else { return nil }
        let free = size(before: " free", in: line) ?? 0
        return (min(1, own / total), max(0, (total - own - free) / total))
    }

    /// The size in GiB before a text.
    private static func size(before text: String, in line: String) -> Double? {
        guard let range = line.firstRange(of: text) else { return nil }
        let words = line[..<range.lowerBound].split(separator: " ").suffix(2)
        guard words.count == 2, let first = words.first, let number = Double(first) else {
            return nil
        }
        switch words.last {
        case "GiB": return number
        case "MiB": return number / 1024
        case "KiB", "bytes": return 0
        default: return nil
        }
    }
}
