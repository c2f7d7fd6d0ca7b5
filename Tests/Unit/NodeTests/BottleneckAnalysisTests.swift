import Base
import Profiles
import Testing

@testable import Node

/// Tests the answer of `why --slow`. The healthy deployment serves one request per second.
@Suite struct BottleneckAnalysisTests {
    private typealias Changes = [SGLang.Metric: Double]

    private static let published = TrafficStatus.Targets(timeToFirstTokenSeconds: 5, timePerTokenSeconds: 0.05)
    private static let prefill: Changes = [
        .requests: 1, .queueSeconds: 0.5, .prefillSeconds: 2, .transferSeconds: 0.1,
    ]
    private static let decode: Changes = [
        .requests: 1, .firstTokens: 1, .firstTokenSeconds: 3, .tokenGaps: 1000,
        .tokenGapSeconds: 40,
        .running: 40, .awaitingCache: 3, .cacheUsage: 0.5,
    ]
    private static let late: Changes = [.firstTokenSeconds: 23]
    private static let noRoom: Changes = [.firstTokenSeconds: 23, .roomMilliseconds: 20_000]

    private static func group(_ role: Role, _ layers: [Changes]) -> GroupMetrics {
        var metrics = EngineMetrics()
        metrics.caches = 1
        for (metric, value) in layers.joined() { metrics[metric] = value }
        return GroupMetrics(name: GroupName("\(role)-0"), role: role, result: .success(metrics))
    }

    private static func pair(prefill changes: Changes = [:], _ ofDecode: Changes...) -> [GroupMetrics] {
        [group(.prefill, [prefill, changes]), group(.decode, [decode] + ofDecode)]
    }

    private static func mixed(_ changes: Changes...) -> [GroupMetrics] {
        [group(.mixed, [prefill, decode] + changes)]
    }

    private static func lacking(_ reason: MissingMetrics) -> [GroupMetrics] {
        [GroupMetrics(name: GroupName("prefill-1"), role: .prefill, result: .failure(reason))]
    }

    /// The situation, its metrics, and the expected kind and stage.
    private static let cases: [(String, [GroupMetrics], String)] = [
        ("healthy", pair(), "none"),
        ("a queue at prefill", pair(prefill: [.queueSeconds: 20], late), "prefill prefill_queue"),
        (
            "no prompt ends",
            pair(prefill: [.requests: 0, .prefillSeconds: 0, .queued: 9], [.firstTokens: 0]),
            "prefill prefill_queue"
        ),
        ("slow transfers", pair(prefill: [.transferSeconds: 20], late), "network transfer"),
        (
            "no transfer ends",
            pair(prefill: [.requests: 0, .prefillSeconds: 0, .sending: 9], [.firstTokens: 0]),
            "network transfer"
        ),
        ("no answer begins", pair([.firstTokens: 0]), "unknown"),
        (
            "a short transfer does not fill decode",
            pair(
                prefill: [.queueSeconds: 0, .prefillSeconds: 0.05], noRoom,
                [.cacheUsage: 0.95, .running: 2]), "memory decode_queue"
        ),
        ("slow tokens", pair([.tokenGapSeconds: 60]), "decode decode"),
        (
            "tokens miss by more",
            pair(prefill: [.queueSeconds: 4], [.firstTokenSeconds: 6, .tokenGapSeconds: 150]),
            "decode decode"
        ),
        ("a full cache", pair(noRoom, [.cacheUsage: 0.95]), "memory decode_queue"),
        ("no room for a second prompt", pair(noRoom, [.running: 1, .awaitingCache: 0]), "memory decode_queue"),
        ("retractions", pair(noRoom, [.retractions: 0.1]), "memory decode_queue"),
        (
            "a full cache and slow tokens",
            pair(noRoom, [.cacheUsage: 0.95, .tokenGapSeconds: 60]), "decode decode_queue"
        ),
        ("full batches", pair(late, [.queueSeconds: 20]), "decode decode_queue"),
        (
            "prefill fills decode",
            pair(prefill: [.queueSeconds: 9], noRoom, [.cacheUsage: 0.95, .running: 2]),
            "prefill prefill_queue"
        ),
        ("mixed and healthy", mixed(), "none"),
        ("mixed with a queue", mixed(late, [.queueSeconds: 20]), "prefill prefill_queue"),
        ("mixed with a full cache", mixed(late, [.queueSeconds: 20, .cacheUsage: 0.95]), "memory prefill_queue"),
        ("only probes", [group(.mixed, [[.prefillSeconds: 0.1, .running: 1]])], "idle"),
        ("no token arrives", [group(.mixed, [[.running: 5]])], "unknown"),
        ("a group without metrics", pair() + lacking(.off), "unknown"),
        ("one of two groups is down", pair() + lacking(.notServing), "none"),
        ("a whole role is down", [group(.decode, [decode])] + lacking(.notServing), "unknown"),
    ]

    /// The answer with a published time to first token, and without one.
    private func answers(_ groups: [GroupMetrics]) -> [String] {
        [Self.published, TrafficStatus.Targets(timePerTokenSeconds: 0.05)].map { targets in
            let found = TrafficStatus(groups, targets: targets).bottleneck
            return found.kind.rawValue + (found.stage.map { " \($0.rawValue)" } ?? "")
        }
    }

    @Test func `each situation has its bottleneck`() {
        for (name, groups, expected) in Self.cases {
            #expect(answers(groups) == [expected, expected], "\(name)")
        }
    }

    @Test func `without a queue, only a published time makes the first token late`() {
        #expect(
            answers(Self.pair(prefill: [.prefillSeconds: 22], Self.late)) == [
                "prefill prefill", "none",
            ])
        #expect(answers(Self.pair(Self.late)) == ["unknown", "none"])
    }

    @Test func `groups are added, and the sentence compares with the published figures`() {
        let pair = Self.pair(prefill: [.queueSeconds: 20], Self.late)
        let traffic = TrafficStatus(pair + pair, targets: Self.published)
        #expect(traffic.total.requestsPerSecond == 2)
        #expect(traffic.chain.map(\.seconds) == [20, 2, 0.1, 0, 40])
        let sentence = """
            Requests wait 20 s for prefill: add prefill nodes; the first token takes 23 s (published: 5 s) \
            and each further token takes 40 ms (published: 50 ms).
            """
        #expect(traffic.bottleneck.sentence == sentence)
    }
}
