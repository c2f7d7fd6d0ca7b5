// A native library logs its reason first. Then each caller logs that its call has failed, and at last SGLang logs a
// general line. So the first error of the library is the origin of that line. Its form identifies it, and no table:
//
//     2026-03-04 05:06:07.123456 ERROR [7-9][SMEM file.cpp:1 Function] reason     MemFabric
//     E0304 05:06:07.123456 4711 file.cpp:1] reason                               Mooncake, PyTorch
//     [ERROR] DRV(4711,python3):2026-03-04-05:06:07.123.456 [file.c:1] reason     CANN

import Base

/// A log line with the level of an error and a place in C or C++ code.
struct NativeError {
    /// The text behind the prefix.
    let reason: String
    /// The second of the day. Some libraries write no year.
    let second: Int?

    private static let endings = ["cpp", "cc", "c", "h", "hpp"].map { ".\($0):" }
    private static let places = PatternSet(endings.map { ($0, $0) })
    private static let prefixLimit = 200

    init?(_ line: [UInt8]) {
        guard let ending = Self.places.first(in: Array(line.prefix(Self.prefixLimit)))?.value,
            let place = line.firstRange(of: Array(ending.utf8))
        else { return nil }
        let prefix = Array(line[..<place.lowerBound])
        guard Self.hasErrorLevel(prefix) else { return nil }
        let rest = line[place.upperBound...]
        let bracket = rest.firstIndex { "[]".utf8.contains($0) }
        var text = rest.drop(while: \.isDigit)
        if let bracket, line[bracket] == UInt8(ascii: "]") { text = line[(bracket + 1)...] }
        reason = String(decoding: text.drop { $0 == UInt8(ascii: " ") }, as: UTF8.self)
        second = prefix.indices.lazy.compactMap { Self.second(in: prefix, at: $0) }.first
    }

    private static func hasErrorLevel(_ prefix: [UInt8]) -> Bool {
        guard ErrorCode.all(in: prefix).isEmpty else { return false }
        let words = prefix.split { !$0.isLetter }.prefix(3).map {
            String(decoding: $0, as: UTF8.self)
        }
        return ["E", "F", "error"].contains(words.first ?? "") || words.contains("ERROR") || words.contains("FATAL")
    }

    private static func second(in text: [UInt8], at index: Int) -> Int? {
        var cursor = Cursor(text, at: index)
        guard let hour = cursor.digits(2), cursor.take(":"), let minute = cursor.digits(2),
            cursor.take(":"),
            let second = cursor.digits(2)
        else { return nil }
        return hour * 3600 + minute * 60 + second
    }
}

/// Follows one log, and keeps the native errors that may explain its next general line.
struct NativeErrors: Hashable, Sendable {
    /// A library returns its error to Python within this time, in seconds.
    private static let returnTime = 10
    /// A problem is over after this time without an error, in seconds.
    private static let quietTime = 60
    private static let day = 86_400

    /// The first error since the engine has last made progress. It may explain a crash.
    private var sinceProgress: String?
    /// The first error since requests have last succeeded. It may explain failed transfers, because batches still run
    /// after a library has failed to set up a connection.
    private var sinceSuccess: String?
    private var phase: LoadingProgress.Phase?
    /// The second of the day of the last line, of the last error, and of the first batch after that error.
    private var now = 0
    private var lastError = 0
    private var firstBatch: Int?

    mutating func read(_ line: ErrorRecord.Line, sign: WorkSign?, phase: LoadingProgress.Phase?) {
        let error = line.kind?.role == .noise ? nil : NativeError(line.source.text)
        let stamp = line.source.prefix?.time.map { Int($0.microseconds / 1_000_000) % Self.day }
        now = error?.second ?? stamp ?? now
        if sign == .ready || sign == .batch || phase != self.phase { sinceProgress = nil }
        self.phase = phase
        if sign == .batch { firstBatch = firstBatch ?? now }
        if let firstBatch, seconds(since: firstBatch) > Self.quietTime { sinceSuccess = nil }
        if error != nil || line.kind?.isOfLibrary == true { firstBatch = nil }
        guard error != nil else { return }
        if seconds(since: lastError) > Self.quietTime { sinceProgress = nil }
        lastError = now
        sinceProgress = sinceProgress ?? line.text
        sinceSuccess = sinceSuccess ?? line.text
    }

    /// The error that explains a line of this kind. Nil if there is none, or if the kind names a reason itself.
    func origin(of kind: FailureKind) -> String? {
        if kind.isOfLibrary { return kind.isSeenAlive ? sinceSuccess : sinceProgress }
        let namesNoReason = [.unknown, .wrapper].contains(kind.role) || kind == .errorLine
        // A kill comes from outside. The errors before its line are those of processes that have noticed it.
        guard namesNoReason, kind.id != "child-killed" else { return nil }
        return seconds(since: lastError) <= Self.returnTime ? sinceProgress : nil
    }

    /// The distance on a clock, so that midnight and lines out of order do no harm.
    private func seconds(since earlier: Int) -> Int {
        let distance = abs(now - earlier) % Self.day
        return min(distance, Self.day - distance)
    }
}

extension FailureKind {
    /// This kind with the reason of a native library before what the table says.
    func explained(by error: NativeError) -> FailureKind {
        var kind = self
        let first = "a native library first reported \"\(error.reason.shortened(to: 300).printable)\""
        kind.meaning = isOfLibrary ? first : "\(first). About the later line: \(meaning)"
        kind.remedy = "act on that first error, or search the issues of the library for it. Otherwise, \(remedy)"
        kind.isGuess = true
        return kind
    }
}
