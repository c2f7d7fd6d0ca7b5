// Follows the log of a rank across generations. Each generation of a group writes new log files, which appear some time
// after its launch.

import Base
import ClusterState
import EventLoop
import HTTP
import Node
import WireProtocol

/// A rank whose log is followed.
struct FollowedRank {
    /// The name from the request, or a name such as `decode-0/1` if the request names a group.
    let name: String
    /// Nil if only one rank is followed.
    var label: RankLabel?
    /// The shard whose log is read. Nil if the rank was never launched.
    var shard: String?
    var next: UInt64
    var lines = TimedLines()
    /// The log has ended, and no other log follows it.
    var hasEnded = false

    fileprivate mutating func begin(_ successor: String) {
        shard = successor
        next = 0
    }
}

/// A client that follows one or more logs. The timer keeps this object alive until the stream ends.
final class LogStream {
    private static let interval = Duration.milliseconds(500)
    private let loop: Loop
    private weak var source: (any ControlSource)?
    private let stream: HTTPStream
    private var ranks: [FollowedRank]
    /// The text of each rank in this round, and the number of missing answers.
    private var texts: [String] = []
    private var unanswered = 0
    /// The group, if it was gone before this round. Its last lines have been read when a round brings nothing.
    private var removedGroup: GroupName?
    private var timer: LoopTimer?

    init(_ loop: Loop, _ source: any ControlSource, _ stream: HTTPStream, _ ranks: [FollowedRank]) {
        self.loop = loop
        self.source = source
        self.stream = stream
        self.ranks = ranks
    }

    func wait() {
        timer = loop.after(Self.interval) {
            self.timer = nil
            self.read()
        }
    }

    private func read() {
        guard !stream.isClosed, let source else { return }
        texts = ranks.map { _ in "" }
        let newest = ranks.map { source.state.newestShard($0.name)?.description }
        let open = ranks.indices.filter { index in
            ranks[index].shard = ranks[index].shard ?? newest[index]
            return ranks[index].shard != nil && !ranks[index].hasEnded
        }
        removedGroup = ranks.first.flatMap { source.state.removedGroup(of: $0.name) }
        guard !open.isEmpty else { return tell() }
        unanswered = open.count
        for index in open {
            let current = ranks[index].shard ?? ""
            source.operate(.log(shard: current, lastLines: 0, from: ranks[index].next), by: nil) {
                answer in
                self.take(answer, of: index, successor: newest[index] == current ? nil : newest[index])
            }
        }
    }

    private func take(_ answer: PeerAnswer, of index: Int, successor: String?) {
        switch answer {
        case .log(let text, let next):
            ranks[index].next = next
            texts[index] = text
            // The rest of the old log comes before the first line of the new one.
            if text.isEmpty, let successor { ranks[index].begin(successor) }
        // The node is unreachable and may return.
        case .refused(let refusal) where refusal.kind != .notFound: break
        case .refused(let refusal):
            if let successor {
                ranks[index].begin(successor)
            } else {
                texts[index] = "glm-agent: the log ends here: \(refusal.text)\n"
                ranks[index].hasEnded = true
            }
        case .accepted, .document, .confirmed: ranks[index].hasEnded = true
        }
        unanswered -= 1
        if unanswered == 0 { tell() }
    }

    private func tell() {
        let text = ranks.merge(texts)
        if !text.isEmpty { stream.write(text) }
        if let removedGroup, texts.allSatisfy(\.isEmpty) {
            stream.write("glm-agent: the log ends here: the deployment no longer has \(removedGroup)\n")
        } else if !ranks.allSatisfy(\.hasEnded) {
            return wait()
        }
        stream.finish()
    }
}
