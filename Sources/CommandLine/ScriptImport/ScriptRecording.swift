// Runs one script as each node that it names, and collects the commands that these nodes would start.

import Base
import Profiles
import YAML

struct ScriptRecording {
    /// Runs a script with these variables in the sandbox, and returns its records.
    typealias Sandbox = (Recipe, _ script: String, _ variables: [NamedValue]) throws -> String

    let recipe: Recipe
    let script: Recipe.Script
    private(set) var runs: [ScriptRun] = []
    private(set) var commands: [FoundCommand] = []
    private(set) var remarks: [Assumptions.Remark] = []
    /// The search paths that the script extends. Each starts with a value that stands for that of the node.
    private let inherited: [NamedValue]

    static let noEngine = "there is no command that starts SGLang, such as python3 -m sglang.launch_server"
    private static let addressLimit = 128
    private static let ofSandbox = ["BASH_ENV", "HOSTNAME", "OLDPWD", "PWD", "SHLVL", "_"]
    private static let login = [NamedValue("HOME", "/root"), NamedValue("LC_ALL", "C")]

    init(_ script: Recipe.Script, of recipe: Recipe, in sandbox: Sandbox) throws {
        (self.recipe, self.script) = (recipe, script)
        let extended = script.text.split(separator: "\n").filter { $0.contains("$") }.flatMap {
            $0.matches(of: #/\b([A-Z_]*PATH|LD_PRELOAD)=\S*?(?::\$\{?\1\b|\$\{?\1(?::-)?\}?:[^-=])/#)
        }
        inherited =
            (["PATH", "PYTHONPATH", "LD_LIBRARY_PATH"] + extended.map { String($0.output.1) })
            .uniqued.map { NamedValue($0, "/inherited/\($0)") }
        // A script usually tests for what its nodes have. If that starts nothing, the files are taken as missing.
        // A missing program then prints nothing.
        for files in ["present", "absent"] {
            try run(files: files, in: sandbox)
            if !commands.isEmpty || runs.allSatisfy({ $0[.present, .start].isEmpty }) { break }
        }
        review()
    }

    /// The addresses of the nodes that the script names.
    var hosts: [String] { runs.dropFirst().map { recipe.restored($0.address) } }

    private mutating func run(files: String, in sandbox: Sandbox) throws {
        func run(as address: String) throws -> ScriptRun {
            let node = [NamedValue("__address", address), NamedValue("__files", files)]
            let output = try sandbox(recipe, script.text, inherited + recipe.variables + node)
            return ScriptRun(output, address: address)
        }
        let other = try run(as: ScriptRun.otherAddress)
        runs = [other]
        for address in other[.address].isEmpty ? [] : addresses(after: other)
        where runs.allSatisfy({ $0[.timeout].isEmpty }) {
            runs.append(try run(as: address))
        }
        let common = found(in: other)
        // A node that starts the same as any other node is only mentioned, for example by the router.
        let named = runs.dropFirst().flatMap { run in
            let plain = found(in: other, as: run.address)
            return found(in: run).filter { !plain.contains($0) }
        }
        let missing = common.filter { command in
            let others = named.filter { $0.place == command.place && $0.role == command.role }
            return others.isEmpty || !others.count.isMultiple(of: command.nodes)
        }
        var services: Set<SourceLocation> = []
        commands = (named + missing).sorted { $0.place.line < $1.place.line }.filter {
            $0.program == .engine || services.insert($0.place).inserted
        }
    }

    private func addresses(after run: ScriptRun) -> [String] {
        let code = script.text.split(separator: "\n").map { String($0.prefix { $0 != "#" }) }
        let texts =
            code + recipe.arguments + recipe.variables.map(\.value) + run.steps.map(\.text)
            + run[.start].flatMap(\.program.words)
        let all = texts.uniqued.filter { $0.count { $0 == "." } >= 3 }.flatMap {
            $0.matches(of: #/\d{1,3}(?:\.\d{1,3}){3}/#).map { String($0.output) }
        }.filter { address in
            address != run.address && !["0.", "127.", "255."].contains(where: address.hasPrefix)
        }
        return Array(all.uniqued.prefix(Self.addressLimit))
    }

    /// The commands of a run. With `address`, they are as if the run had had that address.
    private func found(in run: ScriptRun, as address: String? = nil) -> [FoundCommand] {
        func restored(_ text: String) -> String {
            recipe.restored(address.map { text.replacing(whole: run.address, with: $0) } ?? text)
        }
        return run[.start].sorted { $0.step < $1.step }.compactMap { record in
            let (variables, words) = record.program
            return FoundCommand(
                words.map(restored), at: recipe.location(Recipe.line(of: words) ?? record.line),
                host: run[.address].isEmpty ? nil : restored(run.address),
                environment: variables.filter(isOfScript).map { variable in
                    let value = restored(variable.value)
                    return NamedValue(
                        variable.name, value.replacing("<\(variable.name) of the node>", with: "{inherited}"))
                }, source: run.sourced(before: record).map(restored))
        }.uniqued
    }

    /// A variable of the caller is for the script if the script reads it and does not export it.
    private func isOfScript(_ variable: NamedValue) -> Bool {
        let name = variable.name
        let isParameter =
            recipe.variables.contains(variable) && !script.text.contains("export \(name)")
            && ["$\(name)", "${\(name)"].contains { script.text.contains($0) }
        return !name.hasPrefix("__") && !Self.ofSandbox.contains(name) && !isParameter
            && !Self.login.contains(variable) && variable.value != "<\(name) of the node>"
    }

    // MARK: - Remarks

    private mutating func review() {
        let given = (inherited + recipe.variables).map(\.name)
        // A node that starts nothing has no say in the profile.
        let starting = runs.filter { !found(in: $0).isEmpty }
        for run in starting.isEmpty ? runs : starting {
            remarks +=
                Assumptions(run, given: given, hasArguments: !recipe.arguments.isEmpty).remarks
            noteSharedVariables(in: run)
        }
        for line in recipe.launches
        where script.lines.contains(line) && !commands.contains(where: { $0.place.line == line }) {
            remarks.append((line, "this starts SGLang, but no node has reached it"))
        }
        let lines = script.text.split(separator: "\n", omittingEmptySubsequences: false)
        if !commands.contains(where: { $0.program == .router }),
            let index = lines.firstIndex(where: {
                $0.prefix { $0 != "#" }.contains("launch_router")
            })
        {
            remarks.append((index + 1, "this names the router, but no node has started it"))
        }
        if let run = runs.first(where: { !$0[.timeout].isEmpty }) {
            remarks.append((run.steps.last?.line ?? 1, "this did not end in time, so import tried no further node"))
        }
        for variable in recipe.variables where !isOfScript(variable) && variable.name != "HOSTNAME" {
            remarks.append(
                (
                    script.lines.lowerBound,
                    "the engine does not get your \(variable.name), because the script does not export it"
                ))
        }
        if !script.preparations.isEmpty {
            let lines = script.preparations.map(String.init).joined(separator: ", ")
            remarks.append((script.lines.lowerBound, "import ran this after the listings at the lines \(lines)"))
        }
        for command in commands {
            for setting in command.settings
            where setting.value.contains(#/<directory |<output of | of the node>/#) {
                let message = "\(setting.name) needs your own value: \(setting.value)"
                remarks.append((command.place.line, message))
            }
        }
    }

    /// Files for different nodes may have been joined. Then the later engine gets variables that are not meant for it.
    private mutating func noteSharedVariables(in run: ScriptRun) {
        let engines = found(in: run).filter { $0.program == .engine }
        for (first, second) in zip(engines, engines.dropFirst()) where first.role != second.role {
            let between = run.steps.filter { $0.line > first.place.line }.flatMap(\.text.assignedNames)
            let shared = second.environment.filter {
                first.environment.contains($0) && !between.contains($0.name)
            }.map(\.name)
            guard !shared.isEmpty else { continue }
            remarks.append(
                (
                    second.place.line,
                    "\(second.role) also gets what was set for line \(first.place.line): "
                        + "\(shared.joined(separator: ", ")). "
                        + "If it runs on another node, give each role its own file"
                ))
        }
    }

    /// Why the script has started nothing, and the line where it has ended.
    var failure: (line: Int, message: String) {
        let launches = recipe.launches.filter(script.lines.contains)
        let run = runs.max { $0.steps.count < $1.steps.count }
        guard let launch = launches.first, let run else {
            return (1, Self.noEngine)
        }
        return (
            run.steps.last?.line ?? 1,
            "the script \(run.ending), and did not reach SGLang at line \(launch)"
                + (run.steps.contains { $0.text.contains(#/^(ssh|tmux|screen) /#) }
                    ? ". Import a file with the commands that ssh, tmux or screen would run" : "")
        )
    }
}
