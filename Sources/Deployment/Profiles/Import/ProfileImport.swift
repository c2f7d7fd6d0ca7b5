// Makes a profile that starts the commands that a recipe would start.

public import Base
public import YAML

/// Receives a line of a recipe and why a person must look at it.
public typealias RecipeReport = (_ place: SourceLocation, _ message: String) -> Void

/// What the scripts of one deployment set and start on all nodes together.
public struct ScriptEffects {
    let commands: [FoundCommand]
    /// What the page says, such as `Model` and `Cards`.
    let facts: [String: String]
    public var governor: String?
    public var sysctl: [NamedValue] = []
    public var unset: [String] = []
    /// The addresses of the nodes.
    public var hosts: [String] = []

    public init(commands: [FoundCommand], facts: [String: String]) {
        (self.commands, self.facts) = (commands, facts)
    }
}

extension Profile {
    /// The profile of a recipe. Its deviations are the differences from the recipe.
    ///
    /// - Parameters:
    ///   - effects: the commands. At least one is an engine.
    ///   - name: the name of the new profile.
    ///   - report: receives what a person must complete.
    public init(importing effects: ScriptEffects, name: String, report: RecipeReport) {
        let engines = effects.commands.filter { $0.program == .engine }
        let (engine, facts) = (engines[0], effects.facts)
        let hardware = facts["Hardware"] ?? "Atlas 800I A3"
        let hasSingleDie = !hardware.contains("A3") && hardware.contains(/A2|950/)
        self.init(
            name: name, model: facts["Model"] ?? engine.value(["--served-model-name"]) ?? name,
            hardware: hardware, cards: 1, devicesPerCard: hasSingleDie ? 1 : 2,
            quantization: facts["Quantization"], command: engine.command,
            sysctl: effects.sysctl, governor: effects.governor, unset: effects.unset,
            source: engines.flatMap(\.source).uniqued)
        for other in engines where other.command != command {
            report(other.place, "command is the same for all engines of a profile: \(command.joined(separator: " "))")
        }
        for other in engines where other.source != source {
            report(other.place, "source is the same for all engines of a profile: \(source.joined(separator: " "))")
        }
        addRoles(effects, report)
        addServices(effects, report)
        cards = cardsInUse
        if let stated = facts["Cards"].flatMap({ Int($0) }), stated != cards {
            report(engine.place, "this takes \(cards) cards; the page says \(stated)")
        }
        sglang = versionsOfArguments
        spreadGenerations()
    }

    private mutating func addRoles(_ effects: ScriptEffects, _ report: RecipeReport) {
        for role in [Role.prefill, .decode, .mixed] {
            let groups = effects.commands.groups(of: role)
            if groups.isEmpty { continue }
            var imported = ImportedRole(role: role, recorded: groups, profile: self)
            imported.add(hosts: effects.hosts, report: report)
            self = imported.profile
        }
        // What all roles have in common is written once.
        guard roles.count > 1 else { return }
        environment = roles[0].environment.filter { variable in
            roles.allSatisfy { $0.environment.contains(variable) }
        }
        for index in roles.indices {
            roles[index].environment.removeAll { environment.contains($0) }
        }
    }

    /// The SGLang versions that accept the arguments, as far as their parsers and the translation table tell.
    private var versionsOfArguments: VersionRange? {
        guard let oldest = CommandGrammar.engines.first, let newest = CommandGrammar.engines.last else { return nil }
        let flags = roles.flatMap(\.arguments).map(\.flag)
        var conditions: [String] = []
        if flags.contains(where: { oldest.refusal(of: $0) != nil && newest.refusal(of: $0) == nil }) {
            conditions.append(">\(oldest.version)")
        }
        let removed = flags.filter { newest.refusal(of: $0) != nil }
        var ends = removed.compactMap { flag in
            SGLang.known.releases.last { $0.rules.flatMap(\.names).contains(flag) }?.version
        }
        for release in SGLang.known.releases {
            let rules = release.rules.filter { $0.condition != nil }
            let changesValue = roles.map(\.arguments).contains { all in
                all.contains { one in rules.contains { $0.applies(to: one, among: all) } }
            }
            if changesValue { ends.append(release.version) }
        }
        if let end = ends.min() {
            conditions.append("<\(end)")
        } else if !conditions.isEmpty {
            // Only a range with an end keeps the arguments as they are written.
            conditions.append("<=\(newest.version)")
        }
        return VersionRange(conditions.joined(separator: " "))
    }

    /// Lets the generations of a group meet at different ports, as in the published profiles, if these ports are free.
    private mutating func spreadGenerations() {
        let services = [store?.port, router?.port, router?.metricsPort, 7600, 7601]
        let taken = (roles.map(\.ports.http) + roles.map(\.ports.bootstrap) + services).compactMap { $0 }
        for index in roles.indices {
            guard let port = roles[index].ports.distInit else { continue }
            let turns = 8
            let needed = port...GroupShape.distInitPort(port, turns: turns, generation: 8) + 13
            let isFree = !taken.contains(where: needed.contains)
            roles[index].ports.turns = isFree ? turns : 1
        }
    }
}
