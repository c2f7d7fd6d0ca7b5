// All information about one launch of one shard is in one directory. So a restarted agent can find out what was
// started, by which shim, in which state it is, and what it has printed. Protocols/shim.md describes the files. A
// directory is used for one launch only.

public import Base

/// The directory of one shard: `<state>/shards/<ShardID>`.
public struct ShardDirectory: Hashable, Sendable {
    public let path: String

    public init(path: String) {
        self.path = path
    }

    /// `state` is the agent's state directory.
    public init(state: String, shard: ShardID) {
        self.init(path: "\(Self.all(in: state))/\(shard)")
    }

    /// The parent directory of all shards.
    static func all(in state: String) -> String { "\(state)/shards" }

    /// The launch record: ``ShardLaunch``. The shard exists as long as this file exists.
    var launchFile: String { path + "/launch.json" }
    /// The shim's process, or the note that none will start: ``ShimClaim``.
    var claimFile: String { path + "/shim.pid" }
    /// The status: ``ShimStatus``.
    var statusFile: String { path + "/status.json" }
    /// The schedulers that were found: ``SchedulerRecord``.
    var schedulerFile: String { path + "/schedulers.json" }
    var socketFile: String { path + "/shim.sock" }
    /// The messages of the shim itself, normally empty.
    var shimLogFile: String { path + "/shim.log" }
    var logDirectory: String { path + "/log" }

    /// The kernel limits the path of a Unix socket, and libuv would cut a longer one without an error.
    var isShortEnough: Bool { socketFile.utf8.count <= 107 }
}

extension ShardID {
    /// Parses the form of ``description``, such as `prefill-0.g3.r1`.
    public init?(directoryName name: String) {
        let parts = name.split(separator: ".", omittingEmptySubsequences: false)
        let group = parts.dropLast(2).joined(separator: ".")
        guard !group.isEmpty, !group.utf8.contains(UInt8(ascii: "/")),
            let generation = UInt64(parts[parts.count - 2].dropFirst()),
            let rank = Int(parts[parts.count - 1].dropFirst())
        else { return nil }
        self.init(
            group: GroupName(group),
            generation: Generation(generation), rank: NodeRank(rank))
        // This checks the letters g and r, and refuses numbers such as `+3` and `03`.
        guard description == name else { return nil }
    }
}
