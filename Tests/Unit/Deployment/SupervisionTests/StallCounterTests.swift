// For which engine a stall counts when the blame moves within a pair.

import Base
import Profiles
import Testing

@testable import Supervision

@Suite struct StallCounterTests {
    private static let route = [Role.prefill.group(0), Role.decode.group(0)]

    private static func stall(_ evidence: CanaryFinding.Evidence) -> Health {
        .failing(CanaryFinding(route: route, .timeout, evidence, since: WallTime(millisecondsSinceEpoch: 0)), nil)
    }

    private static let frozenDecode: [Health] = [.busy, stall(.frozen)]
    private static let suspectedPrefill: [Health] = [stall(.unexplained), .busy]

    /// The counts of prefill and decode after three such episodes.
    private func counts(after episode: [[Health]]) -> [Int?] {
        let shards = Self.route.map { ShardID(group: $0, generation: Generation(1), rank: .master) }
        var counter = StallCounter()
        for _ in 1...3 {
            for pair in episode + [[.healthy, .healthy]] {
                counter.observe(zip(shards, pair).map { ($0, $1) }, at: .zero)
            }
        }
        return shards.map(counter.count)
    }

    @Test(arguments: [[frozenDecode, suspectedPrefill], [suspectedPrefill, frozenDecode]])
    func `a stall counts for the frozen engine, although its partner is suspected for a moment`(episode: [[Health]]) {
        #expect(counts(after: episode) == [nil, 3])
    }

    @Test func `a stall counts for the suspected engine if no engine shows a fault of its own`() {
        #expect(counts(after: [Self.suspectedPrefill, [.busy, .busy]]) == [3, nil])
    }

    @Test(arguments: [frozenDecode, suspectedPrefill])
    func `a stall that becomes a hard failure of the decode engine counts for no engine`(stall: [Health]) {
        let error = CanaryFinding(
            route: Self.route, .error(Self.route[1], "HTTP 500"), .reportsError,
            since: WallTime(millisecondsSinceEpoch: 0))
        #expect(counts(after: [stall, [.busy, .failing(error, nil)]]) == [nil, nil])
    }

    @Test func `a stall does not count for the suspected engine if its partner restarts`() {
        let onlyPrefill: [Health] = [.unknown]
        #expect(counts(after: [Self.suspectedPrefill, onlyPrefill]) == [nil, nil])
    }
}
