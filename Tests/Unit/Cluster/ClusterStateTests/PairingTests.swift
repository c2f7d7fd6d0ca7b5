// Tests which groups must restart with another one, for each behaviour of MemFabric.

import Base
@testable import ClusterState
import Planning
import Profiles
import Supervision
import Testing

@Suite struct PairingTests {
    /// Two prefill groups and one decode group of 32 ranks, which all serve.
    private struct Serving {
        var state = ReplicatedState()
        let version: String

        init(_ version: String) throws {
            self.version = version
            let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms")
            state.seed(
                Deployment(profile: profile, modelPath: "/m", engine: .sglang), from: NodeID("node-1"), Fixture.stamp)
            state.replan(try profile.plan(on: Fixture.nodes.prefix(6).map { $0.candidate() }), Fixture.stamp)
            restart("prefill-0", "prefill-1", "decode-0")
        }

        func names(where isSelected: (Instance) -> Bool) -> [String] {
            state.current.filter(isSelected).map(\.name.name)
        }

        mutating func restart(_ names: String...) {
            for name in names { state.take(.restart(GroupName(name), .atOnce)) }
            for name in names { state.launch(name, memfabric: version) }
            for name in names { state.load(name) }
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
        #expect(cluster.state.sharers(ofStoreIn: GroupName("prefill-0")).count == (isShared ? 2 : 0))
        #expect(cluster.names { $0.storeGeneration != nil }.contains("decode-0") == isShared)
    }

    @Test(arguments: [("1.1.4", []), ("1.3.0", ["prefill-0"])])
    func `a prefill group ends before it meets more decode ranks than it can`(
        version: String, ending: [String]
    ) throws {
        var cluster = try Serving(version)
        cluster.restart("decode-0")
        #expect(cluster.names(where: \.pairing.isAtRankLimit) == [])
        cluster.restart("prefill-1")
        cluster.restart("decode-0")
        #expect(cluster.names(where: \.pairing.isAtRankLimit) == ending)
    }

    enum Decode { case serves, loads, isDown, isGivenUp }

    @Test(
        arguments: [
            ([], false), ([.serves], true), ([.loads], true), ([.loads, .loads], true), ([.isDown], true),
            ([.isGivenUp], false), ([.serves, .serves], false),
        ] as [([Decode], Bool)])
    func `a decode successor must fit the limit with all other groups, unless the serving ones exceed it`(
        others: [Decode], exceedsLimit: Bool
    ) throws {
        let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms")
            .scaled(to: [.decode: others.count + 1])
        var state = ReplicatedState()
        state.seed(
            Deployment(profile: profile, modelPath: "/m", engine: .sglang), from: NodeID("node-1"), Fixture.stamp)
        state.replan(try profile.plan(on: Fixture.nodes.prefix(8).map { $0.candidate() }), Fixture.stamp)
        for (index, decode) in ([.serves] + others).enumerated() {
            let group = Role.decode.group(index)
            if [.serves, .loads].contains(decode) { state.launch(group.name, memfabric: "1.3.0") }
            if decode == .serves { state.load(group.name) }
            if decode == .isGivenUp { state.update(group) { $0.isGivenUp = true } }
        }
        let old = try #require(state.current(of: GroupName("decode-0")))
        #expect(state.exceedsRankLimitWithSuccessor(old) == exceedsLimit)
    }
}
