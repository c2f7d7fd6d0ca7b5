// The part of a deployment that tells how groups are supervised. It is no part of a launch, so a change restarts no
// group. This file also reads and writes its settings, which are the same in a file and in JSON.

import Ascend
public import Base
public import Doctor
public import Supervision
public import YAML
import Profiles

/// The settings `timing`, `launch_gate`, `preflight`, `fallback_return`, `random_weights` and `max_slowdown`.
public struct Policy: Hashable, Sendable {
    public var timing = Timing()
    public var launchGate = LaunchGateMode.check(accepting: [])
    /// Whether the Python of each engine tries the first steps of the start before its group starts.
    public var hasPreflight = true
    /// Whether the leader ends a fallback by itself. Otherwise an operator must apply the wanted deployment.
    public var returnsFromFallback = true
    /// Whether the model knows no answer to the tests. Its own first answers then count as right.
    public var hasRandomWeights = false
    /// How long the groups of a change may take at the end of its trial, in percent of those before it. Nil: no limit.
    public var maxSlowdownPercent: Int?

    public static let slowdownRange: ClosedRange<Int> = 110...10000

    public init() {}
}

/// What the doctor's findings on the nodes of a group do to its launch.
public enum LaunchGateMode: Hashable, Sendable {
    /// Nothing.
    case off
    /// The group waits, and `status` shows the reason. Findings in `accepting` are ignored, for example a die that
    /// reports an old error but works. Engines with the operator's own command are only checked if `always` is true.
    case check(accepting: [GateException], always: Bool = false)
}

// MARK: - Reading

extension Policy {
    public static let fields = [
        "launch_gate", "preflight", "timing", "fallback_return", "random_weights", "max_slowdown",
    ]

    /// Reads the settings. A wrong value is reported and gets its default. `nodes` are the names that an accepted
    /// finding may have; nil if they are not known.
    public init(_ fields: YAMLFields, nodes: [NodeID]? = nil) {
        if let reader = fields["timing"] { timing = reader.timing() }
        if let reader = fields["launch_gate"] { launchGate = reader.launchGate(nodes) }
        hasPreflight = fields["preflight"]?.choice(of: ["off", "check"]) != "off"
        returnsFromFallback = fields["fallback_return"]?.choice(of: ["auto", "manual"]) != "manual"
        hasRandomWeights = fields["random_weights"]?.boolean() ?? false
        maxSlowdownPercent = fields["max_slowdown"]?.slowdownPercent()
    }
}

extension YAMLReader {
    fileprivate func slowdownPercent() -> Int? {
        let percent: Int? = node.scalarText.flatMap { Double($0) }.flatMap { Int(exactly: ($0 * 100).rounded()) }
        guard let percent, Policy.slowdownRange.contains(percent) else {
            reportExpected("a factor from 1.1 to 100, such as 1.5 (without this line, a slowdown only warns)")
            return nil
        }
        return percent
    }

    fileprivate func timing() -> Timing {
        var timing = Timing()
        let names = Timing.durations.map(\.key) + ["restart_budget", "canary_interval"]
        guard let fields = fields(names) else { return timing }
        for (name, field) in Timing.durations {
            guard let duration = fields[name]?.duration() else { continue }
            timing[keyPath: field] = duration
            if !Timing.durationRange.contains(duration) {
                fields[name]?.reportExpected("a duration from 100ms to one year")
            }
        }
        if timing.backoffLimit < timing.backoffInitial {
            report("expected backoff_limit to be at least backoff_initial")
        }
        if let interval = fields["canary_interval"] {
            let text = interval.node.scalarText ?? ""
            timing.canaryInterval = Duration(shortForm: text[...])
            if text != "off", timing.canaryInterval.map(Timing.canaryRange.contains) != true {
                interval.reportExpected("a time with its unit, at least 2s, or off")
            }
        }
        if let budget = fields["restart_budget"]?.integer(in: Timing.budgetRange) {
            timing.restartBudget = budget
        }
        return timing
    }

    fileprivate func launchGate(_ nodes: [NodeID]?) -> LaunchGateMode {
        guard node.members != nil, let fields = fields(["accept", "always"]) else {
            return choice(of: ["check", "off"]) == "off" ? .off : .check(accepting: [])
        }
        let list = fields["always"] == nil ? fields.required("accept") : fields["accept"]
        let entries = list?.list(of: "findings, each {check, node, die}") ?? []
        return .check(
            accepting: entries.compactMap { $0.gateException(nodes) }, always: fields["always"]?.boolean() ?? false)
    }

    private func gateException(_ nodes: [NodeID]?) -> GateException? {
        guard let fields = fields(["check", "node", "die"]),
            let number = fields.required("check")?.integer(in: 1...16),
            let check = Check(rawValue: number)
        else { return nil }
        let node = fields["node"]?.string(expected: "the name of a node")
        if let node, let known = nodes?.map(\.name), !known.contains(node) {
            fields["node"]?.report("there is no node \"\(node)\" in nodes\(suggestion(for: node, in: known))")
        }
        let die = fields["die"]?.integer(in: 0...63)
        if let die = fields["die"], fields["node"] == nil {
            die.report("expected node together with die: without it, this die of every node would be accepted")
        }
        return GateException(check: check, node: node.map { NodeID($0) }, die: die.map { DieID($0) })
    }
}

// MARK: - Writing

extension Policy: Codable {
    /// All settings, including those that have their default value.
    var settings: JSONValue {
        let durations = Timing.durations.map {
            JSONValue.Member($0.key, .string(timing[keyPath: $0.value].shortForm))
        }
        let others: [JSONValue.Member] = [
            .init("canary_interval", .string(timing.canaryInterval?.shortForm ?? "off")),
            .init("restart_budget", JSONValue(timing.restartBudget)),
        ]
        var members: [JSONValue.Member] = [
            .init("launch_gate", launchGate.setting),
            .init("preflight", .string(hasPreflight ? "check" : "off")),
            .init("timing", .object(durations + others)),
        ]
        if !returnsFromFallback { members.append(.init("fallback_return", .string("manual"))) }
        if hasRandomWeights { members.append(.init("random_weights", .bool(true))) }
        if let percent: Int = maxSlowdownPercent {
            members.append(.init("max_slowdown", .number(Double(percent) / 100)))
        }
        return .object(members)
    }

    public func encode(to encoder: any Encoder) throws { try settings.encode(to: encoder) }

    public init(from decoder: any Decoder) throws {
        let reader = YAMLReader(YAMLNode(try JSONValue(from: decoder)), log: DiagnosticLog())
        self = try reader.log.result(reader.fields(Self.fields).map { Policy($0) })
    }
}

extension LaunchGateMode {
    fileprivate var setting: JSONValue {
        guard case .check(let accepted, let always) = self else { return "off" }
        guard always || !accepted.isEmpty else { return "check" }
        let findings = accepted.map { finding in
            let members: [JSONValue.Member] = [
                .init("check", JSONValue(finding.check.number)),
                .init("node", JSONValue(finding.node?.name)),
                .init("die", JSONValue(finding.die?.value)),
            ]
            return JSONValue.object(members.filter { $0.value != .null })
        }
        return ["accept": .array(findings), "always": .bool(always)]
    }
}

extension Duration {
    /// The duration as in a file, in the largest unit that is exact: `45m`, `15s` or `300ms`.
    fileprivate var shortForm: String {
        let milliseconds = nanoseconds / 1_000_000
        let units: [(name: String, size: Int64)] = [("h", 3_600_000), ("m", 60_000), ("s", 1000)]
        let unit = units.first { milliseconds % $0.size == 0 } ?? ("ms", 1)
        return "\(milliseconds / unit.size)\(unit.name)"
    }
}

extension YAMLNode {
    /// The same document as a tree whose values are ``nowhere``.
    init(_ json: JSONValue) {
        let place = Self.nowhere
        switch json {
        case .string(let text): self.init(.scalar(.init(text, isPlain: false)), at: place)
        case .array(let elements): self.init(.list(elements.map(YAMLNode.init)), at: place)
        case .object(let members):
            self.init(.map(members.map { YAMLMember($0.name, at: place, YAMLNode($0.value)) }), at: place)
        default: self = .plain(json.compact)
        }
    }
}
