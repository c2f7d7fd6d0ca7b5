import Base
import Profiles
import Testing

@testable import Node

/// Tests the layout that `why --slow` advises. Each group has one node, and the cluster answers 6 requests per second.
@Suite struct LayoutAdvisorTests {
    private typealias Sums = [SGLang.Metric: Double]

    /// The groups of a role. They share the sums equally. The cache usage is that of each rank.
    private static func role(_ role: Role, _ count: Int, ranks: Int = 1, _ sums: Sums) -> [GroupMetrics] {
        var metrics = EngineMetrics()
        metrics.caches = ranks
        let usual: Sums =
            role == .prefill
            ? [.requests: 6] : [.requests: 6, .running: 24, .tokenGaps: 600, .tokenGapSeconds: 24]
        for (metric, sum) in usual.merging(sums, uniquingKeysWith: { $1 }) {
            metrics[metric] = metric == .cacheUsage ? sum * Double(ranks) : sum / Double(count)
        }
        return (0..<count).map {
            GroupMetrics(name: role.group($0), role: role, result: .success(metrics))
        }
    }

    private static func advisor(nodes: Int, _ roles: [GroupMetrics]...) -> LayoutAdvisor {
        LayoutAdvisor(groups: roles.flatMap { $0 }, timePerTokenTarget: 0.05) { layout in
            let left = nodes - layout.values.reduce(0, +)
            return left < 0 ? nil : left
        }
    }

    private static let fullPrefill = role(.prefill, 1, [.prefillSeconds: 1])
    private static let lightPrefill = role(.prefill, 3, [.prefillSeconds: 0.3])

    private static func decode(_ count: Int = 1, cache: Double) -> [GroupMetrics] {
        role(.decode, count, [.cacheUsage: cache])
    }

    /// The situation, and the expected counts and gain in percent.
    private static var gains: [(String, LayoutAdvisor, String)] {
        var limited = advisor(nodes: 4, lightPrefill, decode(cache: 0.1))
        limited.runningLimit = 24
        let mixed = advisor(nodes: 3, role(.mixed, 1, [.prefillSeconds: 0.2, .queued: 9]))
        let large = LayoutAdvisor(groups: lightPrefill + decode(cache: 0.9)) {
            $0[.prefill, default: 0] + 2 * $0[.decode, default: 0] <= 6 ? 0 : nil
        }
        let queue = role(.prefill, 1, [.prefillSeconds: 1, .queued: 75, .queueSeconds: 75])
        return [
            ("long prompts", advisor(nodes: 4, fullPrefill, decode(3, cache: 0.09)), "prefill=3 decode=1 200"),
            (
                "decode limits the gain", advisor(nodes: 4, fullPrefill, decode(3, cache: 0.12)),
                "prefill=3 decode=1 150"
            ),
            ("long answers", advisor(nodes: 4, lightPrefill, decode(cache: 0.9)), "prefill=1 decode=3 200"),
            (
                "prefill limits the gain",
                advisor(nodes: 4, role(.prefill, 3, [.prefillSeconds: 1.25]), decode(cache: 0.9)),
                "prefill=2 decode=2 60"
            ),
            ("spares", advisor(nodes: 5, fullPrefill, decode(cache: 0.45)), "prefill=3 decode=2 200"),
            (
                "a spare that adds little stays",
                advisor(nodes: 4, fullPrefill, decode(cache: 0.44)), "prefill=2 decode=1 100"
            ),
            ("a group stays if its node is not needed", large, "prefill=2 decode=2 100"),
            (
                "the queue of prefill fills decode",
                advisor(nodes: 5, queue, role(.decode, 1, [.cacheUsage: 0.9, .awaitingRoom: 50])),
                "prefill=4 decode=1 300"
            ),
            (
                "prompts in batches",
                advisor(nodes: 3, role(.prefill, 1, [.prefillSeconds: 7]), decode(cache: 0.1)),
                "prefill=2 decode=1 100"
            ),
            (
                "data parallel ranks",
                advisor(
                    nodes: 4, role(.prefill, 3, ranks: 16, [.prefillSeconds: 4.8, .queued: 9]),
                    decode(cache: 0.9)), "prefill=1 decode=3 200"
            ),
            (
                "slow tokens", advisor(nodes: 4, lightPrefill, role(.decode, 1, [.tokenGaps: 300])),
                "prefill=1 decode=3 200"
            ),
            ("the limit of running requests", limited, "prefill=1 decode=3 200"),
            ("mixed", mixed, "mixed=3 200"),
        ]
    }

    /// The situation, and a part of the sentence.
    private static var refusals: [(String, LayoutAdvisor, String)] {
        func pair(rate: Double, decodeRate: Double? = nil, cache: Double) -> LayoutAdvisor {
            advisor(
                nodes: 3, role(.prefill, 1, [.prefillSeconds: 1, .requests: rate]),
                role(.decode, 1, [.cacheUsage: cache, .requests: decodeRate ?? rate]))
        }
        var changing = pair(rate: 6, cache: 0.1)
        changing.obstacle = .change
        let down = GroupMetrics(name: Role.prefill.group(1), role: .prefill, result: .failure(.notServing))
        return [
            ("no spare", advisor(nodes: 2, fullPrefill, decode(cache: 0.1)), "needs more nodes"),
            ("a small gain", pair(rate: 6, cache: 0.85), "gains more than 10 %"),
            ("a gain within the noise", pair(rate: 0.5, cache: 0.75), "gains more than 26 %"),
            ("few requests", pair(rate: 0.3, cache: 0.1), "fewer than 10 requests"),
            ("rising traffic", pair(rate: 6, decodeRate: 3, cache: 0.1), "not steady"),
            (
                "light traffic", advisor(nodes: 9, lightPrefill, decode(cache: 0.45)),
                "prefill is 10 % busy and decode is 50 % busy, so"
            ),
            ("a missing metric", advisor(nodes: 9, role(.prefill, 1, [:]), decode(cache: 0.9)), "no time for prompts"),
            ("a group is down", advisor(nodes: 9, fullPrefill, [down], decode(cache: 0.1)), "prefill-1 has no metrics"),
            ("a change", changing, "a change is under way"),
        ]
    }

    @Test func `each load has its layout and its gain`() {
        for (name, advisor, expected) in Self.gains {
            let advice = advisor.advice(for: .prefill)
            let gain = Int(((advice.gain ?? 0) * 100).rounded())
            #expect("\(advice.command ?? "") \(gain)" == "glm-agent scale \(expected)", "\(name)")
        }
    }

    @Test func `without a certain gain there is a reason and no command`() {
        for (name, advisor, reason) in Self.refusals {
            let advice = advisor.advice(for: .prefill)
            #expect(advice.command == nil && advice.gain == nil, "\(name)")
            #expect(advice.sentence.contains(reason), "\(name)")
        }
        let advisor = Self.advisor(nodes: 5, Self.fullPrefill, Self.decode(cache: 0.1))
        #expect(advisor.advice(for: .network).sentence.contains("the network"))
    }

    @Test func `the advice says what the gain is, and replaces the vague remedy`() {
        let prefill = Self.role(.prefill, 1, [.prefillSeconds: 1, .queueSeconds: 25])
        let advisor = Self.advisor(nodes: 3, prefill, Self.decode(cache: 0.72))
        let found = TrafficStatus(advisor.groups, targets: .init(), advisor: advisor).bottleneck
        #expect(found.sentence == "Requests wait 4.17 s for prefill; each further token takes 40 ms.")
        let sentence = """
            Now prefill is 100 % busy and decode is 40 % busy. The best layout for these nodes has 2 prefill and \
            1 decode group. It can answer about 100 % more requests of this kind, 12.0 per second instead of 6.0, \
            if the clients send that many. Decode gets larger batches, so slower tokens may reduce the gain. \
            No spare remains.
            """
        #expect(found.advice?.sentence == sentence)
        #expect(found.advice?.roles.map(\.groupRequestsPerSecond) == [6, 15])
    }
}
