// The commands of a recipe that a profile can express: engines, the router and the benchmark.

public import Base
public import YAML

/// A command that a script would start.
public struct FoundCommand: Hashable {
    public enum Program: Sendable { case engine, router, benchmark }

    private static let programs: [String: Program] = {
        var programs: [String: Program] = [
            "sglang.launch_server": .engine, "sglang serve": .engine, "sglang-router": .router,
            "smg": .router,
        ]
        for router in SGLang.known.routers { programs[router.name] = .router }
        for module in SGLang.known.benchmarks { programs[module] = .benchmark }
        return programs
    }()

    public let program: Program
    public let place: SourceLocation
    /// The address of the node that runs the command, as the script writes it. Nil if the script does not ask for it.
    let host: String?
    public let environment: [NamedValue]
    /// The scripts of the node that are read before the command.
    let source: [String]
    /// The words before the first argument: `python3 -m sglang.launch_server`.
    let command: [String]
    let arguments: [Argument]
    /// The arguments with their repetitions.
    let allArguments: [Argument]

    /// Nil if the words start none of the known programs.
    public init?(
        _ words: [String], at place: SourceLocation, host: String?, environment: [NamedValue], source: [String]
    ) {
        guard let (index, program) = Self.program(in: words) else { return nil }
        var words = words
        // `sglang serve DIRECTORY`
        if words[index] == "serve", words.dropFirst(index + 1).first?.hasPrefix("-") == false {
            words.insert(Flag.model[0], at: index + 1)
        }
        let flags = words[index...].firstIndex { $0.hasPrefix("--") } ?? words.endIndex
        (self.program, self.place, self.host) = (program, place, host)
        (self.environment, self.source) = (environment, source)
        command = Array(words[..<flags])
        // The last value of a repeated argument counts, as for SGLang's parser.
        let all = Argument.list(Array(words[flags...]))
        allArguments = all
        arguments = all.map(\.flag).uniqued.compactMap { flag in all.last { $0.flag == flag } }
    }

    /// The word that names a known program. It must be the command itself, a module of Python, or follow a program that
    /// binds it to cores. Otherwise `pkill -f` and `pip install` would count.
    private static func program(in words: [String]) -> (index: Int, Program)? {
        let names = words.map { $0.split(separator: "/").last.map(String.init) ?? "" }
        let isBound = ["numactl", "taskset", "nice"].contains(names.first)
        for (index, name) in names.enumerated() {
            let before = index > 0 ? names[index - 1] : ""
            if index == 0 || before == "-m" || isBound, let program = programs[name] {
                return (index, program)
            }
            if index == 1 || isBound, let program = programs["\(before) \(name)"] {
                return (index, program)
            }
        }
        return nil
    }

    public static func isKnown(_ words: [String]) -> Bool { program(in: words) != nil }

    /// Whether the plan chooses the value of this argument or variable, because it is an address or a port.
    public static func isPlanned(_ name: String) -> Bool {
        let arguments = ["--host", "--port", "--node-rank", "--disaggregation-bootstrap-port"]
        return (arguments + Flag.distInit + ImportedRole.ownAddresses + [ImportedRole.storeURL])
            .contains(name) || name.hasSuffix("_SOCKET_IFNAME")
    }

    public var role: Role {
        value(["--disaggregation-mode"]).flatMap(Role.init(rawValue:)) ?? .mixed
    }
    public var nodes: Int { max(1, number(["--nnodes"]) ?? 1) }
    public var rank: Int? { number(["--node-rank"]) }

    /// The address of rank 0. Nil if the command does not name it.
    public var master: String? { value(Flag.distInit).map { String($0.prefix { $0 != ":" }) } }

    /// The address of its node. Nil if the script does not show it.
    public var address: String? {
        let named =
            [host, value(["--host"]), rank ?? 0 == 0 ? master : nil]
            + ImportedRole.ownAddresses.map { environment[$0] }
        return named.compactMap { $0 }.first {
            !["", "0.0.0.0", "::", "localhost"].contains($0) && !$0.hasPrefix("127.")
        }
    }

    /// What all engines of one role must have in common.
    public var sizes: [String?] {
        [Flag.model, Flag.tensor, Flag.pipeline, Flag.data].map(value) + [String(nodes)]
    }

    /// What two engines of one deployment cannot have in common.
    public var seat: [String?] {
        let devices = [environment["ASCEND_RT_VISIBLE_DEVICES"], value(["--base-gpu-id"])]
        return [address, master, value(["--node-rank"])] + (role == .mixed ? devices : [value(["--port"])])
    }

    /// Everything that a profile must reproduce.
    public var settings: [NamedValue] {
        environment + arguments.map { NamedValue($0.flag, $0.text) } + [
            NamedValue("command", command.joined(separator: " ")),
            NamedValue("source", source.joined(separator: " ")),
        ]
    }

    public func value(_ names: [String]) -> String? { arguments.value(names) }

    /// Counts and ports. Nil for any other number.
    func number(_ names: [String]) -> Int? { value(names).flatMap { UInt16($0) }.map(Int.init) }
}

extension [FoundCommand] {
    /// The engines of a role, group by group and in the order of their ranks. A script may show only some ranks.
    public func groups(of role: Role) -> [[FoundCommand]] {
        var groups: [[FoundCommand]] = []
        for command in self where command.program == .engine && command.role == role {
            let open = groups.firstIndex { group in
                group.count < command.nodes && group[0].master == command.master
                    && (command.rank == nil || !group.contains { $0.rank == command.rank })
            }
            if let open { groups[open].append(command) } else { groups.append([command]) }
        }
        return groups.map { $0.sorted { $0.rank ?? 0 < $1.rank ?? 0 } }
    }
}
