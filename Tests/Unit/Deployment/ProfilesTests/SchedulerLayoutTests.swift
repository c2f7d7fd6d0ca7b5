// The number of schedulers on a node, and the die of each scheduler.

import Base
import Testing

@testable import Profiles

@Suite struct SchedulerLayoutTests {
    @Test(arguments: ProfileCatalog.names)
    func `every published shard has one scheduler for each die of its node`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        for role in profile.roles {
            let layout = profile.schedulers(of: role, group: 0)
            #expect(layout.count == 16 && layout.dies == Array(0..<16))
            #expect(layout.tensorPerNode.map { (1...16).contains($0) } == true)
        }
    }

    /// Each node has sixteen dies. The process titles follow SGLang's own format.
    @Test(
        arguments: [
            // With tp 32 over two nodes, the second node has TP16 to TP31.
            (16, "TP0 EP0", 0), (16, "DP9 TP19 EP19", 3), (16, "TP31", 15),
            // With tp 4 x pp 8 over two nodes, each node has four stages.
            (4, "PP0 TP0", 0), (4, "PP1_TP3_EP3", 7), (4, "PP4 TP1", 1), (4, "PP7 TP3", 15),
            // With a single rank of each kind, the title contains no rank numbers.
            (16, "", 0),
        ] as [(Int, String, Int)])
    func `the rank numbers in a process title determine the die`(tensorPerNode: Int, title: String, die: Int) {
        let layout = SchedulerLayout(dies: Array(0..<16), tensorPerNode: tensorPerNode)
        #expect(layout.die(ofRanks: title) == die)
        let chosen = SchedulerLayout(dies: (0..<16).map { 15 - $0 }, tensorPerNode: tensorPerNode)
        #expect(chosen.die(ofRanks: title) == 15 - die, "the dies that the profile lists")
    }

    @Test func `a process title without usable rank numbers determines no die`() {
        let dies = Array(0..<16)
        #expect(SchedulerLayout(dies: dies, tensorPerNode: nil).die(ofRanks: "DP1 TP3") == nil)
        #expect(SchedulerLayout(dies: [], tensorPerNode: 1).die(ofRanks: "TP3") == nil)
        #expect(SchedulerLayout(dies: dies, tensorPerNode: 0).die(ofRanks: "TP3") == nil)
    }
}
