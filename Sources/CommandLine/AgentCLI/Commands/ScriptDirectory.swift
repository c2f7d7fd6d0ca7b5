// The directory of `render --output`. It may have the operator's own scripts, so a list of checksums tells which files
// `render` has written, and nobody has edited since.

import Ascend
import Base
import EventLoop
import Glibc
import Shell

struct ScriptDirectory {
    struct File {
        let name: String
        let text: String
        let isSecret: Bool
        /// What it is, for people.
        let purpose: String

        fileprivate var mode: UInt32 { (name.hasSuffix(".sh") ? 0o755 : 0o644) & (isSecret ? 0o700 : 0o777) }
    }

    /// The list has the format of `sha256sum`.
    private static let listName: String = ".glm-agent-render"

    let path: String

    /// Writes all files, or none if one of them would replace other work.
    func write(_ files: [File], overwrites: Bool, _ console: Console) throws {
        let listed: [String] = try text(of: Self.listName)?.split(separator: "\n").map(String.init) ?? []
        let found: [String?] = try files.map { try text(of: $0.name) }
        let own: [String] = zip(files, found).compactMap { file, text in
            text.map { Self.entry(file.name, $0) }.flatMap { listed.contains($0) ? $0 : nil }
        }
        let changed: [(file: File, found: String?)] = zip(files, found).filter { $0.text != $1 }
        let foreign: [String] = changed.filter { file, text in
            text.map { !own.contains(Self.entry(file.name, $0)) } ?? false
        }.map { place($0.file.name) }
        guard foreign.isEmpty || overwrites else {
            throw CommandFailure(
                "nothing was written: `render` has not written \(foreign.joined(separator: ", ")), "
                    + "or somebody has edited \(foreign.count == 1 ? "it" : "them")",
                whatToDo: "Name another directory with --output. To replace these files, add --overwrite.")
        }
        try Files.makeDirectories(path, permissions: 0o755)
        try ignoreInGit((files.filter(\.isSecret).map(\.name) + [Self.listName]).map { "/" + $0 }, in: path)
        // The list comes first and keeps the present files, so that an interrupted run can be repeated.
        let others: [String] = listed.filter { line in !files.contains { line.hasSuffix("  " + $0.name) } }
        let list: [String] = others + own + changed.map { Self.entry($0.file.name, $0.file.text) }
        try Files.replace(place(Self.listName), with: Array(list.text.utf8), permissions: 0o600)
        for file in files {
            if changed.contains(where: { $0.file.name == file.name }) {
                try Files.replace(place(file.name), with: Array(file.text.utf8), permissions: file.mode)
                // Other operators of the node must be able to run a script without secrets, whatever the umask is.
                chmod(place(file.name), file.mode)
            }
            console.out("wrote \(place(file.name)): \(file.purpose)")
        }
    }

    private func place(_ name: String) -> String { "\(path)/\(name)" }

    private func text(of name: String) throws(UVError) -> String? {
        Files.exists(place(name)) ? try Files.text(place(name)) : nil
    }

    private static func entry(_ name: String, _ text: String) -> String { "\(sha256(text))  \(name)" }
}
