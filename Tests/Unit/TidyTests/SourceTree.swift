// The files of the repository for these tests. They are read with the C library alone, because Foundation is not
// allowed here either.

import Glibc

struct SourceFile: Sendable, CustomStringConvertible {
    /// The path from the root of the repository: `Sources/Primitives/Base/Words.swift`.
    let path: String
    let lines: [String]

    var description: String { path }

    /// The target that contains the file; nil for a test.
    var target: SourceTarget? {
        SourceTree.targets.first { path.hasPrefix("\($0.path)/") }
    }

    /// The names of the imported modules, without access levels and kinds.
    var imports: [String] {
        lines.compactMap { line -> String? in
            guard line.has("import"), !line.hasPrefix("//") else { return nil }
            let words = line.split(separator: " ").map(String.init)
            guard let index = words.firstIndex(of: "import"), index <= 2, !line.hasPrefix(" ") else { return nil }
            return words.last.map { String($0.prefix { $0 != "." }) }
        }
    }
}

extension String {
    /// Like `contains`, which is too slow for every line of the repository.
    func has(_ text: String) -> Bool { strstr(self, text) != nil }
}

/// One target in Sources.
struct SourceTarget: Sendable {
    let name: String
    /// The position of its directory in `rooms`, lowest first.
    let floor: Int
    let path: String
}

enum SourceTree {
    /// The directories in Sources. Each uses only those before it.
    static let rooms = [
        "Primitives", "Ascend", "Deployment", "Cluster", "Node", "Agent", "Laboratory",
        "CommandLine",
    ]

    /// All targets with their directories. A directory that itself contains source files is a single target.
    static let targets = rooms.enumerated().flatMap { floor, room -> [SourceTarget] in
        let names = names(in: "Sources/\(room)")
        if names.contains(where: { $0.hasSuffix(".swift") }) {
            return [SourceTarget(name: room, floor: floor, path: "Sources/\(room)")]
        }
        return names.map { SourceTarget(name: $0, floor: floor, path: "Sources/\(room)/\($0)") }
    }

    /// The directory with Package.swift, found from the path of this file.
    static let root = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

    /// Every Swift file in Sources and Tests, sorted by path.
    static let swiftFiles: [SourceFile] = ["Sources", "Tests"].flatMap { files(below: $0) }

    static func swiftFiles(ofTargets targets: [String]) -> [SourceFile] {
        swiftFiles.filter { file in
            targets.contains { $0 == file.target?.name || file.path.hasPrefix("Tests/Support/\($0)/") }
        }
    }

    /// The names in a directory, sorted, without `.` and `..`; empty if there is no directory.
    static func names(in directory: String) -> [String] {
        guard let stream = opendir("\(root)/\(directory)") else { return [] }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }

    /// The text of a file; empty if there is no file.
    static func text(of path: String) -> String {
        guard let file = fopen("\(root)/\(path)", "r") else { return "" }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = fread(&buffer, 1, buffer.count, file)
            if count == 0 { return String(decoding: bytes, as: UTF8.self) }
            bytes += buffer[..<count]
        }
    }

    private static func files(below directory: String) -> [SourceFile] {
        names(in: directory).flatMap { name -> [SourceFile] in
            let path = "\(directory)/\(name)"
            if name.hasSuffix(".swift") {
                let lines = text(of: path).split(separator: "\n", omittingEmptySubsequences: false)
                return [SourceFile(path: path, lines: lines.map(String.init))]
            }
            return name.contains(".") ? [] : files(below: path)
        }
    }
}
