// Fault injection into the engine of a shard, for drills. Processes are identified by their process identity, which is
// checked again when the signal is sent. The shim reports the main process; the others are its descendants.

public import Base
import EventLoop
import Glibc
import Host

/// A fault to inject.
public enum ShardBlow: Hashable, Sendable {
    /// Kill the main process, as the kernel does when memory runs out.
    case kill
    /// Stop all processes, as if they hung in a driver.
    case freeze
    /// Let the stopped processes continue.
    case thaw

    fileprivate var signal: Int32 {
        switch self {
        case .kill: SIGKILL
        case .freeze: SIGSTOP
        case .thaw: SIGCONT
        }
    }
}

extension ShardHost {
    /// Injects a fault into the engine of a shard on this node. Reports the affected processes; none if its engine does
    /// not run.
    public func strike(
        _ shard: ShardID, _ blow: ShardBlow, completion: @escaping ([Int32]) -> Void
    ) {
        guard let engine = engine(of: shard) else { return completion([]) }
        queue.compute(
            {
                let below =
                    blow == .kill ? [] : ProcessTable().descendants(of: engine.processID)
                // Parents are stopped before their children, so that no new children start in the meantime.
                return ([engine] + below.map(\.identity)).filter { $0.send(signal: blow.signal) }
                    .map(\.processID)
            },
            then: completion)
    }
}
