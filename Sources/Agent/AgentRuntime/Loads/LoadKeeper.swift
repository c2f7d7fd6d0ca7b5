// What this host keeps from one load to the next: the history of its starts, the compile cache, and the weights in the
// page cache. A launch waits for none of these.

import Base
import ClusterState
import Diagnosis
import Engines
import EventLoop
import Host
import Node
import Planning
import Profiles
import Supervision

/// Keeps the history of starts in its file, and reports it to the node machine.
final class LoadKeeper {
    private let driver: NodeDriver
    private let configuration: AgentConfiguration
    private let file: String
    private let queue: FileQueue
    private let log = AgentLog()
    private var history = StartHistory()
    private var written = StartHistory()
    private var reported = LoadReport()
    private var warmer: WeightWarmer?

    init(_ driver: NodeDriver, _ configuration: AgentConfiguration) {
        self.driver = driver
        self.configuration = configuration
        file = "\(configuration.stateDirectory)/starts.json"
        queue = FileQueue(driver.loop)
        guard Files.exists(file) else { return }
        do throws(RecordError) {
            history = try Record.read(file)
            written = history
        } catch {
            log(.warning, "the times of earlier starts are lost: \(error)")
        }
    }

    /// `launcher` is the command that starts this program.
    func start(launcher: [String]) {
        guard configuration.warmsWeights else { return }
        warmer = WeightWarmer(driver.loop, root: configuration.root, launcher: launcher)
    }

    func close() { warmer.take()?.follow(nil) }

    /// Records a launch.
    /// - Returns: the name of its compile cache. Nil unless the agent starts SGLang itself.
    func launches(_ shard: ShardID, _ engine: EngineKind, toolchain: [String]) -> String? {
        guard shard.group.role?.isEngine == true else { return nil }
        history.launched(shard, toolchain: toolchain, in: driver.machine.state, at: driver.loop.wallTime)
        update()
        // Groups may share a node, and the other engine uses its cache.
        let engines = driver.machine.state.running.filter {
            $0.role.isEngine && $0.has(driver.machine.configuration.local)
        }
        if engines.count == 1 { removeOldCaches() }
        return engine.isSGLang ? history.cache : nil
    }

    private func removeOldCaches() {
        let cache = CompileCache(state: configuration.stateDirectory, name: history.cache)
        queue.run({ () throws(UVError) in try cache.removeOthers() }) { [log] in
            guard case .failure(let error) = $0 else { return }
            log(.warning, "an old compile cache is no longer used, but remains: \(error)")
        }
    }

    func logged(_ phases: [PhaseStart], by shard: ShardID) { history.logged(phases, by: shard) }

    /// Call this every few seconds, and when the agreed state has changed.
    func update() {
        warmer?.follow(driver.machine.weightWarming)
        history.settle(in: driver.machine.state, at: driver.loop.wallTime)
        if history != written { write() }
        let report = LoadReport(starts: history.starts, weights: warmer?.state)
        guard report != reported else { return }
        reported = report
        driver.give(.loadsChanged(report))
    }

    private func write() {
        written = history
        queue.run({ [history, file] () throws(UVError) in try Record(history).write(to: file) }) {
            [log] in
            guard case .failure(let error) = $0 else { return }
            log(.warning, "the times of the last starts cannot be stored: \(error)")
        }
    }
}
