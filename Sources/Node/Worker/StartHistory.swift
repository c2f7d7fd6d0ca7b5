// The last starts of engines on one node, and the compile cache that the next one gets. The agent keeps this value in a
// file, so it survives a restart of the agent and of the host.

public import Base
public import ClusterState
public import Diagnosis
import Profiles
public import Supervision

/// The starts of one node.
public struct StartHistory: JSONInlined, Hashable, Sendable {
    /// The last two starts, and the last one that served. Oldest first.
    public private(set) var starts: [StartRecord] = []
    /// The name of the directory with the compile caches of the last start.
    public private(set) var cache = ""
    /// What that start ran. torchair does not notice that its cache belongs to another model or other arguments.
    private var cacheKey = ""

    public init() {}

    /// Records a launch. It keeps the compile cache unless the start before it may have damaged that. `toolchain`
    /// names the versions of all else that compiles.
    public mutating func launched(
        _ shard: ShardID, toolchain: [String] = [], in state: ReplicatedState, at time: WallTime
    ) {
        settle(in: state, at: time)
        if let last = starts.last, last.shard == shard, last.end == nil { return }
        let instance = state.instance(shard.id)
        let engine: [String?] = [
            instance?.revision.description, shard.group.role?.rawValue, instance?.sglang?.description,
        ]
        let key: String = (engine.compactMap { $0 } + toolchain).joined(separator: " ")
        // A start without a known end counts as failed, because it may have left a partial cache.
        let lastOutcome = starts.last?.end?.outcome ?? .failed
        if key != cacheKey || lastOutcome == .failed {
            cache = "\(time.millisecondsSinceEpoch)"
            cacheKey = key
        }
        let served = starts.last { $0.end?.outcome == .served }
        starts = [served, starts.last].compactMap { $0 }.uniqued.filter { $0.shard != shard }
        starts.append(StartRecord(shard, launchedAt: time))
    }

    /// Records the phases that a log shows. A restarted agent reads the log again, and perhaps only its end. So a known
    /// phase keeps its time.
    public mutating func logged(_ phases: [PhaseStart], by shard: ShardID) {
        guard let index = starts.firstIndex(where: { $0.shard == shard }) else { return }
        if let lastKnown = starts[index].phases.last?.phase {
            starts[index].phases += phases.filter { lastKnown < $0.phase }
        } else {
            starts[index].phases = phases
        }
    }

    /// Records the ends of the starts that the agreed state has.
    public mutating func settle(in state: ReplicatedState, at now: WallTime) {
        for index in starts.indices where starts[index].end == nil {
            starts[index].end = state.endOfStart(starts[index].shard.id, at: now)
        }
    }
}

extension ReplicatedState {
    /// Nil while the generation loads, and while this state is older than its launch.
    fileprivate func endOfStart(_ id: InstanceID, at now: WallTime) -> StartRecord.End? {
        for event in events where event.generation == id.generation && event.group == id.group {
            switch event.content {
            case .ready: return .init(.served, at: event.time)
            case .retired: return .init(.stopped, at: event.time)
            case .ended(_, _, let cause):
                return .init(cause.reason.leavesEngineHealthy ? .stopped : .failed, at: event.time)
            default: break
            }
        }
        // The event list has dropped the event.
        if let time = instance(id)?.servesSince { return .init(.served, at: time) }
        if instance(id)?.isRunning == true { return nil }
        let wasLaunched = record(of: id.group).lastGeneration >= id.generation
        return wasLaunched ? .init(.failed, at: now) : nil
    }
}
