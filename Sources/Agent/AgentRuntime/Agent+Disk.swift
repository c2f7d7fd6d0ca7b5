// Supervision of the agent's own files. A slow flush delays this node's votes and log replication, and possibly the
// whole cluster. The agent reports this in its log and in `status`, where it stays for some minutes afterwards. If a
// write hangs, the store fails. If somebody removes files of the running agent, the agent writes them again.

import Base
import ClusterState
import ControlAPI
import Doctor
import EventLoop
import Node
import Storage
import WireProtocol

extension Agent {
    /// How often the agent checks its files at most. An idle node has a tick every two seconds.
    private static let keepInterval = Duration.milliseconds(1500)
    /// How long a problem that is over stays in `status`.
    private static let diskNoteLasts = Duration.seconds(300)
    /// The shortest time between two log lines about slow writes.
    private static let slowLogPause = Duration.seconds(60)

    func diskIsSlow(_ write: SlowWrite) {
        let note: NodeNote
        switch write {
        case .lasts(let time):
            // The note names the start of the write, so it does not change every second. Each change would be sent to
            // the whole cluster.
            let since = slowWriteSince ?? loop.wallTime + (.zero - time)
            slowWriteSince = since
            diskNoteTimer = nil
            note = .hangingWrite(directory: store.directory, since: since)
        case .over(let time):
            slowWriteSince = nil
            forgetDiskNoteLater()
            note = .slowWrite(
                directory: store.directory, milliseconds: Int(time.millisecondsRoundedUp))
        }
        self.note(.disk, [note], logs: false)
        guard loop.now >= slowLogDue else { return }
        slowLogDue = loop.now + Self.slowLogPause
        log(.warning, "\(note.text(on: own.node)): find out what else uses the disk")
    }

    private func forgetDiskNoteLater() {
        diskNoteTimer = loop.after(Self.diskNoteLasts) { [weak self] in self?.note(.disk, []) }
    }

    // MARK: - Files that are removed

    /// Called with every tick of the node, so it needs no timer of its own.
    func keepFiles() {
        guard loop.now >= keepDue else { return }
        keepDue = loop.now + Self.keepInterval
        store.checkDirectory { [weak self] finding in
            switch finding {
            case .sound: self?.note(.directory, nil)
            case .refusesWrites(let error):
                self?.note(
                    .directory,
                    AgentTrouble(
                        "the agent cannot write its state directory, and will end when it must write (\(error))",
                        remedy: StorageError.cure(of: error)))
            case .failed(let error): self?.fail(AgentError(error))
            }
        }
        keepSocket()
    }

    func directoryWasRestored() {
        note(.disk, [.restored(directory: store.directory)])
        forgetDiskNoteLater()
    }

    /// Opens the control socket again if its file was removed. Clients find the agent only through that file.
    private func keepSocket() {
        guard let index = control.firstIndex(where: { !$0.isInPlace }) else { return }
        do throws(AgentError) {
            let server = try openSocket()
            control[index].close()
            control[index] = server
            note(.socket, nil)
            log(
                .warning,
                "\(configuration.controlSocket) was removed; the agent listens there again")
        } catch {
            note(
                .socket,
                AgentTrouble(
                    "the control socket was removed, and the agent cannot create it again: \(error.problem)",
                    remedy: error.remedy ?? ""))
        }
    }

    private func note(_ subject: NoteSubject, _ trouble: AgentTrouble?) {
        note(subject, trouble.map { [.trouble($0)] } ?? [])
    }
}
