// Whoever can change agent.yaml, or a file that it names, chooses the programs that the agent starts. So the agent
// refuses such a file if other users can write it, or can replace it through a directory above it.

import Glibc

/// Reads a file of the agent's own configuration.
/// - Throws: why it cannot be read, or the command that protects it.
func readTrustedFile(_ path: String) throws(FileReadError) -> ConfigurationFile {
    let file = try readConfigurationFile(path)
    // A link can be replaced where it lies, and its target too.
    let parts = path.split(separator: "/")
    let start = path.hasPrefix("/") ? "/" : "./"
    let steps = (0...parts.count).map { start + parts.prefix($0).joined(separator: "/") }
    guard let open = steps.reversed().flatMap(withDirectories).first(where: isWritableByOthers) else {
        return file
    }
    throw FileReadError(
        path: path,
        reason: "other users can write \(open), and so choose what the agent runs; " + "run: chmod go-w \(open)",
        kind: .unprotected)
}

/// The path without links, and the directories above it.
private func withDirectories(_ path: String) -> [String] {
    guard let resolved = realpath(path, nil) else { return [] }
    defer { free(resolved) }
    let parts = String(cString: resolved).split(separator: "/")
    return (0...parts.count).reversed().map { "/" + parts.prefix($0).joined(separator: "/") }
}

private func isWritableByOthers(_ path: String) -> Bool {
    var (file, system) = (stat(), statvfs())
    guard stat(path, &file) == 0, statvfs(path, &system) == 0 else { return false }
    // Kubernetes mounts a ConfigMap read-only, in a directory with the mode 0777.
    if system.f_flag & UInt(ST_RDONLY) != 0 { return false }
    // In a directory such as /tmp, only the owner of a file can replace it.
    if file.st_mode & S_IFMT == S_IFDIR, file.st_mode & S_ISVTX != 0 { return false }
    // Where each user has a group of its own, the usual umask lets that group write.
    let isOwnGroup = [0, file.st_uid, getegid()].contains(file.st_gid)
    return file.st_mode & (isOwnGroup ? S_IWOTH : S_IWOTH | S_IWGRP) != 0
}
