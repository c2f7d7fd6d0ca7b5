// The logs of the shards on this host. Their findings and their progress are inputs of the node machine.

import Base
import ClusterState
import Diagnosis
import Engines
import EventLoop
import Glibc
import Node
import Supervision
import Synchronization
import WireProtocol

/// Follows the logs of running shards, and reads logs for operators.
final class ShardLogs {
    private let driver: NodeDriver
    private let stateDirectory: String
    private let notes: AgentNotes
    private let queue: FileQueue
    /// Why the logs of a shard cannot be read. Supervision continues without them but knows less.
    private var errors: [ShardID: String] = [:]
    var onPhases: ([PhaseStart], ShardID) -> Void = { _, _ in }
    private(set) lazy var watch = LogWatch(
        driver.loop, stateDirectory: stateDirectory,
        onChange: { [driver, weak self] shard, account in
            self?.onPhases(account.phases, shard)
            // The report of a shard that has ended has no progress, so the findings carry the phase.
            let phase =
                account.progress.map {
                    [LogFinding(phase: $0.phase, survivedUntil: account.survivedUntil)]
                } ?? []
            driver.give(.logFound(shard, account.findings + account.hostFacts + phase))
            if let progress = account.progress { driver.give(.shard(shard, .progressed(progress))) }
        }, onProblem: { [weak self] in self?.note(of: $0, error: $1) })

    init(_ driver: NodeDriver, stateDirectory: String, notes: AgentNotes) {
        self.driver = driver
        self.stateDirectory = stateDirectory
        self.notes = notes
        queue = FileQueue(driver.loop)
    }

    func forget(_ shard: ShardID) { note(of: shard, error: nil) }

    private func note(of shard: ShardID, error: String?) {
        errors[shard] = error
        notes.set(.logs, errors.sorted { $0.key < $1.key }.map { .unreadableLogs($0, error: $1) })
    }

    func read(_ name: String, lastLines: Int, from: UInt64?, completion: @escaping (PeerAnswer) -> Void) {
        if name == driver.machine.configuration.local.agentLogName {
            let piece = AgentLog.recent.withLock { $0.piece(lastLines: lastLines, from: from) }
            return completion(.log(text: piece.text, next: piece.next))
        }
        guard let shard = ShardID(directoryName: name) else {
            return completion(.refused(.neverStarted(shard: name)))
        }
        let reader = LogReader(state: stateDirectory, shard: shard)
        let state = driver.machine.state
        let isOld = shard.generation < state.record(of: shard.group).lastGeneration
        let mayHaveRun = isOld || state.instance(shard.id)?.hasLoaded == true
        queue.run(
            { () throws(UVError) in try reader.piece(lastLines: lastLines, from: from) },
            completion: { result in
                switch result {
                case .success(let piece): completion(.log(text: piece.text, next: piece.next))
                case .failure(let error) where error.code == -ENOENT && from != nil:
                    // A reader that continues from an offset waits for the log to appear.
                    completion(.log(text: "", next: 0))
                case .failure(let error) where error.code == -ENOENT && mayHaveRun:
                    let why =
                        "it was deleted, or the rank never started. "
                        + "A node keeps the logs of three generations, and that of the last failure"
                    completion(.refused(.unreadableLog(shard, error: why)))
                case .failure(let error) where error.code == -ENOENT:
                    completion(.refused(.neverStarted(shard: name)))
                case .failure(let error):
                    completion(.refused(.unreadableLog(shard, error: "\(error)")))
                }
            })
    }
}
