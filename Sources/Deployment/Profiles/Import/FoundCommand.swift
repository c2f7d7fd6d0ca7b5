// The commands of a recipe that a profile can express: engines, the router and the benchmark.

import Base

struct FoundCommand {
    enum Program { case engine, router, benchmark }

    private static let programs: [String: Program] = {
        var programs: [String: Program] = [
            "sglang.launch_server": .engine, "sglang serve": .engine, "sglang-router": .router,
            "smg": .router,
        ]
        for router in SGLang.known.routers { programs[router.name] = .router }
        for module in SGLang.known.benchmarks { programs[module] = .benchmark }
        return programs
    }()

    let program: Program
    /// The line on the page.
    let line: Int
    /// The address of the node that runs the command, as the script writes it. Nil if the script does not ask for it.
    let host: String?
    let environment: [NamedValue]
    /// The words before the first argument: `python3 -m sglang.launch_server`.
    let command: [String]
    let arguments: [Argument]

    /// Nil if the words start none of the known programs.
    init?(_ words: [String], line: Int, host: String?, environment: [NamedValue]) {
        let named = zip([""] + words, words).map {
            Self.programs[$1] ?? Self.programs["\($0) \($1)"]
        }
        guard let place = named.firstIndex(where: { $0 != nil }), let program = named[place] else {
            return nil
        }
        let flags = words[place...].firstIndex { $0.hasPrefix("--") } ?? words.endIndex
        self.program = program
        self.line = line
        self.host = host
        self.environment = environment
        command = Array(words[..<flags])
        // The last value of a repeated argument counts, as for SGLang's parser.
        let all = Argument.list(Array(words[flags...]))
        arguments = all.map(\.flag).uniqued.compactMap { flag in all.last { $0.flag == flag } }
    }

    var role: Role { value(["--disaggregation-mode"]).flatMap(Role.init(rawValue:)) ?? .mixed }

    func value(_ names: [String]) -> String? { arguments.value(names) }

    /// Counts and ports. Nil for any other number.
    func number(_ names: [String]) -> Int? { value(names).flatMap { UInt16($0) }.map(Int.init) }
}
