// Finds the model near a path that has none. People name the root of a cache, a parent directory or a single file, or
// they mistype the last part of the path.

import Base

extension [StoredEntry] {
    private func has(_ matches: (String) -> Bool) -> Bool {
        contains { !$0.isDirectory && !$0.name.hasPrefix(".") && matches($0.name) }
    }

    private var hasWeights: Bool {
        let format: String = weightsFormat(among: map(\.name))
        return has { $0.hasSuffix(format) }
    }

    var holdsPartOfModel: Bool { hasWeights || has { $0 == "config.json" } }
    fileprivate var holdsModel: Bool { hasWeights && has { $0 == "config.json" } }
}

extension ModelAbsence {
    /// The caches of Hugging Face and ModelScope have their models this far below their roots.
    private static let depth: Int = 4
    private static let directoriesPerLevel: Int = 50

    init(at directory: String, _ entries: [StoredEntry], _ storage: any ModelStorage) {
        names = entries.map(\.name).filter { !$0.hasPrefix(".") }.prefix(4).map(quotable)
        nearby = Self.models(below: directory, entries, depth: Self.depth, storage)
        let parts: [Substring] = directory.split(separator: "/").dropLast()
        let parent: String = "/" + parts.joined(separator: "/")
        if nearby.isEmpty, !parts.isEmpty, let beside: [StoredEntry] = try? storage.list(parent) {
            nearby = beside.holdsModel ? [parent] : Self.models(below: parent, beside, depth: 1, storage)
        }
        nearby = nearby.prefix(3).map(\.printable)
    }

    /// A directory that cannot be read has no model that we could name.
    private static func models(
        below directory: String, _ entries: [StoredEntry], depth: Int, _ storage: any ModelStorage
    ) -> [String] {
        var level: [(path: String, entries: [StoredEntry])] = [(directory, entries)]
        for _ in 0..<depth {
            let paths: [String] = level.flatMap { path, entries in
                entries.filter { $0.isDirectory && !$0.name.hasPrefix(".") && $0.name != "blobs" }
                    .map { "\(path)/\($0.name)" }
            }
            level = paths.prefix(directoriesPerLevel).map { ($0, (try? storage.list($0)) ?? []) }
            let found: [String] = level.filter(\.entries.holdsModel).map(\.path)
            if !found.isEmpty { return found }
        }
        return []
    }
}
