// "Did you mean": finds the known name with the smallest edit distance (Damerau 1964, Levenshtein 1966). It uses
// optimal string alignment, in which two swapped letters count as one edit.

/// The known name that the user probably meant, or nil if no name is similar enough.
///
/// One edit is always allowed. Otherwise at most a third of the characters may differ, and never more than `atMost`. If
/// several names are equally similar, a name that starts with `name` wins, then the first in the list. A network
/// address gets no suggestion in a tie, because all addresses of one network are equally similar.
public func nearestName(to name: String, in known: [String], atMost: Int = .max) -> String? {
    let nearest = nearestNames(to: name, in: known, atMost: atMost)
    let isAddress = name.allSatisfy { $0.isHexDigit || $0 == "." || $0 == ":" }
    if isAddress, nearest.count > 1 { return nil }
    return nearest.first { $0.hasPrefix(name) } ?? nearest.first
}

/// All names with the smallest distance, if that distance is small enough.
private func nearestNames(to name: String, in known: [String], atMost: Int = .max) -> [String] {
    // The comparison takes quadratic time.
    guard name.utf8.count <= 256 else { return [] }
    let limit = min(atMost, max(1, name.count / 3))
    var nearest: [String] = []
    var least = limit
    for candidate in known where abs(candidate.count - name.count) <= limit {
        let distance = editDistance(name.lowercased(), candidate.lowercased())
        if distance < least { nearest = [] }
        guard distance <= least else { continue }
        least = distance
        nearest.append(candidate)
    }
    return nearest
}

/// `; did you mean "x"?` if a known name is similar. Otherwise the list of known names if it is short, else an empty
/// text.
public func suggestion(for name: String, in known: [String]) -> String {
    if let nearest = nearestName(to: name, in: known) { return "; did you mean \"\(nearest)\"?" }
    if known.isEmpty || known.count > 24 { return "" }
    return "; known: \(known.joined(separator: ", "))"
}

/// `there is no group "prefil-0"; did you mean "prefill-0"? There are: prefill-0, decode-0`.
public func unknown(_ kind: String, _ name: String, known: [String]) -> String {
    // If the user types `node-9`, every other node is equally similar. Then the message only lists all nodes.
    let nearest = nearestNames(to: name, in: known)
    let guess = nearest.count == 1 ? "; did you mean \"\(nearest[0])\"?" : "."
    let list = known.isEmpty ? "There are none yet" : "There are: " + known.joined(separator: ", ")
    return "there is no \(kind) \"\(name)\"\(guess) \(list)"
}

/// The number of insertions, deletions, substitutions and swaps of neighbouring characters that turn one text into the
/// other.
public func editDistance(_ left: String, _ right: String) -> Int {
    let left = Array(left)
    let right = Array(right)
    var beforePrevious: [Int] = []
    var previous = Array(0...right.count)
    for row in 0..<left.count {
        var current = [row + 1]
        for column in 0..<right.count {
            let substitution = previous[column] + (left[row] == right[column] ? 0 : 1)
            var distance = min(substitution, previous[column + 1] + 1, current[column] + 1)
            if row > 0, column > 0, left[row] == right[column - 1], left[row - 1] == right[column] {
                distance = min(distance, beforePrevious[column - 1] + 1)
            }
            current.append(distance)
        }
        (beforePrevious, previous) = (previous, current)
    }
    return previous[right.count]
}
