// Finds out from its directory what happened to a shard whose shim is not connected.

import Base
import EventLoop
import Glibc
import Host
import Supervision

/// The state of a shard according to its files and the process table. Create this on another thread, as it may read
/// much.
enum ShardExamination: Sendable {
    /// No shim has claimed the launch yet.
    case unclaimed
    /// The shim runs. It may not listen yet and may not have started the engine yet.
    case alive(shim: ProcessIdentity, engine: ProcessIdentity?)
    case ended(ShimStatus, logTail: [String])
    /// The shim died without a final status. `killed` are the remaining processes, which have just been sent SIGKILL;
    /// empty if none is left.
    case orphaned(killed: [Int32], stopRequested: Bool, logTail: [String])

    /// `known`: the shim that was last seen alive. It is used if the claim file is gone.
    init(_ directory: ShardDirectory, shard: ShardID, stateDirectory: String, known: ProcessIdentity? = nil) {
        guard let claim = ShimClaim.read(from: directory) ?? known.map({ ShimClaim(shim: $0) }) else {
            self = .unclaimed
            return
        }
        if let identity = claim.shim, identity.isAlive {
            let engine = ShimStatus.read(from: directory)?.engine
            self = .alive(shim: identity, engine: engine)
            return
        }
        // The shim is dead, so the status file no longer changes.
        let status = ShimStatus.read(from: directory)
        let lines = (try? LogReader(directory).tail(lines: ShardReport.logTailLines)) ?? []
        let logTail = ShardReport.logTail(of: lines)
        if var status, status.phase == .ended || claim.isOfEarlierBoot {
            if status.phase != .ended, let touched = Files.modificationTime(of: directory.statusFile) {
                status.endedAt = min(EndTime(touched + ShimStatus.touchInterval), .now)
            }
            // A shutdown signals all processes, so their exit says nothing about the engine.
            if claim.isOfEarlierBoot {
                status.exit = nil
                status.isStopRequested = false
            }
            self = .ended(status, logTail: logTail)
            return
        }
        let leftovers = Leftovers(shard: shard, stateDirectory: stateDirectory, shim: claim.shim)
        self = .orphaned(killed: leftovers.killAll(), stopRequested: status?.isStopRequested ?? false, logTail: logTail)
    }
}
