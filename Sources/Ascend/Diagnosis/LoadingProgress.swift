// The loading progress of an engine, from its log. Loading takes up to half an hour, so a time limit cannot distinguish
// slow loading from a hang, but progress can. SGLang logs every step: the ranks connect, the weight files are read, the
// memory is allocated, the graphs are captured for each batch size, and the warm-up runs.

public import Base
import YAML

/// The progress at one moment.
public struct LoadingProgress: Codable, Hashable, Sendable {
    /// The phases in the order in which an engine goes through them.
    public enum Phase: String, Codable, Hashable, Sendable, CaseIterable, Comparable {
        /// The ranks connect to each other.
        case meeting
        /// The engine reads the weights.
        case weights
        /// The weights are loaded. The engine allocates the KV cache.
        case memory
        /// The engine captures graphs.
        case graphs
        /// The HTTP port is open. The engine processes its first request.
        case warmup
        /// The engine serves requests.
        case ready

        public static func < (left: Phase, right: Phase) -> Bool { left.order < right.order }

        private var order: Int { Self.allCases.firstIndex(of: self) ?? 0 }
    }

    /// The most advanced phase that any rank of the node has reached.
    public var phase: Phase
    /// The steps of that phase, for example weight files. Nil if the phase has no steps.
    public var steps: Steps?
    /// Increases with every logged step of any rank. This includes slower ranks, and the draft model, which is loaded
    /// after the graphs of the main model.
    public var moves: Int

    public struct Steps: Hashable, Sendable {
        public let done: Int
        public let total: Int

        /// Returns nil if the numbers are impossible.
        public init?(done: Int, total: Int) {
            guard total > 0, (0...total).contains(done) else { return nil }
            self.done = done
            self.total = total
        }
    }

    public init(phase: Phase, steps: Steps? = nil, moves: Int) {
        self.phase = phase
        self.steps = steps
        self.moves = moves
    }

    /// The finished part of the phase, from 0 to 1. Nil if it is unknown.
    public var fraction: Double? { steps.map { Double($0.done) / Double($0.total) } }

    /// A text for people: `weights 13/29`.
    public var text: String {
        phase.rawValue + (steps.map { " \($0.done)/\($0.total)" } ?? "")
    }
}

/// When the first rank of a node reached a phase.
public struct PhaseStart: Codable, Hashable, Sendable {
    public let phase: LoadingProgress.Phase
    public let time: WallTime

    public init(_ phase: LoadingProgress.Phase, at time: WallTime) {
        self.phase = phase
        self.time = time
    }
}

/// Finds the loading progress in the log lines of one engine.
public struct LoadingReader: Hashable, Sendable {
    /// The number of processes whose steps are counted separately. No node has more.
    private static let sourceLimit = 64

    public private(set) var progress: LoadingProgress?
    public private(set) var phases: [PhaseStart] = []
    private var last: [String: Step] = [:]

    public init() {}

    /// A line without a time of its own counts as written at the end of `seen`. `zone` is the offset of local time from
    /// UTC, in seconds.
    public mutating func read(_ line: LogLine, within seen: TimeSpan, zone: Int) {
        guard let step = Step(line) else { return }
        let source = last.count < Self.sourceLimit ? line.prefix?.speaker ?? "" : ""
        guard last.updateValue(step, forKey: source) != step else { return }
        let moves = (progress?.moves ?? 0) + 1
        if let shown = progress, step.phase < shown.phase {
            progress?.moves = moves
        } else {
            progress = LoadingProgress(phase: step.phase, steps: step.steps, moves: moves)
        }
        guard phases.last?.phase != progress?.phase else { return }
        let written = line.prefix?.time?.utc(zone: zone)
        let time = WallTime(millisecondsSinceEpoch: min(written ?? .max, seen.latest) / 1000)
        phases.append(PhaseStart(step.phase, at: time))
    }

    /// The log texts of loading.yaml and the phase that each one shows.
    static let texts: [(text: String, phase: LoadingProgress.Phase)] = {
        let text: String = String(decoding: PackageResources.loading_yaml, as: UTF8.self)
        let document: YAMLNode? = try? YAMLNode(parsing: text, file: "loading.yaml")
        return LoadingProgress.Phase.allCases.flatMap { phase in
            guard let texts = document?[phase.rawValue]?.elements else {
                fatalError("the built-in loading.yaml has no valid list for \(phase)")
            }
            return texts.compactMap(\.scalarText).map { ($0, phase) }
        }
    }()

    /// The step that one line reports.
    private struct Step: Hashable, Sendable {
        let phase: LoadingProgress.Phase
        let steps: LoadingProgress.Steps?
        /// The index of the matching text. It distinguishes the start of a phase from its end.
        let mark: Int

        private static let marks: PatternSet<LoadingProgress.Phase> = PatternSet(LoadingReader.texts)

        init?(_ line: LogLine) {
            guard let found = Self.marks.first(in: line.text) else { return nil }
            phase = found.value
            mark = found.index
            steps = Self.counts(in: line.text)
        }

        /// The `13/29` of a progress bar. It follows the last `|` of the bar.
        private static func counts(in text: [UInt8]) -> LoadingProgress.Steps? {
            guard let bar = text.lastIndex(of: UInt8(ascii: "|")) else { return nil }
            var cursor = Cursor(text, at: bar + 1)
            cursor.skipSpaces()
            guard let done = cursor.number(), cursor.take("/"), let total = cursor.number() else {
                return nil
            }
            return LoadingProgress.Steps(done: done, total: total)
        }
    }
}

/// The pair `[done, total]`.
extension LoadingProgress.Steps: JSONScalar {
    public var scalar: [Int] { [done, total] }

    public init?(scalar: [Int]) {
        guard scalar.count == 2 else { return nil }
        self.init(done: scalar[0], total: scalar[1])
    }
}
