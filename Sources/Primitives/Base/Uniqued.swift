// Removes or groups duplicates, for example when several nodes report the same text.

extension Sequence where Element: Hashable {
    /// The elements without duplicates, in the order of their first occurrence.
    @inlinable public var uniqued: [Element] {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}

extension Sequence {
    /// The elements with equal keys. The groups are in the order of their first elements.
    public func grouped<Key: Hashable>(by key: (Element) -> Key) -> [(key: Key, members: [Element])] {
        let members = Dictionary(grouping: self, by: key)
        return map(key).uniqued.map { ($0, members[$0] ?? []) }
    }
}
