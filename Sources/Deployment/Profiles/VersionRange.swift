// The range of SGLang versions for a profile. Versions are parsed and ordered according to PEP 440, like those of all
// Python packages. This includes SGLang's releases and the versions that setuptools_scm gives to development builds,
// such as `0.5.23.dev12+g0123abc`. Epochs are not supported, because SGLang has none.

public import Base

/// A version: `0.5.12.post1`, `0.5.10rc1`, `0.5.23.dev1+gabc`, `0.5.13+cann9`.
///
/// Comparisons ignore the local part after the `+`. It says who built the version, not which arguments it accepts.
public struct Version: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The original text.
    public let description: String
    private let numbers: [Int]
    /// Distinguishes versions with equal numbers. The elements are compared one after the other.
    private let stage: [Int]

    /// Returns nil if the text is not a valid version.
    public init?(_ text: String) {
        description = text
        let halves = text.split(separator: "+", maxSplits: 1, omittingEmptySubsequences: false)
        guard let written = halves.first, halves.count == 1 || Self.isLocal(halves[1]) else {
            return nil
        }
        var rest = Substring(written.lowercased())
        /// Reads one of the prefixes and the number after it. Reads nothing if the text continues differently.
        func number(after prefixes: String...) -> Int? {
            guard let prefix = prefixes.first(where: { rest.hasPrefix($0) }) else { return nil }
            let digits = rest.dropFirst(prefix.count).prefix { $0.isNumber }
            if Int(digits) != nil { rest = rest[digits.endIndex...] }
            return Int(digits)
        }
        func part(_ name: String) -> Int? {
            number(after: name, ".\(name)", "-\(name)", "_\(name)")
        }
        guard let major = number(after: "v", "") else { return nil }
        var numbers = [major]
        while let next = number(after: ".") { numbers.append(next) }
        while numbers.count > 1, numbers.last == 0 { numbers.removeLast() }
        self.numbers = numbers
        var pre: [Int]?
        // `c` is an old name for `rc`.
        for (name, order) in [("a", 1), ("b", 2), ("rc", 3), ("c", 3)] where pre == nil {
            pre = part(name).map { [order, $0] }
        }
        let (post, dev) = (part("post"), part("dev"))
        guard rest.isEmpty else { return nil }
        // A development version of a release is older than all its candidates. The release is newer.
        let release = [post == nil && dev != nil ? Int.min : Int.max, 0]
        stage = (pre ?? release) + [post ?? Int.min, dev ?? Int.max]
    }

    /// A version that is written in this program.
    init(known text: String) {
        guard let version = Version(text) else { fatalError("\(text) is no version") }
        self = version
    }

    /// False for `0.0.0.dev…`, which a build gets if its repository has no release tag.
    public var isTagged: Bool { numbers != [0] }

    /// Whether this is neither a development build, nor a candidate, nor somebody's own build.
    var isRelease: Bool {
        isTagged && stage.first == .max && stage.last == .max && !description.contains("+")
    }

    /// Whether the text consists of letters and digits, with single separators between them.
    private static func isLocal(_ text: Substring) -> Bool {
        text.split(omittingEmptySubsequences: false) { ".-_".contains($0) }.allSatisfy { part in
            !part.isEmpty && part.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
        }
    }

    public static func == (left: Version, right: Version) -> Bool {
        left.numbers == right.numbers && left.stage == right.stage
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(numbers)
        hasher.combine(stage)
    }

    public static func < (left: Version, right: Version) -> Bool {
        if left.numbers != right.numbers {
            return left.numbers.lexicographicallyPrecedes(right.numbers)
        }
        return left.stage.lexicographicallyPrecedes(right.stage)
    }
}

/// A list of conditions that a version must meet: `>=0.5.9 <0.5.20`.
public struct VersionRange: Hashable, Sendable, CustomStringConvertible {
    private enum Comparison: String, CaseIterable {
        // The two-character operators come first, so that `>=` is not read as `>`.
        case atLeast = ">=", atMost = "<=", exactly = "==", above = ">", below = "<"
    }

    private struct Condition: Hashable {
        let comparison: Comparison
        let version: Version

        func allows(_ other: Version) -> Bool {
            switch comparison {
            case .atLeast: other >= version
            case .atMost: other <= version
            case .exactly: other == version
            case .above: other > version
            case .below: other < version
            }
        }
    }

    private let conditions: [Condition]

    /// Returns nil if the text is not a list of conditions separated by spaces.
    public init?(_ text: String) {
        var conditions: [Condition] = []
        for word in text.split(separator: " ") {
            guard
                let comparison = Comparison.allCases.first(where: { word.hasPrefix($0.rawValue) }),
                let version = Version(String(word.dropFirst(comparison.rawValue.count)))
            else { return nil }
            conditions.append(Condition(comparison: comparison, version: version))
        }
        if conditions.isEmpty { return nil }
        self.conditions = conditions
    }

    public func contains(_ version: Version) -> Bool {
        conditions.allSatisfy { $0.allows(version) }
    }

    /// Whether the range has a newest version.
    var hasEnd: Bool { conditions.contains { ![.atLeast, .above].contains($0.comparison) } }

    /// Whether the version is older than all versions in the range.
    public func isAbove(_ version: Version) -> Bool {
        conditions.contains {
            $0.comparison != .below && version <= $0.version && !$0.allows(version)
        }
    }

    public var description: String {
        conditions.map { "\($0.comparison.rawValue)\($0.version)" }.joined(separator: " ")
    }
}

extension Version: JSONScalar {
    public var scalar: String { description }
    public init?(scalar: String) { self.init(scalar) }
}

extension VersionRange: JSONScalar {
    public var scalar: String { description }
    public init?(scalar: String) { self.init(scalar) }
}
