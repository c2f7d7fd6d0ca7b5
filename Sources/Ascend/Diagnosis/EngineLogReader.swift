// Reads the loading progress and all findings from the log of one engine, in one pass.

/// Follows one log. It is a value, so reading the same bytes again from the same state gives the same result.
public struct EngineLogReader: Hashable, Sendable {
    private var lines = LogLines()
    private var loading = LoadingReader()
    private var recogniser: Recogniser

    /// - Parameters:
    ///   - shape: the sizes of the engine's world, if known. They are needed to find the die of a rank.
    ///   - speaker: the process that wrote the log, if only one process did.
    public init(shape: EngineShape? = nil, speaker: LogSpeaker? = nil) {
        recogniser = Recogniser(shape: shape, speaker: speaker)
    }

    /// The loading progress. Nil if the log does not contain any yet.
    public var progress: LoadingProgress? { loading.progress }

    /// When each phase of loading began.
    public var phases: [PhaseStart] { loading.phases }

    /// The findings in the order of the log. Their number is limited.
    public var findings: [LogFinding] { recogniser.findings }

    /// The findings that can explain the end of the engine, because it has not worked after them.
    public var findingsSinceWork: [LogFinding] {
        findings.filter { !recogniser.survival.covers($0) }
    }

    /// The engine has survived all errors before this time, in microseconds. Nil if the log shows no work.
    public var survivedUntil: Int64? { recogniser.survival.time }

    /// Reads the next bytes of the log.
    /// - Parameters:
    ///   - bytes: the bytes that were added since the last poll.
    ///   - seen: the time between the last two polls, by the node's clock.
    ///   - zone: the offset of local time from UTC, in seconds.
    public mutating func read(_ bytes: [UInt8], within seen: TimeSpan, zone: Int = 0) {
        // Separate variables avoid a copy of these values.
        var loading = self.loading
        var recogniser = self.recogniser
        lines.append(bytes) {
            loading.read($0, within: seen, zone: zone)
            recogniser.read($0, within: seen, zone: zone, phase: loading.progress?.phase)
        }
        self.loading = loading
        self.recogniser = recogniser
    }
}
