// Reads a published recipe and makes a profile that starts the same commands. The recipe is data: nothing in it takes
// effect. Protocols/profile.md describes the result.

import Base
public import YAML

extension Profile {
    /// Makes a profile from a published page or script.
    ///
    /// - Parameters:
    ///   - recipe: the text of the page.
    ///   - file: the file name for messages.
    ///   - name: the name of the new profile.
    ///   - remarks: receives the lines that were not understood, and what a person must complete.
    /// - Returns: the profile. Its deviations are the differences from the recipe.
    /// - Throws: an error if the recipe starts no engine, or if the page has several deployments.
    public static func importing(
        _ recipe: String, file: String, name: String, remarks: DiagnosticLog
    ) throws(ConfigurationError) -> Profile {
        let page = RecipePage(recipe)
        func report(_ line: Int, _ message: String) {
            let text = page.lines.indices.contains(line - 1) ? page.lines[line - 1] : ""
            let words = text.prefix(400).split(whereSeparator: \.isWhitespace).joined(
                separator: " ")
            remarks.report(
                "\(message): \(words.prefix(80))",
                at: SourceLocation(file: file, line: line, column: 1), as: .warning)
        }
        let findings = ScriptFindings(page, report: report)
        guard !findings.budget.isUsedUp else {
            remarks.report(
                "this script does too much to be followed: copy the commands of one deployment into a file, "
                    + "and import that file",
                at: SourceLocation(file: file, line: 1, column: 1))
            return try remarks.result(nil)
        }
        guard let engine = findings.commands.first(where: { $0.program == .engine }) else {
            remarks.report(
                "there is no command that starts SGLang, such as python3 -m sglang.launch_server",
                at: SourceLocation(file: file, line: 1, column: 1))
            return try remarks.result(nil)
        }
        let starts = page.deploymentLines(findings)
        guard starts.count == 1 else {
            let lines = starts.map(String.init).joined(separator: ", ")
            remarks.report(
                "this page has \(starts.count) deployments, at the lines \(lines). A profile describes one "
                    + "deployment: copy its section into a file, and import that file",
                at: SourceLocation(file: file, line: starts[1], column: 1))
            return try remarks.result(nil)
        }
        let hardware = page.facts["Hardware"] ?? "Atlas 800I A3"
        let hasSingleDie = !hardware.contains("A3") && hardware.contains(/A2|950/)
        var profile = Profile(
            name: name, model: page.facts["Model"] ?? engine.value(["--served-model-name"]) ?? name,
            hardware: hardware, cards: 1, devicesPerCard: hasSingleDie ? 1 : 2,
            quantization: page.facts["Quantization"], command: engine.command,
            sysctl: findings.sysctl, governor: findings.governor, unset: findings.unset,
            source: findings.source)
        profile.addRoles(findings, report)
        profile.addServices(findings, report)
        profile.cards = profile.cardsInUse
        if let cards = page.facts["Cards"].flatMap({ Int($0) }), cards != profile.cards {
            report(engine.line, "this takes \(profile.cards) cards; the page says \(cards)")
        }
        profile.sglang = profile.versionsOfArguments
        profile.spreadGenerations()
        return profile
    }

    private mutating func addRoles(_ findings: ScriptFindings, _ report: RecipeReport) {
        let engines = findings.commands.filter { $0.program == .engine }
        for role in [Role.prefill, .decode, .mixed] {
            let commands = engines.filter { $0.role == role }
            if commands.isEmpty { continue }
            var imported = ImportedRole(role: role, commands: commands, profile: self)
            imported.add(hosts: findings.hosts, report: report)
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
        guard let oldest = CommandGrammar.engines.first, let newest = CommandGrammar.engines.last
        else { return nil }
        let flags = roles.flatMap(\.arguments).map(\.flag)
        var conditions: [String] = []
        if flags.contains(where: { oldest.refusal(of: $0) != nil && newest.refusal(of: $0) == nil })
        {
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
        let taken = (roles.map(\.ports.http) + roles.map(\.ports.bootstrap) + services)
            .compactMap { $0 }
        for index in roles.indices {
            guard let port = roles[index].ports.distInit else { continue }
            let turns = 8
            let needed = port...GroupShape.distInitPort(port, turns: turns, generation: 8) + 13
            let isFree = !taken.contains(where: needed.contains)
            roles[index].ports.turns = isFree ? turns : 1
        }
    }
}

extension RecipePage {
    /// One line of each deployment on the page. Mixed engines are never in one deployment with prefill or decode.
    fileprivate func deploymentLines(_ findings: ScriptFindings) -> [Int] {
        let engines = findings.commands.filter { $0.program == .engine }
        let sections = engines.map { engine in modelLines.last { $0 < engine.line } ?? 1 }.uniqued
        if sections.count > 1 { return sections.sorted() }
        return engines.grouped { $0.role == .mixed }.map { $0.members[0].line }.sorted()
    }
}
