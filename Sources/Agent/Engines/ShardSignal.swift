// Fault injection into the engine of a shard, for drills, and its stacks. Processes are identified by their process
// identity, which is checked again when the signal is sent. The shim reports the main process; the others are its
// descendants.

public import Base
import EventLoop
import Glibc
public import Host

extension ShardHost {
    /// Saves the stacks of the engine's main process and of SGLang's children. `report` gets the place or the error.
    public func saveStacks(of shard: ShardID, with dumper: StackDumper, report: @escaping (String) -> Void) {
        guard let engine = engine(of: shard) else { return }
        let file = ShardDirectory(state: stateDirectory, shard: shard).stacksFile
        queue.compute({
            let children = ProcessTable().descendants(of: engine.processID)
            return [ProcessEntry(processID: engine.processID)].compactMap { $0 }
                + children.filter { $0.name.hasPrefix("sglang::") }.prefix(64)
        }) { [queue] processes in
            dumper.dump(processes) { text in
                queue.run({ () throws(UVError) in
                    try Files.replace(file, with: Array(text.utf8), permissions: 0o600)
                }) {
                    switch $0 {
                    case .success: report("are in \(file)")
                    case .failure(let error): report("cannot be saved: \(error)")
                    }
                }
            }
        }
    }

    /// Injects a fault into the engine of a shard on this node. Reports the affected processes; none if its engine does
    /// not run. SIGKILL goes only to the main process, as when memory runs out. Other signals go to all processes.
    public func inject(_ shard: ShardID, signal: Int32, completion: @escaping ([Int32]) -> Void) {
        guard let engine = engine(of: shard) else { return completion([]) }
        queue.compute(
            {
                let below = signal == SIGKILL ? [] : ProcessTable().descendants(of: engine.processID)
                // Parents are stopped before their children, so that no new children start in the meantime.
                return ([engine] + below.map(\.identity)).filter { $0.send(signal: signal) }.map(\.processID)
            },
            then: completion)
    }
}
