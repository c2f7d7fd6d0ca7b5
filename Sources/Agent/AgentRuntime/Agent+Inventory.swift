// Publishes the inventory. The agent collects the inventory at the start and every hour, and checks the dies every
// minute. Changes are spread by gossip. Notes about problems that do not prevent serving appear in the status of every
// agent.

import Ascend
import Base
import ClusterState
import Doctor
import Engines
import EventLoop
import Host
import Node
import Planning
import WireProtocol

/// The subject of a note. Each subject has one list of notes. They are shown in this order.
enum NoteSubject: Int, CaseIterable {
    case environment, tuning, directory, socket, disk, memory, processes, abandoned, logs, webhooks
    case entries
}

extension Agent {
    private static let pollInterval = Duration.seconds(60)
    private static let abandonedInterval = Duration.seconds(2)
    /// The whole inventory is collected again after this many checks.
    private static let pollsPerInventory = 60

    /// Collects the inventory now and then regularly.
    func watchInventory() {
        takeDigest()
        noteKeptMemories()
        var polls = 0
        inventoryTimer = loop.every(Self.pollInterval) { [weak self] in
            guard let self else { return }
            polls += 1
            self.noteKeptMemories()
            if polls % Self.pollsPerInventory == 0 { return self.takeDigest() }
            // A change of the dies is sent to all nodes at once. The leader gets the whole inventory when it is
            // complete.
            self.examiner.updateDigest { [weak self] digest, isNew in
                guard isNew, let self else { return }
                self.give(.inventoried(digest))
                self.takeDigest()
            }
        }
    }

    private func takeDigest() {
        examiner.takeDigest(weights: configuration.modelPath) { [weak self] inventory in
            self?.give(.inventoried(inventory.digest, document: Document(inventory)))
        }
    }

    /// Notes engines from an earlier run whose records are gone with the state directory. They may still serve, but
    /// block the ports for the next launch. Only an operator can decide what to do.
    func noteAbandonedShards() {
        examiner.findOwnProcesses(configuration.stateDirectory) { [weak self] found in
            guard let self else { return }
            // A shard is no longer abandoned if its shim has written the record again. Adopt such a shard.
            let now = Set(found.abandoned.map(\.shard))
            for name in self.abandoned.subtracting(now).sorted() {
                guard let shard = ShardID(directoryName: name),
                    let launch = self.shards?.adopt(shard)
                else { continue }
                self.inherit(launch)
            }
            self.abandoned = now
            // Check again soon, so that the advice disappears when the engines have ended.
            self.abandonedTimer =
                found.abandoned.isEmpty
                ? nil
                : self.loop.after(Self.abandonedInterval) { [weak self] in
                    self?.noteAbandonedShards()
                }
            self.note(
                .abandoned,
                found.abandoned.map { .abandoned(shard: $0.shard, command: $0.command) })
        }
    }

    /// Replaces the note on that subject. `logs` is false if the caller logs it itself.
    func note(_ subject: NoteSubject, _ new: [NodeNote], logs: Bool = true) {
        guard notes[subject, default: []] != new else { return }
        notes[subject] = new
        if logs { for note in new { log(.warning, note.text(on: own.node)) } }
        give(.noted(allNotes))
    }

    var allNotes: [NodeNote] { NoteSubject.allCases.flatMap { notes[$0] ?? [] } }

    // MARK: - The environment of engines

    /// The scripts that the current deployment sources; empty if engines inherit the agent's environment.
    private var sources: [String] {
        guard sourcesOnHost else { return [] }
        return shardsOfPlan().map(\.spec.source).first { !$0.isEmpty } ?? []
    }

    /// Whether the agent sources the scripts for its engines. The scripts of a container are in its image.
    private var sourcesOnHost: Bool {
        configuration.ascendEnvironment == .source && engine != .rehearsal && engine.image == nil
    }

    /// The engine of the replicated deployment.
    var engine: EngineKind { machine.allowedDeployment?.engine ?? configuration.engine }

    /// Sources the scripts if they have changed. This happens before a launch and not during it, so that a launched
    /// shard can be stopped at once.
    func prepareEnvironment(completion: @escaping () -> Void) {
        let sources = self.sources
        guard !sources.isEmpty else {
            note(.environment, [])
            return completion()
        }
        examiner.engines.make(from: sources) { [weak self] made in
            self?.note(.environment, Self.notes(on: made))
            completion()
        }
    }

    private static func notes(on made: Fact<EngineEnvironment>) -> [NodeNote] {
        switch made {
        case .known(let environment):
            return environment.missing.map { .missingScript(path: $0) }
        case .unknown(let gap):
            return [.unsourcedScripts(error: "\(gap)", areInstalled: gap.kind != .notInstalled)]
        }
    }

    /// The whole environment of a launch; nil if the engine inherits the agent's and sources the scripts itself.
    func base(for spec: LaunchSpec) -> [NamedValue]? {
        guard sourcesOnHost,
            !spec.source.isEmpty
        else { return nil }
        switch examiner.engines.current {
        case .known(let made) where made.sources == spec.source:
            return made.variables
        case .unknown(let gap) where gap.kind == .notInstalled:
            // There are no scripts. An engine that tried to source them would fail.
            return [NamedValue](byName: environment)
        case .known, .unknown, nil: return nil
        }
    }
}
