// How bad the fault codes of a die are. The word for its health is only the level of its worst alarm, so it does not
// tell.

/// The level of a fault code, in increasing order.
public enum ChipFault: Comparable, Sendable, CaseIterable {
    case harmless
    /// The die works, but the vendor prefers another one.
    case degraded
    /// The fault may heal by itself. If it lasts, it is serious.
    case passing
    /// An engine may go on, but the die needs a reset.
    case serious
    /// No engine can use the die before a reset or a repair.
    case fatal

    /// - Parameter code: hexadecimal, as npu-smi prints it. The result is nil if the code is unknown.
    public init?(code: String) {
        guard let level = Self.number(code[...]).flatMap({ Self.levels[$0] }) else { return nil }
        self = level
    }

    private static func number(_ code: Substring) -> UInt64? {
        UInt64(code.lowercased().trimmingPrefix("0x"), radix: 16)
    }

    private static let levels: [UInt64: ChipFault] = {
        var levels: [UInt64: ChipFault] = [:]
        let text = String(decoding: PackageResources.chip_faults_txt, as: UTF8.self)
        for words in text.split(separator: "\n").map({ $0.split(separator: " ") }) {
            guard let level = allCases.first(where: { "\($0)" == words.first ?? "" }) else {
                continue
            }
            for code in words.dropFirst().compactMap(number) { levels[code] = level }
        }
        return levels
    }()
}

extension Die {
    /// The worst level of its known codes. A die with the health OK may report an old fault, so it is degraded at
    /// worst.
    public var fault: ChipFault? {
        let worst = (errorCodes.value ?? []).compactMap(ChipFault.init).max()
        return health == .ok ? worst.map { min($0, .degraded) } : worst
    }

    /// Whether it has codes, and all of them are harmless.
    public var hasOnlyHarmlessCodes: Bool {
        fault == .harmless && (errorCodes.value ?? []).allSatisfy { ChipFault(code: $0) != nil }
    }
}
