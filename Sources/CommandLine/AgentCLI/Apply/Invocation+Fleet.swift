// Turns the arguments of a command into the values that `Fleet` takes.

import AgentRuntime
import Base
import Fleet
import Shell

extension Invocation {
    /// The nodes of --nodes, or else those of the file.
    func nodeEntries() throws -> [NodeEntry] {
        let entries = try arguments[.hosts].map { try $0.split(separator: ",").map(nodeEntry) } ?? access.file().nodes()
        guard !entries.isEmpty, entries.map(\.name) == entries.map(\.name).uniqued else {
            throw misuse("the list of nodes is empty, or names a node twice")
        }
        return entries
    }

    /// Refuses nodes of another cluster. With --nodes, the operator has chosen the hosts, and no file counts.
    func checkIdentity(of nodes: [RemoteNode]) throws {
        if !arguments.has(.hosts) { try nodes.checkIdentity(access.file()) }
    }

    func nodeEntry(_ word: Substring) throws -> NodeEntry {
        let login = String(word.prefix { $0 != "=" })
        let name = String(login.split(separator: "@").last ?? "")
        let address = NumericAddress(String(word.dropFirst(login.count + 1)))
        guard name.isSafeName, address != nil || !word.contains("=") else {
            throw misuse("a node is [USER@]HOST[=ADDRESS], not \"\(word)\"")
        }
        return NodeEntry(name: name, address: address?.text, login: login)
    }

    func programFiles(in archives: some Sequence<String>) -> ProgramFiles {
        let parser = ArgumentParser.glmAgent
        return ProgramFiles(
            archives: Array(archives), manual: parser.manualPage(version: programVersion),
            completions: parser.completions(for: .bash))
    }

    func update(_ changes: [NodeChange], on nodes: [RemoteNode], limit: Duration? = nil) throws -> FleetUpdate {
        FleetUpdate(
            changes, on: nodes, for: arguments.command.name, limit: try limit ?? min(waitLimit(), .seconds(120)),
            lock, console)
    }
}
