// The IDs of a node's accelerators. An Atlas 800I A3 has 8 cards with 2 dies each. Each tool numbers the dies
// differently: npu-smi uses card and chip, hccn_tool and the device files use the physical ID.

public import Base

/// The physical ID of a die: the N of `/dev/davinciN` and of `hccn_tool -i N`.
public struct DieID: JSONScalar, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: Int

    public init(_ value: Int) {
        self.value = value
    }

    /// The die of a device file such as `davinci3`. Nil for any other name.
    public init?(deviceName name: String) {
        guard name.hasPrefix("davinci"), let value = Int(name.dropFirst("davinci".count)) else {
            return nil
        }
        self.init(scalar: value)
    }

    public static func < (left: DieID, right: DieID) -> Bool { left.value < right.value }
    public var description: String { String(value) }

    public var scalar: Int { value }
    /// Nil for a number that no die has.
    public init?(scalar: Int) {
        guard UInt16(exactly: scalar) != nil else { return nil }
        self.init(scalar)
    }
}

/// A die as npu-smi addresses it: `-i card -c chip`.
public struct ChipAddress: JSONInlined, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let card: Int
    public let chip: Int

    public init(card: Int, chip: Int) {
        self.card = card
        self.chip = chip
    }

    public static func < (left: ChipAddress, right: ChipAddress) -> Bool {
        (left.card, left.chip) < (right.card, right.chip)
    }
    public var description: String { "card \(card) chip \(chip)" }
}

/// The health of a die as npu-smi reports it. `Alarm` can remain although the die works, so an operator must judge it.
public enum DieHealth: JSONScalar, Hashable, Sendable, CustomStringConvertible {
    case ok, warning, alarm, critical
    /// `UNKNOWN`, or a word that no version known to us prints.
    case other(String)

    /// - Parameter word: the word that npu-smi prints, in upper or lower case.
    public init(word: String) {
        let known: [Self] = [.ok, .warning, .alarm, .critical]
        self = known.first { $0.description.lowercased() == word.lowercased() } ?? .other(word)
    }

    public var description: String {
        switch self {
        case .ok: "OK"
        case .warning: "Warning"
        case .alarm: "Alarm"
        case .critical: "Critical"
        case .other(let word): word
        }
    }

    public var scalar: String { description }
    public init(scalar: String) { self.init(word: scalar) }
}

public enum LinkState: JSONScalar, Hashable, Sendable, CustomStringConvertible {
    case up, down
    case other(String)

    /// - Parameter word: the word that hccn_tool prints, in upper or lower case.
    public init(word: String) {
        self = [Self.up, .down].first { $0.description == word.uppercased() } ?? .other(word)
    }

    public var description: String {
        switch self {
        case .up: "UP"
        case .down: "DOWN"
        case .other(let word): word
        }
    }

    public var scalar: String { description }
    public init(scalar: String) { self.init(word: scalar) }
}

/// A range of ports. It includes the first and the last port.
public struct PortRange: Codable, Hashable, Sendable, CustomStringConvertible {
    public let first: UInt16
    public let last: UInt16

    /// Returns nil if `first` is greater than `last`.
    public init?(first: UInt16, last: UInt16) {
        guard first <= last else { return nil }
        self.first = first
        self.last = last
    }

    public init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        let range = PortRange(
            first: try members.decode(UInt16.self, forKey: .first),
            last: try members.decode(UInt16.self, forKey: .last))
        guard let range else { throw JSONMismatch("two ports in order") }
        self = range
    }

    public var description: String { first == last ? "\(first)" : "\(first)-\(last)" }
}

extension PortRange {
    /// Parses `net.ipv4.ip_local_reserved_ports`, for example `60000-60031,24670`. An empty text gives an empty list.
    public static func list(_ text: String) throws(ParseError) -> [PortRange] {
        var ranges: [PortRange] = []
        for part in text.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
            let bounds = part.split(separator: "-", omittingEmptySubsequences: false)
            guard (1...2).contains(bounds.count), let first = UInt16(bounds[0]),
                let last = UInt16(bounds[bounds.count - 1]),
                let range = PortRange(first: first, last: last)
            else { throw ParseError(expected: "ports as in 60000-60031,24670", line: text) }
            ranges.append(range)
        }
        return ranges
    }

    /// Parses the two numbers of `net.ipv4.ip_local_port_range`.
    public static func pair(_ text: String) throws(ParseError) -> PortRange {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard words.count == 2, let first = UInt16(words[0]), let last = UInt16(words[1]),
            let range = PortRange(first: first, last: last)
        else { throw ParseError(expected: "two port numbers", line: text) }
        return range
    }
}
