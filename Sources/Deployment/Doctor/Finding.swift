// The findings of the doctor. A finding names the node, the dies, the evidence and the next step for an operator. The
// doctor itself resets and kills nothing. If a check cannot find out something, the result is "unknown", never "ok" and
// never "error".

public import Ascend
public import Base

/// The severity of a finding, in increasing order.
public enum Severity: String, Codable, Hashable, Comparable, Sendable, CaseIterable {
    case ok
    /// Useful information. There is nothing to do.
    case info
    /// The check could not get the information.
    case unknown
    /// A danger for the future, or a loss of speed.
    case warning
    /// A launch may fail, but nothing proves that. Another node is preferred.
    case risk
    /// A launch fails, hangs or does damage. Protocols/supervision.md has the proof for each error.
    case error

    public static func < (left: Severity, right: Severity) -> Bool {
        left.rank < right.rank
    }

    private var rank: Int { Self.allCases.firstIndex(of: self) ?? 0 }

    /// An unknown severity becomes `unknown`, because an agent of another version may have more.
    public init(from decoder: any Decoder) throws {
        self = Self(rawValue: try String(from: decoder)) ?? .unknown
    }
}

/// The checks in the order in which an expert runs them. The most frequent problems come first.
public enum Check: Int, Codable, Hashable, Comparable, Sendable, CaseIterable {
    case answers
    case holders, interface, reachability, ports, fabric, tls, versions, dies, environment, store
    case limits, weights, settings, clock, hostName

    /// The printed number, 0 to 15.
    public var number: Int { rawValue }

    public var name: String {
        switch self {
        case .answers: "every node answers"
        case .holders: "nobody else holds the dies"
        case .interface: "address and interface"
        case .reachability: "TCP between the nodes"
        case .ports: "planned ports are free"
        case .fabric: "super pod and virtual NICs"
        case .tls: "TLS switches are equal"
        case .versions: "versions are equal"
        case .dies: "dies are there and well"
        case .environment: "environment"
        case .store: "transfer store"
        case .limits: "shared memory and limits"
        case .weights: "weights are equal"
        case .settings: "kernel settings"
        case .clock: "clocks agree"
        case .hostName: "host name"
        }
    }

    /// Whether the check finds problems of a single node, so another node can replace it. Pings over the fabric involve
    /// two nodes. A comparison between nodes does not show which node is wrong.
    public var isOfOneNode: Bool { [.holders, .interface, .ports, .dies, .limits].contains(self) }

    public static func < (left: Check, right: Check) -> Bool { left.rawValue < right.rawValue }
}

/// One result of a check.
public struct Finding: Codable, Hashable, Sendable {
    public let check: Check
    public let severity: Severity
    /// Nil if the finding concerns the whole cluster.
    public let node: NodeID?
    /// The affected dies of the node. Empty if the finding concerns the whole node.
    public internal(set) var dies: [DieID]
    /// What the check observed, with values.
    public let evidence: String
    /// What an operator should do next. Empty if there is nothing to do.
    public let remedy: String
}

/// A result that a node had from an earlier examination.
public struct ReusedResult: Codable, Hashable, Sendable {
    public enum Subject: String, Codable, Hashable, Sendable { case inventory, preflight }

    public let node: NodeID
    public let subject: Subject
    public let ageSeconds: Int
}

/// All findings of the doctor.
public struct DoctorReport: Codable, Hashable, Sendable {
    /// Sorted by check. Each check has at least one finding.
    public private(set) var findings: [Finding] = []
    /// Groups that have already failed. The checks cannot explain this, but the logs can.
    public var failedGroups: [GroupName] = []

    /// Nodes with dies whose users or health could not be determined.
    public internal(set) var unexamined: [NodeID] = []

    /// The results that are not fresh.
    public internal(set) var reused: [ReusedResult] = []

    /// A diagnosis without findings.
    public init() {}

    public var worst: Severity { findings.map(\.severity).max() ?? .ok }

    public func worst(of check: Check) -> Severity {
        findings.filter { $0.check == check }.map(\.severity).max() ?? .ok
    }

    /// Adds a finding. Equal findings for several dies of a node become one.
    mutating func report(
        _ check: Check, _ severity: Severity, _ node: NodeID?, die: DieID? = nil,
        _ evidence: String, remedy: String = ""
    ) {
        let known = findings.firstIndex {
            $0.check == check && $0.severity == severity && $0.node == node
                && $0.evidence == evidence && $0.remedy == remedy
        }
        guard let known else {
            findings.append(
                Finding(
                    check: check, severity: severity, node: node, dies: die.map { [$0] } ?? [],
                    evidence: evidence, remedy: remedy))
            return
        }
        if let die, !findings[known].dies.contains(die) { findings[known].dies.append(die) }
    }
}

extension Gap {
    /// For example `virtual NIC is unknown: hccn_tool: …`. The text omits the arguments of the tool, because they name
    /// the die. So equal findings of several dies can become one.
    func evidence(about fact: String) -> String {
        let tool = subject.prefix { $0 != " " }
        return "\(fact) is unknown: \(tool): \(detail)"
    }
}

extension Gap.Kind {
    var remedy: String {
        switch self {
        case .notInstalled: "install it, or run the agent in an environment that has it"
        case .notAsked: ""
        case .timedOut: "read dmesg: the driver hangs, or the host is overloaded"
        case .notPermitted: "run the agent as root"
        case .refused: "read this line and dmesg"
        case .unreadable: "compare the version of the tool with that of a working node"
        }
    }
}

extension DoctorReport {
    private struct CheckState: Encodable {
        let number: Check
        let name: String
        let state: Severity
    }

    private struct Document: Encodable {
        let worst: Severity
        let checks: [CheckState]
        let findings: [Finding]
        let failedGroups: [GroupName]
        let unexamined: [NodeID]
        let reused: [ReusedResult]
    }

    /// The JSON form, which Protocols/control.md specifies. It also contains the state of each check.
    public func encode(to encoder: any Encoder) throws {
        let checks = Check.allCases.map {
            CheckState(number: $0, name: $0.name, state: worst(of: $0))
        }
        try Document(
            worst: worst, checks: checks, findings: findings, failedGroups: failedGroups,
            unexamined: unexamined, reused: reused
        ).encode(to: encoder)
    }
}
