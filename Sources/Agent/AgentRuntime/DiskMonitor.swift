// Supervision of the agent's own files. A slow flush delays this node's votes and log replication, and possibly the
// whole cluster. The agent reports this in its log and in `status`, where it stays for some minutes afterwards. If a
// write hangs, the store fails. If somebody removes files of the running agent, the agent writes them again.

import Base
import Doctor
import EventLoop
import Node
import Storage
import WireProtocol

/// Watches the state directory.
final class DiskMonitor {
    /// The beginning of the name under which the Raft state of a former cluster is kept.
    static let formerLogPrefix = "consensus" + DurableStore.asideMark
    /// How long a problem that is over stays in `status`.
    private static let noteLifetime = Duration.seconds(300)
    /// The shortest time between two log lines about slow writes.
    private static let slowLogInterval = Duration.seconds(60)
    private static let formerLogsInterval = Duration.seconds(60)

    private let loop: Loop
    private let node: NodeID
    private let stateDirectory: String
    private let store: DurableStore
    private let notes: AgentNotes
    private let log = AgentLog()
    private var noteTimer: LoopTimer?
    private var slowLogDue = Instant.zero
    private var formerLogsDue = Instant.zero
    /// When the current slow write began.
    private var slowWriteSince: WallTime?

    init(_ loop: Loop, of node: NodeID, stateDirectory: String, store: DurableStore, notes: AgentNotes) {
        self.loop = loop
        self.node = node
        self.stateDirectory = stateDirectory
        self.store = store
        self.notes = notes
    }

    func start() {
        store.watchSlowWrites { [weak self] in self?.noteSlowWrite($0) }
        store.onRestored = { [weak self] in
            guard let self else { return }
            notes.set(.disk, [.restored(directory: store.directory)])
            expireNoteLater()
        }
    }

    /// Checks that the store still has its directory, and can write there.
    func check(onFailure: @escaping (AgentError) -> Void) {
        store.checkDirectory { [notes] finding in
            switch finding {
            case .intact: notes.set(.directory, [])
            case .refusesWrites(let error):
                let problem = AgentProblem(
                    "the agent cannot write its state directory, and will end when it must write (\(error))",
                    remedy: StorageError.remedy(of: error))
                notes.set(.directory, [.trouble(problem)])
            case .failed(let error): onFailure(AgentError(error))
            }
        }
        noteFormerLogs()
    }

    /// The log of a former cluster may contain an operator's order that the current cluster lacks.
    private func noteFormerLogs() {
        guard loop.now >= formerLogsDue else { return }
        formerLogsDue = loop.now + Self.formerLogsInterval
        let kept = ((try? Files.list(stateDirectory)) ?? []).map(\.name)
            .filter { $0.hasPrefix(Self.formerLogPrefix) }.sorted()
        notes.set(.formerLogs, kept.map { .formerLog(directory: "\(stateDirectory)/\($0)") })
    }

    private func noteSlowWrite(_ write: SlowWrite) {
        let note: NodeNote
        switch write {
        case .lasts(let time):
            // The note names the start of the write, so it does not change every second. Each change would be sent to
            // the whole cluster.
            let since = slowWriteSince ?? loop.wallTime + (.zero - time)
            slowWriteSince = since
            noteTimer = nil
            note = .hangingWrite(directory: store.directory, since: since)
        case .over(let time):
            slowWriteSince = nil
            expireNoteLater()
            note = .slowWrite(directory: store.directory, milliseconds: Int(time.millisecondsRoundedUp))
        }
        notes.set(.disk, [note], logs: false)
        guard loop.now >= slowLogDue else { return }
        slowLogDue = loop.now + Self.slowLogInterval
        log(.warning, "\(note.text(on: node)): find out what else uses the disk")
    }

    private func expireNoteLater() {
        noteTimer = loop.after(Self.noteLifetime) { [notes] in notes.set(.disk, []) }
    }
}
