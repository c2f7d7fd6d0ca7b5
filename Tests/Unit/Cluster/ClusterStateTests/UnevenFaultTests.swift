// Faults that hit only a part, come and go, or have misleading signs. GLM_TEST_SEEDS=FIRST-LAST chooses other seeds.

import Glibc
import Testing

@testable import Worlds

private let chosenSeeds = getenv("GLM_TEST_SEEDS").map {
    String(cString: $0).split(separator: "-").compactMap { UInt64($0) }
}

@Suite struct UnevenFaultTests {
    private static let seeds = (chosenSeeds?.first ?? 1)...(chosenSeeds?.last ?? 20)

    @Test(arguments: seeds) func `a drawn fault is told, and costs no more than its repair`(seed: UInt64) throws {
        judge(try UnevenRun(seed: seed), seed: seed)
    }

    @Test(arguments: seeds.prefix((seeds.count + 1) / 2))
    func `drawn healthy traffic costs no load, and is no finding`(seed: UInt64) throws {
        judge(try UnevenRun(seed: seed, isHealthy: true), seed: seed)
    }

    private func judge(_ drawn: UnevenRun, seed: UInt64) {
        var run = drawn
        guard let complaint = run.run() else { return }
        Issue.record(
            """
            \(complaint), on \(run.world.nodes.count) nodes: \(run.fault)
            repeat it: GLM_TEST_SEEDS=\(seed) Tests/run only ClusterStateTests.UnevenFaultTests
            \(run.world.story(lines: Self.seeds.count == 1 ? .max : 70))
            """)
    }
}
