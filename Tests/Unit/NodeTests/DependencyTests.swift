// Tests dependencies between groups. Some groups share a transfer store, and decode groups remember the memory of
// prefill groups.

import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct DependencyTests {
    private func events(_ cluster: Cluster, of group: String) throws -> [ClusterEvent] {
        try cluster.machine(0).state.events.filter { $0.group?.name == group }
    }

    /// The time from the end of a group's first generation to the launch of its second.
    private func gap(_ cluster: Cluster, _ group: String) throws -> Duration {
        let events = try events(cluster, of: group)
        let ended = try #require(events.first { $0.kind == .ended })
        let launched = try #require(events.first { $0.kind == .launched && $0.generation == Generation(2) })
        return launched.time - ended.time
    }

    @Test func `groups that share a store restart after its owner, with that reason`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        try cluster.killShard("prefill-0", rank: 1)
        for name in ["prefill-0", "prefill-1", "decode-0"] {
            cluster.wait(.seconds(60)) { (try? $0.group(name, by: 0).generation) == 2 }
        }
        cluster.settle()
        let owner = try events(cluster, of: "prefill-0")
        let launched = try #require(owner.last { $0.kind == .launched })
        for name in ["prefill-1", "decode-0"] {
            let told = try events(cluster, of: name)
            let ended = try #require(told.first { $0.kind == .ended })
            #expect(ended.text == "shares the transfer store of prefill-0, whose generation 1 ended")
            #expect(ended.sequence < launched.sequence, "none knew the old store any more")
            let again = try #require(told.last { $0.kind == .launched })
            #expect(again.sequence > launched.sequence)
            let state = try cluster.machine(0).state
            #expect(state.record(of: GroupName(name)).failures == 0)
            #expect(state.current(of: GroupName(name))?.storeGeneration == Generation(2))
        }
    }

    @Test func `the failure of a group without a store restarts no other group`() throws {
        var cluster = try Cluster(.fourPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        let others = cluster.processes(outside: "prefill-3")
        try cluster.killShard("prefill-3", rank: 0)
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-3", by: 0).generation) == 2 }
        cluster.settle()
        #expect(cluster.processes(outside: "prefill-3") == others)
    }

    @Test func `the preview of a restart of the store's owner names the groups that restart too`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settleAndRest()
        let order = Order.restart(GroupName("prefill-0"))
        let preview = try cluster.preview([order], at: 3)
        #expect(preview.interrupts && preview.loads == 3, "\(preview)")
        #expect(try cluster.ask(3, .propose(order)).isAccepted)

        for name in ["prefill-0", "prefill-1", "decode-0"] {
            cluster.wait(.seconds(60)) { (try? $0.group(name, by: 0).generation) == 2 }
        }
        cluster.settle()
    }

    @Test func `groups keep running while the store's owner is stopped, and restart with it`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        let others = cluster.processes(outside: "prefill-0")
        #expect(try cluster.ask(2, .propose(.stop(GroupName("prefill-0")))).isAccepted)
        cluster.wait { $0.processes(of: "prefill-0").isEmpty }
        cluster.pass(.seconds(20))
        #expect(cluster.processes == others)

        // A group that fails now cannot start again, because there is no transfer store.
        try cluster.killShard("prefill-1", rank: 0)
        cluster.pass(.seconds(20))
        #expect(cluster.processes(of: "prefill-1").isEmpty)
        let why = try cluster.group("prefill-1", by: 0).why
        #expect(why.contains("for prefill-0 to start first"), "\(why)")
        #expect(why.contains("stopped by the operator"), "\(why)")

        #expect(try cluster.ask(2, .propose(.start(GroupName("prefill-0")))).isAccepted)
        cluster.wait(.seconds(60)) { (try? $0.group("decode-0", by: 0).generation) == 2 }
        cluster.settle()
    }

    /// The pause keeps the owner from ending, as a long patience does.
    @Test(arguments: [true, false])
    func `a launch waits for a node of the store's owner only while its host is silent`(isHostSilent: Bool) throws {
        var cluster = try Cluster(.twoPrefills, nodes: 7) { $0.sharesStore() }
        cluster.settleAndRest()
        let node = try cluster.nodes(of: "prefill-0")[0]
        let asked = try cluster.nodes(of: "decode-0")[0]
        #expect(try cluster.ask(asked, .propose(.pause(for: nil))).isAccepted)
        #expect(try cluster.ask(asked, .propose(.stop(GroupName("decode-0")))).isAccepted)
        if isHostSilent { cluster.simulation.crashHost(node) } else { cluster.simulation.crashAgent(node) }
        cluster.pass(.seconds(20))

        let order = Order.start(GroupName("decode-0"))
        let preview = try cluster.preview([order], at: asked)
        #expect(preview.loads == 1, "\(preview)")
        #expect(try cluster.ask(asked, .propose(order)).isAccepted)
        cluster.pass(.seconds(40))
        let decode = try cluster.group("decode-0", by: asked)
        #expect(decode.generation == (isHostSilent ? 1 : 2), "\(cluster.story)")
        #expect(decode.why.contains("\(cluster.name(node)) does not answer") == isHostSilent, "\(decode.why)")

        #expect(try cluster.ask(asked, .propose(.resume)).isAccepted)
        cluster.wait(.seconds(90)) { (try? $0.group("decode-0", by: asked).generation) == 2 }
    }

    @Test func `a prefill group restarts only after decode has noticed its failure`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        try cluster.killShard("prefill-1", rank: 0)
        cluster.wait { cluster in
            let why = (try? cluster.group("prefill-1", by: 0).why) ?? ""
            return why.hasPrefix("until decode has noticed")
        }
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-1", by: 0).generation) == 2 }
        // Two heartbeats of five seconds, and half of another one.
        #expect(try gap(cluster, "prefill-1") >= .milliseconds(12_500))
        cluster.settle()
    }

    @Test func `a prefill group does not wait for a decode group that restarts too`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.hangChance = 0
            $0.sharesStore()
        }
        cluster.settle()
        try cluster.killShard("prefill-0", rank: 0)
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-0", by: 0).generation) == 2 }
        cluster.settle()
        #expect(try gap(cluster, "prefill-0") < .milliseconds(12_500))
    }

    @Test func `groups are launched after their separate transfer store serves`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.givesStoreAProcess()
            $0.sharesStore()
        }
        cluster.settle()
        let serves = try #require(events(cluster, of: "store").first { $0.kind == .ready }, "the store serves")
        for name in ["prefill-0", "decode-0"] {
            let launched = try #require(events(cluster, of: name).first { $0.kind == .launched })
            #expect(launched.sequence > serves.sequence, "\(name)")
        }
    }

    @Test func `a separate store survives its users, but they restart with it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.givesStoreAProcess()
            $0.sharesStore()
        }
        cluster.settle()
        let store = cluster.processes(of: "store")
        #expect(store.map(\.node) == [cluster.name(try cluster.nodes(of: "prefill-0")[0])])
        let decode = cluster.processes(of: "decode-0")
        try cluster.killShard("prefill-0", rank: 0)
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-0", by: 0).generation) == 2 }
        cluster.settle()
        #expect(cluster.processes(of: "store") == store)
        #expect(cluster.processes(of: "decode-0") == decode)

        try cluster.killShard("store", rank: 0)
        for (name, generation) in [("store", 2), ("prefill-0", 3), ("decode-0", 2)] {
            cluster.wait(.seconds(60)) {
                (try? $0.group(name, by: 0).generation) == UInt64(generation)
            }
        }
        cluster.settle()
        let why = try events(cluster, of: "decode-0").first { $0.kind == .ended }?.text ?? ""
        #expect(why.hasPrefix("shares the transfer store, whose generation 1"), "\(why)")
    }
}
