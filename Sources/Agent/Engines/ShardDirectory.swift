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
    /// The stacks of the engine when it last seemed to hang. They are kept as long as the log.
    var stacksFile: String { logDirectory + "/stacks.txt" }
    var socketFile: String { path + "/shim.sock" }
    /// The messages of the shim itself, normally empty.
    var shimLogFile: String { path + "/shim.log" }
    var logDirectory: String { path + "/log" }

    /// The kernel limits the path of a Unix socket, and libuv would cut a longer one without an error.
    var isShortEnough: Bool { socketFile.utf8.count <= 107 }
}
