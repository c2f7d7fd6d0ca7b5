// Asks for confirmation before a command that users notice, and describes its effect on them.

import Base
import ClusterState
import ControlAPI
import Engines
import Glibc
import HTTP
import Node
import Profiles

extension Invocation {
    /// Asks the person at the terminal for confirmation. --yes skips the question. Without a terminal, the command
    /// fails unless --yes is given.
    /// `answer` reads a line. It is nil if nobody can type one.
    func confirms(_ warning: String, answer: (() -> String?)? = typedLine) throws -> Bool {
        if arguments.has(.yes) { return true }
        guard let answer, isWatched else {
            throw CommandFailure(
                "nothing was done: \(warning)", whatToDo: "To do it from a script: --yes",
                request: .refused)
        }
        console.out(warning)
        console.outRaw("Type yes to do it: ")
        let isSure = answer() == "yes"
        if !isSure { console.out("nothing was done") }
        return isSure
    }

    /// Asks a person for confirmation. Scripts are not asked.
    func confirmsAtTerminal(_ warning: String) throws -> Bool {
        try typedLine == nil || !isWatched || confirms(warning)
    }

    /// Asks for confirmation if no requests can be answered without this group. Scripts are not asked, as they have
    /// named the group.
    func confirmsOutage(by order: (WhyAnswer.Outage) -> String?, of group: String) throws -> Bool {
        guard !arguments.has(.yes), typedLine != nil, isWatched,
            let outage = order(try control.why(group).outage)
        else { return true }
        let impact = try Impact(of: try control.status(), self)
        return try confirms("\(outage). \(impact.text)")
    }

    /// Whether a person reads the output.
    var isWatched: Bool { console.isTerminal && !isJSON }
}

/// Reads a line from standard input; nil if it is not a terminal.
private var typedLine: (() -> String?)? {
    isatty(STDIN_FILENO) == 1 ? { readLine() } : nil
}

/// What users lose when groups end: the requests in flight, and the time until the groups have loaded again.
struct Impact: Equatable {
    /// The number of requests per group, by role; nil for an engine that does not report it.
    var requests: [String: [Int64?]] = [:]
    /// The longest of the groups' latest loading times.
    var load: Duration?

    var text: String { "\(requestText). \(loadText)." }

    /// A request is counted by both a prefill group and a decode group. So the largest role counts, not the sum.
    private var requestText: String {
        let inFlight = requests.values.map { $0.compactMap { $0 }.reduce(0, +) }.max() ?? 0
        let counts = requests.values.flatMap { $0 }
        guard counts.contains(where: { $0 != nil }) else {
            return "It is not known how many requests are in flight: no engine reports it"
        }
        let isWhole = !counts.contains(nil)
        return "\(isWhole ? "" : "At least ")\(counted(inFlight, "request")) in flight"
    }

    private var loadText: String {
        load.map { "The last load took \(shortDuration($0))" }
            ?? "It is not known how long a load takes: the cluster has no record of one"
    }
}

extension Impact {
    /// Asks the serving engines, and reads the events.
    init(of status: ClusterStatus, _ invocation: Invocation) throws {
        for group in status.groups where group.availability.serving == true && group.role != .store
        {
            requests[group.role.rawValue, default: []].append(group.url.flatMap(Self.requests))
        }
        load = Self.lastLoad(try invocation.control.events())
    }

    /// The number of requests, including waiting ones. Nil if the engine does not report it.
    private static func requests(at url: String) -> Int64? {
        for path in SGLang.Endpoint.queues.paths {
            let request = HTTPClientRequest(.get, url + path, timeout: .seconds(2))
            guard let response = try? HTTPClient.sendAndWait(request) else { return nil }
            if response.status == .notFound { continue }
            let answer = try? LoadsAnswer(json: JSONValue(parsing: response.body))
            return answer?.requestCount.map(Int64.init)
        }
        return nil
    }

    /// The longest of the groups' latest loading times, from the launch until the group served.
    static func lastLoad(_ events: [EventDocument]) -> Duration? {
        var launches: [GroupName: WallTime] = [:]
        var loads: [GroupName: Duration] = [:]
        for event in events {
            guard let group = event.group, group.role != .router else {
                continue
            }
            switch event.kind {
            case .launched: launches[group] = event.time
            case .ready: loads[group] = launches[group].map { event.time - $0 }
            default: break
            }
        }
        return loads.values.max()
    }
}
