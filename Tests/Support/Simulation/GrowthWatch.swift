// Checks that the memory of a node does not grow over time. It finds all collections and texts of a machine by
// reflection, so new ones are included automatically. Each has a path, such as `requests.proposals` or
// `state.groups[].launched.some.ranks`. The sizes are measured only while the cluster is quiet, when data about running
// operations should be gone.

import Base

/// The sizes of all collections and texts in a value, by path. If several have the same path, the largest counts.
struct Sizes {
    private(set) var counts: [String: Int] = [:]

    /// The unit of a path's size.
    enum Unit: Character {
        case elements = "#"
        case bytes = "b"
        case characters = "t"

        /// The normal variation of a size. It does not count as growth.
        var slack: Int {
            switch self {
            case .elements: 8
            case .bytes: 4096
            case .characters: 256
            }
        }
    }

    mutating func add(_ value: Any, at path: String) {
        if let text = value as? String {
            note(text.utf8.count, .characters, path)
            return
        }
        // An empty array of any type can be cast to bytes.
        if let bytes = value as? [UInt8], !bytes.isEmpty {
            note(bytes.count, .bytes, path)
            return
        }
        let mirror = Mirror(reflecting: value)
        switch mirror.displayStyle {
        case .collection, .set, .dictionary:
            note(mirror.children.count, .elements, path)
            for child in mirror.children { add(child.value, at: path + "[]") }
        case .optional: for child in mirror.children { add(child.value, at: path) }
        default:
            for child in mirror.children {
                let name = child.label ?? ""
                add(child.value, at: path.isEmpty ? name : "\(path).\(name)")
            }
        }
    }

    private mutating func note(_ count: Int, _ unit: Unit, _ path: String) {
        let key = "\(unit.rawValue)\(path)"
        counts[key] = max(counts[key] ?? 0, count)
    }

    /// Keeps the larger size for each path.
    mutating func formUnion(_ other: Sizes) { counts.merge(other.counts) { max($0, $1) } }
}

/// Compares the sizes at the end with those at the beginning.
struct GrowthWatch {
    /// The total number of measurements.
    let samples: Int
    /// Collections that may grow up to a limit, by path. They reach it only after some time.
    let bounds: [String: Int]
    private var early = Sizes()
    /// The smallest size for each path in the last measurements. A path that is missing in one of them has not grown.
    private var late: Sizes?
    private var done = 0

    init(samples: Int, bounds: [String: Int]) {
        self.samples = samples
        self.bounds = bounds
    }

    /// The number of measurements at the beginning and at the end that are compared: a twelfth of all. For a day, these
    /// are two hours.
    private var span: Int { max(2, samples / 12) }

    /// The number of collections and texts that were found.
    var pathCount: Int { early.counts.count }

    /// Records a measurement.
    /// - Returns: after the last measurement, what has grown. Otherwise nil.
    mutating func sample(_ sizes: Sizes) -> String? {
        done += 1
        if done <= span { early.formUnion(sizes) }
        if done > samples - span { late = late?.smaller(of: sizes) ?? sizes }
        return done == samples ? growth : nil
    }

    private var growth: String? {
        let grown = (late?.counts ?? [:]).filter { $0.value > limit(of: $0.key) }.keys.sorted()
        guard !grown.isEmpty else { return nil }
        return grown.prefix(8).map { key in
            "\(key.dropFirst()) has grown from \(early.counts[key] ?? 0) to \(late?.counts[key] ?? 0), and "
                + "its limit is \(limit(of: key))"
        }.joined(separator: "; ")
    }

    private func limit(of key: String) -> Int {
        if let bound = bounds[String(key.dropFirst())] { return bound }
        let slack = key.first.flatMap(Sizes.Unit.init)?.slack ?? 0
        return (early.counts[key] ?? 0) * 3 / 2 + slack
    }
}

extension Sizes {
    fileprivate func smaller(of other: Sizes) -> Sizes {
        var both = Sizes()
        for (key, count) in counts { both.counts[key] = min(count, other.counts[key] ?? 0) }
        return both
    }
}
