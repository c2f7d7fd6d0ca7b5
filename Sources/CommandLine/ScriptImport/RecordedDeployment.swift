// The recorded commands that belong together, the profile that is made of them, and the proof that it starts the same.

import Base
import Planning
import Profiles
import Shell
import YAML

struct RecordedDeployment {
    private(set) var commands: [FoundCommand] = []
    /// The scripts that have started them, as indices.
    private(set) var recordings: [Int] = []
    private let section: Recipe.Section

    /// Divides the commands in their order. A router or a benchmark belongs to the engines before it.
    static func all(in recordings: [ScriptRecording]) -> [RecordedDeployment] {
        var all: [RecordedDeployment] = []
        var early: [(FoundCommand, Int)] = []
        for (index, recording) in recordings.enumerated() {
            let section = recording.script.section
            for command in recording.commands {
                let isNew = all.last.map { $0.section != section || !$0.takes(command) } ?? true
                if command.program == .engine, isNew {
                    all.append(RecordedDeployment(section: section))
                }
                early.append((command, index))
                guard !all.isEmpty else { continue }
                for (command, index) in early {
                    all[all.count - 1].commands.append(command)
                    all[all.count - 1].recordings.append(index)
                }
                early = []
            }
        }
        return all
    }

    private var engines: [FoundCommand] { commands.filter { $0.program == .engine } }

    /// An engine is an alternative if it has other sizes than its role, or the place of another engine.
    private func takes(_ new: FoundCommand) -> Bool {
        engines.allSatisfy { old in
            guard old.role == new.role else { return old.role != .mixed && new.role != .mixed }
            return old.sizes == new.sizes && (old.place.file != new.place.file || old.seat != new.seat)
        }
    }

    /// For example `r.md:3: mixed on 2 nodes`.
    var title: String {
        let roles = engines.grouped(by: \.role).map {
            "\($0.key) on \(counted(max($0.members.count, $0.members[0].nodes), "node"))"
        }
        let facts = ["Model", "Dataset", "TPOT"].compactMap { section.facts[$0] }
        return "line \(line): " + (roles + facts).joined(separator: ", ")
    }

    var line: Int { engines.first?.place.line ?? 1 }

    func effects(_ all: [ScriptRecording]) -> ScriptEffects {
        let own = recordings.uniqued.map { all[$0] }
        let runs = own.filter { $0.commands.contains { $0.program == .engine } }.flatMap(\.runs)
        var effects = ScriptEffects(commands: commands, facts: section.facts)
        effects.governor = runs.compactMap(\.governor).first
        effects.sysctl = runs.flatMap(\.sysctl).grouped(by: \.name).compactMap(\.members.last)
        effects.unset = runs.flatMap(\.unset).uniqued
        effects.hosts = (own.flatMap(\.hosts) + engines.compactMap(\.address)).uniqued
        return effects
    }

    // MARK: - The comparison

    /// One setting that the profile renders in another way than bash recorded it.
    struct Difference {
        let command: FoundCommand
        let name: String
        let recorded, rendered: String?

        var text: String {
            """
            \(name) of \(command.role) is \(recorded ?? "absent") in the script, \
            and \(rendered ?? "absent") in the profile
            """
        }
    }

    /// Renders the profile on the addresses of the script, and compares every engine.
    func differences(from profile: Profile) throws(PlanFailure) -> [Difference] {
        let count = profile.roles.map { $0.groups * $0.nodes }.reduce(0, +)
        let nodes = (0..<count).map { "198.19.\($0 / 100 + 100).\($0 % 100 + 100)" }
        let plan = try profile.plan(on: nodes.map { Candidate(node: NodeID($0), address: $0) })
        var pairs: [(command: FoundCommand, group: Assignment, rank: Int)] = []
        for role in profile.roles {
            let planned = plan.groups.filter { $0.role == role.role }
            for (group, members) in zip(planned, engines.groups(of: role.role)) {
                pairs += members.enumerated().map { index, command in
                    (command, group, min(command.rank ?? index, group.ranks.count - 1))
                }
            }
        }
        return pairs.flatMap { command, group, rank in
            let own = group.ranks[rank].address
            // The other ranks name rank 0, and all engines name the node of the transfer store.
            let addresses = [
                (own, command.address), (group.ranks[0].address, command.master),
                (group.store?.host ?? "none", pairs.first?.command.address),
            ]
            let interface = command.environment.first { $0.name.hasSuffix("_SOCKET_IFNAME") }?.value
            let spec = LaunchSpec.make(
                profile: profile, modelPath: engines[0].value(Flag.model) ?? "", group: group,
                rank: NodeRank(rank), interface: String((interface ?? "").trimmingPrefix("=")))
            func translated(_ text: String) -> String {
                addresses.reduce(text) { text, pair in
                    pair.1.map { text.replacing(pair.0, with: $0) } ?? text
                }.replacing(#/198\.19\.\d+\.\d+/#, with: "<an address from the plan>")
            }
            let ours = FoundCommand(
                spec.argv.map(translated), at: command.place, host: nil,
                environment: spec.environment.map { NamedValue($0.name, translated($0.value)) },
                source: spec.source)
            let (recorded, rendered) = (command.settings, ours?.settings ?? [])
            return (recorded + rendered).map(\.name).uniqued.filter { recorded[$0] != rendered[$0] }.map {
                Difference(command: command, name: $0, recorded: recorded[$0], rendered: rendered[$0])
            }
        }
    }
}
