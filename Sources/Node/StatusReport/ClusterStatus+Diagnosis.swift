// The diagnosis of a failure from the logs, with its meaning and the remedy.

public import Base
public import Diagnosis
public import Supervision

extension ClusterStatus {
    /// The rank that failed first, and the reason.
    public struct Diagnosis: Codable, Hashable, Sendable {
        public let kind: String
        public let title: String
        public let role: FailureKind.Role
        public let rank: NodeRank
        public let node: NodeID
        public let worldRank: Int?
        public let die: Int?
        public let line: String
        /// These six are those of ``LogContext``.
        public let phase: LoadingProgress.Phase?
        public let message: [String]
        public let frames: [String]
        public let origin: String?
        public let nearby: [String]
        public let host: [String]
        public let time: WallTime
        /// The uncertainty of the time, in milliseconds in both directions.
        public let marginMs: Int64
        /// The rank that reported the failure, if the failed rank itself logged nothing.
        public let reportedByRank: NodeRank?
        /// Other ranks that may have failed first.
        public let tiedRanks: [NodeRank]
        public let meaning: String
        public let isGuess: Bool
        public let remedy: String
        public let summary: String
        /// The findings in the logs of other ranks, by time.
        public let others: [OtherRank]

        /// If no log line shows the failure, the line is what the leader has `seen`.
        public init(_ found: FailureDiagnosis, seen: EndReason? = nil) {
            let known = found.known
            kind = found.kind
            title = known.title
            role = known.role
            rank = found.rank
            node = found.node
            worldRank = found.worldRank
            die = found.die
            line = found.line.isEmpty ? seen?.text ?? "" : found.line
            let context = found.context
            (phase, message, frames) = (context.phase, context.message, context.frames)
            (origin, nearby, host) = (context.origin, context.nearby, context.host)
            isGuess = known.isGuess
            time = WallTime(millisecondsSinceEpoch: found.time.middle / 1000)
            marginMs = found.marginMilliseconds
            reportedByRank = found.accuser
            tiedRanks = found.tiedRanks
            meaning = known.meaning
            remedy = known.remedy
            summary = found.summary.isEmpty ? "\(found.place): \(known.title)" : found.summary
            others = found.otherFindings.map { OtherRank($0) }
        }
    }

    /// A finding in the log of another rank.
    public struct OtherRank: Codable, Hashable, Sendable {
        public let rank: NodeRank
        public let node: NodeID
        public let kind: String
        public let title: String
        public let role: FailureKind.Role
        public let line: String
        /// The time after the first failure, in milliseconds.
        public let afterMs: Int64

        init(_ otherFinding: FailureDiagnosis.OtherRank) {
            let known = FailureKind.named(otherFinding.kind, saying: otherFinding.line)
            rank = otherFinding.rank
            node = otherFinding.node
            kind = otherFinding.kind
            title = known.title
            role = known.role
            line = otherFinding.line
            afterMs = otherFinding.milliseconds
        }
    }
}
