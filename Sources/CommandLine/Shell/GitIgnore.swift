// Keeps secrets out of `git add .`, also if the directory becomes a repository only later.

import Base
public import EventLoop

/// Adds the patterns that the `.gitignore` of a directory lacks. Its other lines stay as they are.
/// - Returns: the path of that file, if it has changed.
@discardableResult
public func ignoreInGit(_ patterns: [String], in directory: String) throws(UVError) -> String? {
    let path: String = directory == "." ? ".gitignore" : "\(directory)/.gitignore"
    let text: String = Files.exists(path) ? try Files.text(path) : ""
    let lines: [Substring] = text.split(whereSeparator: \.isNewline)
    // A later `!` may take a pattern back, and the last match counts.
    let inForce: [Substring] = lines.reversed().prefix { !$0.hasPrefix("!") }
    let missing: [String] = patterns.filter { !inForce.contains($0[...]) }
    guard !missing.isEmpty else { return nil }
    let separator: String = text.last?.isNewline == false ? "\n" : ""
    try OpenFile(path, .append).write(Array((separator + missing.text).utf8))
    return path
}
