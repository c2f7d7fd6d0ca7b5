// A prefill rank of MemFabric 1.3.0 can meet only 64 decode ranks. A decode group of these tests has 32.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct DecodeRankLimitTests {
    private func serving() throws -> Cluster {
        var cluster = try Cluster(.onePrefill, nodes: 8) {
            $0.deployment.engine = .rehearsal
            $0.memfabric = "1.3.0"
        }
        cluster.settle()
        return cluster
    }

    @Test func `scale and apply are refused above the limit, and accepted up to it`() throws {
        var cluster = try serving()
        let version = try #require(Version("1.3.0"))
        let refused = PeerAnswer.refused(.tooManyDecodeRanks(96, limit: 64, memfabric: version))
        let three = [RoleCount(.decode, groups: 3)]
        let larger = try #require(try cluster.machine(0).state.deployment(scaledTo: three))
        #expect(try cluster.ask(0, .propose(.scale(three))) == refused)
        #expect(try cluster.ask(0, .propose(.apply(larger))) == refused)
        #expect(try cluster.ask(0, .propose(.scale([RoleCount(.decode, groups: 2)]))).isAccepted)
    }
}
