// How much page cache a process can keep. The kernel charges the page cache to the cgroup of the reader, so the limit
// of a systemd unit or of a container counts too.

/// Nine tenths of the memory that is free or holds only cached files, in bytes. Nil if /proc/meminfo does not tell it.
/// `read` returns the text of a file.
func pageCacheRoom(reading read: @escaping (String) -> String?) -> Int? {
    func rows(_ path: String) -> [[Substring]] {
        (read(path) ?? "").split(separator: "\n").map { $0.split(separator: " ") }
    }
    func number(_ name: Substring, in rows: [[Substring]]) -> Int? {
        rows.first { $0.first == name }?.dropFirst().first.flatMap { Int($0) }
    }
    guard let kibibytes = number("MemAvailable:", in: rows("/proc/meminfo")) else { return nil }
    var room = kibibytes << 10
    for (directory, version) in cgroups(in: read("/proc/self/cgroup") ?? "") {
        let value = { (file: String) in
            rows("\(directory)/\(file)").first?.first.flatMap { Int($0) }
        }
        guard let limit = version.limits.compactMap(value).min() else { continue }
        let statistics = rows("\(directory)/memory.stat")
        let files = version.files.compactMap { number($0, in: statistics) }.reduce(0, +)
        room = min(room, limit - max(0, (value(version.usage) ?? 0) - files))
    }
    return max(0, room) / 10 * 9
}

/// The names of the memory controller in one version of cgroups.
private struct CgroupVersion {
    let mount: String
    let limits: [String]
    let usage: String
    /// The lines of memory.stat that count cached files.
    let files: [Substring]

    static let first = CgroupVersion(
        mount: "/sys/fs/cgroup/memory", limits: ["memory.limit_in_bytes"],
        usage: "memory.usage_in_bytes", files: ["total_active_file", "total_inactive_file"])
    static let second = CgroupVersion(
        mount: "/sys/fs/cgroup", limits: ["memory.max", "memory.high"], usage: "memory.current",
        files: ["active_file", "inactive_file"])
}

/// The cgroups of a process with all their ancestors. A container has its own cgroup at the top of the mount.
private func cgroups(in text: String) -> [(String, CgroupVersion)] {
    text.split(separator: "\n").flatMap { line -> [(String, CgroupVersion)] in
        let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        guard fields.count == 3, fields[1].isEmpty || fields[1].split(separator: ",").contains("memory")
        else { return [] }
        let version = fields[1].isEmpty ? CgroupVersion.second : .first
        let parts = fields[2].split(separator: "/")
        return (0...parts.count).map {
            (version.mount + parts.prefix($0).map { "/\($0)" }.joined(), version)
        }
    }
}
