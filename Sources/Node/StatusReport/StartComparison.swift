// Compares the phases of a group's last starts, node by node.

public import Base
import ClusterState
import Diagnosis
public import Supervision
import WireProtocol

/// The last starts of one group.
public struct StartComparison: Codable, Hashable, Sendable {
    /// One start on one node.
    public struct Start: Codable, Hashable, Sendable {
        public let generation: UInt64
        public let rank: Int
        public let node: String
        /// Nil while the group loads.
        public let outcome: StartRecord.Outcome?
        /// The time in each phase that the node has reached.
        public let seconds: NamedValues<Double>
        public let totalSeconds: Double

        public func seconds(in phase: String) -> Double? {
            seconds.elements.first { $0.name == phase }?.value
        }
    }

    /// A node that takes much longer for a phase than the other nodes of the same start.
    public struct SlowNode: Codable, Hashable, Sendable {
        public let node: String
        public let generation: UInt64
        public let phase: String
        public let seconds: Double
        /// The median of the others.
        public let usualSeconds: Double
    }

    /// The newest generation comes first.
    public var nodes: [Start] = []
    /// Only of the newest generation.
    public var slow: [SlowNode] = []

    /// The time from the launch to the first phase in the log. Python imports SGLang, and SGLang starts its processes.
    public static let imports = "imports"
    /// All phases in their order.
    public static let phases = [imports] + LoadingProgress.Phase.allCases.filter { $0 != .ready }.map(\.rawValue)

    public init() {}

    /// Takes the last two generations, and the last one before the newest that served.
    init(_ records: [(node: NodeID, start: StartRecord)], at now: WallTime) {
        let all = records.map { Start($0.start, on: $0.node, at: now) }
            .sorted { ($1.generation, $0.rank, $0.node) < ($0.generation, $1.rank, $1.node) }
        let newest = all.first?.generation
        let served = all.first { $0.generation != newest && $0.outcome == .served }?.generation
        let shown = Array(all.map(\.generation).uniqued.prefix(2)) + (served.map { [$0] } ?? [])
        nodes = all.filter { shown.contains($0.generation) }
        slow = Self.slowNodes(among: nodes.filter { $0.generation == newest })
    }

    /// Only two phases depend on one node alone. In all others the nodes wait for each other, so the fastest node would
    /// seem slow. The imports count only if the log shows where they end and the meeting begins.
    private static func slowNodes(among starts: [Start]) -> [SlowNode] {
        let (meeting, weights) = (LoadingProgress.Phase.meeting, LoadingProgress.Phase.weights)
        func slow(in phase: String, finished: (Start) -> Bool) -> [SlowNode] {
            starts.compactMap { start in
                let others = starts.filter { $0.node != start.node && finished($0) }
                    .compactMap { $0.seconds(in: phase) }.sorted()
                guard let own = start.seconds(in: phase), !others.isEmpty else { return nil }
                let usual = others[others.count / 2]
                guard own >= usual * slowFactor, own >= usual + slowMarginSeconds else {
                    return nil
                }
                return SlowNode(
                    node: start.node, generation: start.generation, phase: phase, seconds: own, usualSeconds: usual)
            }
        }
        return slow(in: imports) { $0.seconds(in: meeting.rawValue) != nil }
            + slow(in: weights.rawValue) {
                $0.outcome == .served || $0.seconds.elements.last?.name != weights.rawValue
            }
    }

    private static let slowFactor = 1.5
    /// Less than this is not worth an operator's time.
    private static let slowMarginSeconds = 10.0
}

extension StartComparison.Start {
    fileprivate init(_ record: StartRecord, on node: NodeID, at now: WallTime) {
        let phases = record.phases.filter { $0.phase != .ready }
        var times = [record.launchedAt]
        // A log has whole seconds, and the end is by another clock.
        for time in phases.map(\.time) + [record.end?.time ?? now] {
            times.append(max(time, times[times.count - 1]))
        }
        let names = [StartComparison.imports] + phases.map(\.phase.rawValue)
        let durations = zip(times.dropFirst(), times).map { ($0 - $1).inSeconds }
        self.init(
            generation: record.shard.generation.value, rank: record.shard.rank.value,
            node: node.name, outcome: record.end?.outcome,
            seconds: NamedValues(Array(zip(names, durations))),
            totalSeconds: (times[times.count - 1] - times[0]).inSeconds)
    }
}

extension NodeMachine {
    /// The last starts of a group, on the nodes whose reports this node has.
    public func starts(of group: GroupName, at wall: WallTime) -> StartComparison {
        let (known, newest) = (report, state.record(of: group).lastGeneration)
        let records = members.flatMap { member in
            (known.report(of: member.node)?.loads.starts ?? [])
                .filter { $0.shard.group == group && $0.shard.generation <= newest }
                .map { (node: member.node, start: $0) }
        }
        return StartComparison(records, at: wall)
    }
}
