// Tests which groups must restart with another one, for each behaviour of MemFabric.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import Testing

@Suite struct PairingTests {
    /// Two prefill groups and one decode group of 32 ranks, which all serve.
    private struct Serving {
        var state = ReplicatedState()
        var version: String

        init(_ version: String) throws {
            self.version = version
            let profile = try ProfileCatalog.profile(
                named: "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms")
            state.take(
                .seed(
                    Deployment(profile: profile, modelPath: "/m", engine: .sglang),
                    from: NodeID("n1")))
            state.take(
                .plan(
                    try profile.plan(
                        on: (1...6).map {
                            Candidate(node: NodeID("n\($0)"), address: "10.0.0.\($0)")
                        })))
            try restart("prefill-0", "prefill-1", "decode-0")
        }

        subscript(name: String) -> GroupRecord { state.record(of: GroupName(name)) }

        var dueEnds: [String] { state.groups.filter { $0.pairing.dueEnd != nil }.map(\.name.name) }

        mutating func restart(_ names: String...) throws {
            for name in names where self[name].phase == .running {
                state.take(.restart(GroupName(name), .atOnce))
            }
            for name in names {
                let group = try #require(state.plan?.group(GroupName(name)))
                state.take(
                    .launch(
                        group, self[name].generation.next,
                        transfer: Version(version).map(TransferRule.init)))
            }
            for name in names { state.take(.serves(GroupName(name), self[name].generation)) }
        }
    }

    @Test(arguments: [
        ("unknown", true), ("1.0.8", true), ("1.1.2", true), ("1.1.3", false), ("1.3.0", false),
        ("2.0.0", false),
    ])
    func `the store is shared before MemFabric 1.1.3, and if the version is unknown`(
        version: String, isShared: Bool
    ) throws {
        let cluster = try Serving(version)
        #expect(
            cluster.state.sharers(ofStoreIn: GroupName("prefill-0")).count == (isShared ? 2 : 0))
        #expect((cluster["decode-0"].storeGeneration != nil) == isShared)
    }

    @Test(arguments: [("1.1.4", []), ("1.3.0", ["prefill-0"])])
    func `a prefill group ends before it meets more decode ranks than it can`(
        version: String, ending: [String]
    ) throws {
        var cluster = try Serving(version)
        try cluster.restart("decode-0")
        #expect(cluster.dueEnds == [])
        try cluster.restart("prefill-1")
        try cluster.restart("decode-0")
        #expect(cluster.dueEnds == ending)
    }

    @Test func `only a group that restarts beside its partners is checked`() throws {
        var cluster = try Serving("1.1.4")
        try cluster.restart("prefill-0", "prefill-1", "decode-0")
        #expect(!cluster.state.groups.contains { $0.pairing.isUnchecked })
        try cluster.restart("prefill-1")
        #expect(
            cluster.state.groups.filter(\.pairing.isUnchecked).map(\.name.name) == ["prefill-1"])
        cluster.state.take(.pairsChecked(GroupName("prefill-1"), Generation(3), failure: nil))
        #expect(!cluster["prefill-1"].pairing.isUnchecked && cluster.dueEnds == [])
    }

    @Test func `after a failed check, all groups restart with that role and that version`() throws {
        var cluster = try Serving("1.1.4")
        try cluster.restart("prefill-1")
        let failure = CanaryFinding(route: [], .timeout(.seconds(30)), .unexplained)
        cluster.state.take(.pairsChecked(GroupName("prefill-1"), Generation(2), failure: failure))
        #expect(cluster.dueEnds == ["decode-0", "prefill-0", "prefill-1"])
        // The groups may return one after the other. That is no new lone restart.
        for name in cluster.dueEnds { try cluster.restart(name) }
        try cluster.restart("decode-0")
        #expect(cluster.dueEnds == [])
        try cluster.restart("prefill-0")
        #expect(cluster.dueEnds == ["decode-0", "prefill-1"])
        cluster.version = "1.1.6"
        try cluster.restart("prefill-0", "prefill-1", "decode-0")
        try cluster.restart("prefill-0")
        #expect(cluster.dueEnds == [])
    }
}
