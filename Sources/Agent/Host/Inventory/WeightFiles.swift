// Lists the files of a model with their sizes and fingerprints. All calls block.

public import Ascend
public import EventLoop

/// The files of a directory in the order of their names, without hidden ones. Links to files are followed, as the
/// caches of model hubs consist of links.
public func weightFiles(in directory: String, recursive: Bool = false) throws(UVError) -> [WeightsDigest.File] {
    var files: [WeightsDigest.File] = []
    for entry in try Files.list(directory) where !entry.name.hasPrefix(".") {
        let path = "\(directory)/\(entry.name)"
        if let status = FileStatus(path), status.isRegular {
            let sample = try? fingerprint(of: path, bytes: status.bytes)
            files.append(.init(name: entry.name, bytes: status.bytes, fingerprint: sample))
        } else if recursive, entry.isDirectory {
            files += try weightFiles(in: path, recursive: true).map {
                .init(name: "\(entry.name)/\($0.name)", bytes: $0.bytes, fingerprint: $0.fingerprint)
            }
        }
    }
    return files
}

/// Three reads for each file are quick enough for the check before every launch.
private func fingerprint(of path: String, bytes: Int) throws(UVError) -> String {
    let file = try OpenFile(path, .read)
    let block = 64 << 10
    let last = max(0, bytes - block)
    var sample: [UInt8] = []
    for offset in [0, last / 2, last] { sample += try file.read(at: offset, count: block) }
    return String(sha256(bytes: sample).prefix(16))
}
