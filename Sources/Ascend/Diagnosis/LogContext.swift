// What surrounds the deciding line of a failure. It tells the reader where the failure happened, and it decides between
// the meanings of an ambiguous text.

import Base

public struct LogContext: Codable, Hashable, Sendable {
    /// Nil if the log shows no phase yet.
    public internal(set) var phase: LoadingProgress.Phase?
    /// The other lines of the same message.
    public internal(set) var message: [String]
    /// The innermost frame with its package. If it is outside of SGLang, the innermost frame of SGLang follows. Then
    /// come the callers that tell what the engine was doing.
    public internal(set) var frames: [String]
    /// The earlier exception of the chain that led to the last one, or the first error of a native library.
    public private(set) var origin: String?
    /// Other errors of the same rank at about the same time.
    public internal(set) var nearby: [String]
    /// What the agent found out about its host.
    public internal(set) var host: [String]
    /// Whether the kernel has killed a process of that host for lack of memory.
    public internal(set) var hasOutOfMemoryKill = false

    /// The largest number of lines in each list, and of their characters together. Raft replicates them.
    static let lineLimit = 10
    static let characterLimit = 1600

    public init(
        phase: LoadingProgress.Phase? = nil, message: [String] = [], frames: [String] = [],
        origin: String? = nil, nearby: [String] = [], host: [String] = []
    ) {
        self.phase = phase
        self.message = Self.limited(message)
        self.frames = Self.limited(frames)
        self.origin = origin?.shortened(to: LogFinding.lineLimit)
        self.nearby = Self.limited(nearby)
        self.host = Self.limited(host)
    }

    /// The origin, if a native library has logged it.
    public var nativeOrigin: String? { nativeError == nil ? nil : origin }

    var nativeError: NativeError? { origin.flatMap { NativeError(Array($0.utf8)) } }

    /// Makes the error of a native library the origin. An earlier exception becomes a part of the message.
    mutating func begin(with error: String) {
        if let origin { message = Self.limited([origin] + message) }
        origin = error.shortened(to: LogFinding.lineLimit)
    }

    /// Adds what a repetition of an error says beyond its `first` line: lines with other words, and frames.
    mutating func add(_ repetition: LogFinding, to first: String) {
        if frames.isEmpty { frames = repetition.context.frames }
        origin = origin ?? repetition.context.nativeOrigin.flatMap { $0 == first ? nil : $0 }
        for line in [repetition.line] + repetition.context.message
        where message.count < Self.lineLimit / 2 {
            let wording = line.wording
            guard !([first] + message).contains(where: { $0.wording == wording }) else { continue }
            message = Self.limited(message + [line])
        }
    }

    /// The texts that belong to the failure for certain.
    var texts: [String] { message + frames + [origin].compactMap { $0 } + host }

    private static func limited(_ lines: [String]) -> [String] {
        var room = characterLimit
        return lines.prefix(lineLimit).map { $0.shortened(to: LogFinding.lineLimit) }.prefix {
            room -= $0.unicodeScalars.count
            return room >= 0
        }
    }
}

extension String {
    /// The words without digits. Two reports of one error differ in times, pids, addresses and ranks, but not in these.
    var wording: [Substring] {
        split { !$0.isLetter && !$0.isNumber }.filter { !$0.contains(where: \.isNumber) }
    }
}
