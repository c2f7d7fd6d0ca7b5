// Finds the processes on this host that belong to this agent's shards and may hold the dies. They have the agent's
// stamp in their environment. If a program has overwritten its environment with a title, its session identifies it.
//
// If the record of a shard is gone, for example because the state directory was emptied, the agent would never end the
// shard. Such a shard is reported as abandoned.

import Base
public import Doctor
import EventLoop
import Host

/// The processes of an agent's shards.
public struct OwnProcesses: Hashable, Sendable {
    /// The processes of known shards, sorted by pid.
    public internal(set) var processes: [Int32] = []
    /// Sorted by name.
    public internal(set) var abandoned: [AbandonedShard] = []

    /// Finds all processes with the agent's stamp, and those that belong to them. It reads all of /proc, so call it on
    /// another thread.
    public static func find(stateDirectory: String) -> OwnProcesses {
        guard let state = resolvedPath(stateDirectory) else { return OwnProcesses() }
        let table = ProcessTable()
        var found = OwnProcesses()
        for (shard, stamped) in stamped(with: state, in: table).sorted(by: { $0.key < $1.key }) {
            let all = belonging(to: stamped, in: table)
            if isKnown(shard, in: state) {
                found.processes += all
            } else {
                found.abandoned.append(
                    AbandonedShard(shard: shard, processes: all, command: command(toEnd: Set(all), in: table)))
            }
        }
        // The router of SGLang sets a title and has no child, so only its shim identifies it.
        for shard in (try? Files.list(ShardDirectory.all(in: state))) ?? [] {
            let directory = ShardDirectory(path: "\(ShardDirectory.all(in: state))/\(shard.name)")
            guard let shim = ShimClaim.read(from: directory)?.shim, shim.isAlive else { continue }
            found.processes += table.descendants(of: shim.processID).filter { !$0.isOver }.map(\.processID)
        }
        found.processes = Set(found.processes).sorted()
        return found
    }

    private static func stamped(with state: String, in table: ProcessTable) -> [String: [ProcessEntry]] {
        var found: [String: [ProcessEntry]] = [:]
        for entry in table.entries where !entry.hasEnded {
            let environment = entry.environment
            guard environment.contains("\(Stamp.state)=\(state)"),
                let shard = environment.first(where: { $0.hasPrefix("\(Stamp.shard)=") })
            else { continue }
            found[String(shard.dropFirst(Stamp.shard.count + 1)), default: []].append(entry)
        }
        return found
    }

    private static func belonging(to stamped: [ProcessEntry], in table: ProcessTable) -> [Int32] {
        let sessions = Set(stamped.map(\.session))
        let beside = table.entries.filter {
            sessions.contains($0.session) && $0.environment.isEmpty
        }
        let below = stamped.flatMap { table.descendants(of: $0.processID) }
        return Set((stamped + beside + below).filter { !$0.isOver }.map(\.processID)).sorted()
    }

    /// Whether the shard has a launch record.
    private static func isKnown(_ shard: String, in state: String) -> Bool {
        guard let shard = ShardID(directoryName: shard) else { return false }
        return Files.exists(ShardDirectory(state: state, shard: shard).launchFile)
    }

    /// The command that ends the processes. A running shim ends its engine and everything below it. The shim leads the
    /// session but has no stamp. If it is gone, the command names the sessions.
    private static func command(toEnd processes: Set<Int32>, in table: ProcessTable) -> String {
        let sessions = Set(table.entries.filter { processes.contains($0.processID) }.map(\.session))
        let shims = table.entries.filter {
            sessions.contains($0.processID) && !processes.contains($0.processID) && !$0.hasEnded
        }
        if !shims.isEmpty {
            return "kill " + shims.map { "\($0.processID)" }.joined(separator: " ")
        }
        return "pkill -KILL -s " + sessions.sorted().map { "\($0)" }.joined(separator: ",")
    }
}
