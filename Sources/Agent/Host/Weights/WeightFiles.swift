// Lists the files of a model with their sizes and fingerprints. All calls block.

import Ascend
import Base
import EventLoop
import Glibc

/// The files of a directory in the order of their names, without hidden ones. Links to files are followed, as the
/// caches of model hubs consist of links.
func regularFiles(in directory: String, recursive: Bool = true) throws(UVError) -> [(name: String, status: FileStatus)]
{
    var files: [(name: String, status: FileStatus)] = []
    for entry in try Files.list(directory) where !entry.name.hasPrefix(".") {
        let path = "\(directory)/\(entry.name)"
        if let status = FileStatus(path), status.isRegular {
            files.append((entry.name, status))
        } else if recursive, entry.isDirectory {
            files += try regularFiles(in: path).map { ("\(entry.name)/\($0.name)", $0.status) }
        }
    }
    return files
}

/// The files that an engine can see.
func weightFiles(in directory: String) throws(UVError) -> [WeightsDigest.File] {
    try regularFiles(in: directory, recursive: false).map { name, status in
        let sample: String? = try? fingerprint(of: "\(directory)/\(name)", bytes: status.bytes)
        return WeightsDigest.File(name: name, bytes: status.bytes, fingerprint: sample)
    }
}

/// Three reads for each file are quick enough for the check before every launch.
func fingerprint(of path: String, bytes: Int) throws(UVError) -> String {
    let file = try OpenFile(path, .read)
    let block = 64 << 10
    let last = max(0, bytes - block)
    var sample: [UInt8] = []
    for offset in [0, last / 2, last] { sample += try file.read(at: offset, count: block) }
    return String(sha256(bytes: sample).prefix(16))
}

/// The visible names that are not UTF-8, or that have a control character.
func oddNames(in directory: String) -> [String] {
    guard let stream: OpaquePointer = opendir(directory) else { return [] }
    defer { closedir(stream) }
    return sequence(state: stream) { readdir($0) }.compactMap { entry in
        let name: String = withUnsafePointer(to: &entry.pointee.d_name.0) { String(cString: $0) }
        let isOdd: Bool = name.printable != name || name.unicodeScalars.contains("\u{FFFD}")
        return isOdd && !name.hasPrefix(".") ? name.printable : nil
    }
}
