// Tests a node that has lost contact with the cluster.

import Base
import Testing

@testable import Simulation

@Suite struct IsolationTests {
    @Test func `an isolated node keeps its engines`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let before = cluster.processes
        for index in cluster.indices.dropFirst() { cluster.simulation.crashAgent(index) }
        cluster.pass(.seconds(120))
        #expect(cluster.processes == before)
    }
}
