// Fault injection into the engine of a shard, for drills. Processes are identified by their process identity, which is
// checked again when the signal is sent. The shim reports the main process; the others are its descendants.

public import Base
import EventLoop
import Glibc
import Host

extension ShardHost {
    /// Injects a fault into the engine of a shard on this node. Reports the affected processes; none if its engine does
    /// not run. SIGKILL goes only to the main process, as when memory runs out. Other signals go to all processes.
    public func inject(
        _ shard: ShardID, signal: Int32, completion: @escaping ([Int32]) -> Void
    ) {
        guard let engine = engine(of: shard) else { return completion([]) }
        queue.compute(
            {
                let below =
                    signal == SIGKILL ? [] : ProcessTable().descendants(of: engine.processID)
                // Parents are stopped before their children, so that no new children start in the meantime.
                return ([engine] + below.map(\.identity)).filter { $0.send(signal: signal) }
                    .map(\.processID)
            },
            then: completion)
    }
}
