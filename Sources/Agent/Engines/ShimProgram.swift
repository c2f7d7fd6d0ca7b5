// The command `shim DIRECTORY`. Only agents start it.

import CSystem
import EventLoop

/// The program of a shim.
public enum ShimProgram {
    /// Runs the engine of that directory until it ends.
    /// - Parameter arguments: only the shard's directory.
    /// - Returns: the exit code. It is 0 if the final status was written, however the engine ended.
    public static func run(arguments: [String]) -> Int32 {
        guard arguments.count == 1 else {
            complain("started with \(arguments), not with the directory of a shard")
            return 64
        }
        // A port or a lock that the agent passed on by mistake would stay in use as long as the engine runs.
        csystem_close_from(3)
        csystem_keep_memory_private()
        do {
            let loop = try Loop()
            let shim = try Shim(loop, directory: ShardDirectory(path: arguments[0]))
            withExtendedLifetime(shim) { loop.run() }
            return 0
        } catch {
            complain("\(error)")
            return 1
        }
    }
}
