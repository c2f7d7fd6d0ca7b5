// One call of a command: what all commands need to read their arguments and to print their result.

import ClusterState
import Base
import ControlAPI
import EventLoop
import Fleet
import Host
import Shell
import YAML

/// The yes to a plan.
struct Consent {
    let interrupts: Bool
}

struct Invocation {
    let arguments: ParsedArguments
    var console: Console
    var access: ClusterAccess
    /// What the user has already seen and accepted for all orders of this command.
    var consent: Consent?
    let lock = FleetLock()

    init(arguments: ParsedArguments, console: Console) {
        (self.arguments, self.console, access) = (arguments, console, ClusterAccess(arguments))
    }

    var isJSON: Bool { arguments.has(.json) }
    var configurationPath: String { arguments[.config] ?? defaultConfiguration }

    /// The console for text that only people read. Nil if standard output is reserved for JSON.
    var prose: Console? { isJSON ? nil : console }

    /// The first positional argument of a command that requires one.
    var subject: String { arguments.positional(0) ?? "" }

    /// The client for the agent that the command line, the environment or a file names.
    var control: ControlClient {
        var client = access.client
        if !arguments.has(.watch) { client.onWaiting = console.complain }
        return client
    }

    /// Prints the answer, with --json as JSON. Returns success.
    @discardableResult func show(_ answer: some Encodable, as view: (Screen) -> String) -> ExitCode {
        if isJSON { console.outRaw(answer.json.pretty) } else { console.show(view(console.screen)) }
        return .success
    }

    /// Gives an order that is done once it is agreed.
    func give(_ path: String, _ body: some Encodable) throws -> ExitCode {
        let answer: OrderAnswer = try control.post(path, body)
        return show(answer) { _ in answer.text + "\n" }
    }

    /// Locks the node whose agent is asked. A command that changes files needs that lock too.
    func takeLock() throws {
        let asked = try control.isLocal ? RemoteNode.thisNode() : control.relay?.node
        try lock.take(on: asked.map { [$0] } ?? [], for: arguments.command.name)
    }

    /// The error for a mistake on the command line.
    func misuse(_ message: String) -> CommandFailure {
        let help = "`glm-agent \(arguments.command.name) --help` explains the arguments."
        return CommandFailure(message, whatToDo: help, exitCode: .usage)
    }

    /// The parsed value of an option; nil if the option is not given. `form` describes the valid values.
    func value<Value>(_ option: OptionSpec, _ form: String, _ parse: (String) -> Value?) throws -> Value? {
        guard let text = arguments[option] else { return nil }
        if let value = parse(text) { return value }
        throw misuse("--\(option.name) takes \(form), not \"\(text)\"")
    }

    func number(_ option: OptionSpec, in range: ClosedRange<Int>) throws -> Int? {
        try value(option, "a number from \(range.lowerBound) to \(range.upperBound)") { text in
            Int(text).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// The value of --timeout. A plain number means seconds. The default is long, because a large model may take two
    /// hours to load, and a rollout loads one group after the other.
    func waitLimit(or otherwise: Duration = .seconds(12 * 3600)) throws -> Duration {
        try value(.waitLimit, "a duration such as 90s, 30m or 2h") { text -> Duration? in
            let limit = Duration(shortForm: text[...]) ?? Duration(shortForm: "\(text)s")
            return limit.flatMap { $0 > .zero ? $0 : nil }
        } ?? otherwise
    }

    /// The host to examine. This also checks --model, which is a path on that host.
    func hostRoot() throws -> HostRoot {
        let root = arguments[.root] ?? "/"
        guard Files.exists(root) else { throw misuse("there is no directory \(root)") }
        for option in [OptionSpec.root, .model] {
            _ = try value(option, "an absolute path") { $0.hasPrefix("/") ? $0 : nil }
        }
        return HostRoot(root)
    }
}

extension JSONValue {
    /// One object with the members of all parts.
    init(merging parts: (any Encodable)?...) {
        self = .object(parts.flatMap { $0?.json.objectValue ?? [] })
    }
}
