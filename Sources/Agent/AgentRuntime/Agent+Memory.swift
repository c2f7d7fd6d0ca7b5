// Keeps the Raft state of a former cluster in a renamed directory, so that the operator can still examine it.

import Base
import EventLoop
import Storage
import WireProtocol

extension Agent {
    static let keptMark = "consensus" + DurableStore.asideMark

    /// Shows a note for each kept directory. It may contain an operator's order that the current cluster lacks.
    func noteKeptMemories() {
        let directory = configuration.stateDirectory
        let kept = ((try? Files.list(directory)) ?? []).map(\.name)
            .filter { $0.hasPrefix(Self.keptMark) }.sorted()
        note(.memory, kept.map { .formerLog(directory: "\(directory)/\($0)") })
    }

    /// Renames the consensus directory of a stopped agent. The records of running shards stay.
    public static func setMemoryAside(_ configuration: AgentConfiguration) throws(AgentError) {
        do throws(StorageError) {
            try DurableStore.setAside(
                "\(configuration.stateDirectory)/consensus", at: Loop.wallTime)
        } catch {
            throw AgentError(error)
        }
    }
}
