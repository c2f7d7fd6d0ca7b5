// Tests what the cluster says about its service, through faults and orders.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct ServiceTests {
    private func settled(_ shape: Shape, nodes: Int) throws -> Cluster {
        var cluster = try Cluster(shape, nodes: nodes)
        cluster.settle()
        cluster.pass(.seconds(3))
        return cluster
    }

    @Test func `a lost decode node is one outage, also if the leader changes meanwhile`() throws {
        var cluster = try settled(.onePrefill, nodes: 5)
        let lost = try #require(cluster.nodes(of: "decode-0").first { $0 != cluster.leader })
        let before = cluster.serviceEvents.count
        let lostAt = cluster.simulation.wall(of: try #require(cluster.leader))
        // If the other rank ended at once, the outage would begin as a failure.
        cluster.simulation.configuration.hangChance = 1
        cluster.simulation.crashHost(lost)
        cluster.wait { $0.serviceEvents.count > before }
        let leader = try #require(cluster.leader)
        let service = try cluster.status(leader).service
        #expect(service.level == .notServing && service.cause == .nodeLost)
        #expect(service.summary.hasPrefix("no decode group answers for "), "\(service.summary)")
        #expect(try #require(service.since) - lostAt < .seconds(5))
        cluster.simulation.crashAgent(leader)
        cluster.pass(.seconds(3))
        cluster.simulation.startAgent(leader)
        cluster.wait(.seconds(120)) { $0.serviceEvents.count > before + 1 }
        cluster.pass(.seconds(30))
        #expect(cluster.serviceEvents.dropFirst(before) == [.notServing, .serving])
        let history = try cluster.status(leader).service.history
        #expect(history.contains(" s by a lost node in 30 days"), "\(history)")
    }

    @Test(arguments: [-8, 8])
    func `an outage after a step of the clocks has its cause and its duration`(hours: Int) throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        // After an order, an outage without a failure would count as planned.
        var new = try #require(try cluster.machine(0).state.deployment)
        new.profile = new.profile.scaled(to: [.router: 2])
        #expect(try cluster.ask(0, .propose(.apply(new))).isAccepted)
        cluster.pass(.seconds(30))
        for index in 0..<4 { cluster.simulation.hosts[index].clockOffset = .seconds(hours * 3600) }
        cluster.pass(.seconds(30))
        let before = cluster.serviceEvents.count
        let failedAt = cluster.simulation.wall(of: 0)
        try cluster.killShard("decode-0", rank: 1)
        cluster.wait { $0.serviceEvents.count > before + 1 }
        let lasted = cluster.simulation.wall(of: 0) - failedAt
        cluster.pass(.seconds(1))
        let booked = try cluster.machine(0).state.service.downtime(by: .failure, at: cluster.simulation.wall(of: 0))
        #expect((lasted - .seconds(1)...lasted + .seconds(1)).contains(booked), "\(booked) of \(lasted)")
    }

    @Test func `an ordered outage is no longer planned when the load loses a node`() throws {
        var cluster = try settled(.onePrefill, nodes: 5)
        let leader = try #require(cluster.leader)
        let lost = try #require(cluster.nodes(of: "decode-0").first { $0 != leader })
        cluster.simulation.configuration.hangChance = 1
        #expect(try cluster.ask(leader, .propose(.restart(GroupName("decode-0"), .atOnce))).isAccepted)
        cluster.wait { (try? $0.group("decode-0", by: leader).generation) == 2 }
        cluster.simulation.crashHost(lost)
        cluster.wait { (try? $0.status(leader).service.cause) == .nodeLost }
        #expect(try cluster.machine(leader).state.current(of: GroupName("decode-0"))?.generation.value == 2)
    }

    @Test func `the restart of a failed group does not make its outage planned`() throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        cluster.simulation.configuration.loads = .seconds(10)...Duration.seconds(11)
        try cluster.killShard("decode-0", rank: 1)
        cluster.wait { (try? $0.machine(0).state.service.isUnplannedOutage) == true }
        cluster.wait { (try? $0.group("decode-0", by: 0).generation) == 2 }
        #expect(try cluster.ask(0, .propose(.restart(GroupName("decode-0"), .atOnce))).isAccepted)
        cluster.pass(.seconds(3))
        #expect(try cluster.machine(0).state.restartHistory.last(of: GroupName("decode-0"))?.isOrdered == true)
        #expect(try cluster.status(0).service.cause == .failure, "\(cluster.story)")
    }

    @Test func `the load of an ordered restart outlasts a cut below a quarter of a load`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5) { $0.deployment.policy.timing.loadStall = .seconds(600) }
        cluster.settleAndRest()
        let leader = try #require(cluster.leader)
        cluster.simulation.configuration.loads = .seconds(120)...(.seconds(120))
        // The first restart gives the measured load.
        for seconds in [140, 10] {
            #expect(try cluster.ask(leader, .propose(.restart(GroupName("decode-0"), .atOnce))).isAccepted)
            cluster.pass(.seconds(seconds))
        }
        cluster.simulation.isolate(try #require(cluster.nodes(of: "decode-0").first { $0 != leader }))
        cluster.pass(.seconds(25))
        cluster.simulation.repair { $0.network.heal() }
        cluster.pass(.seconds(20))
        #expect(try cluster.group("decode-0", by: leader).generation == 3)
        #expect(try cluster.status(leader).service.cause == .change)
    }

    @Test func `the load of a new group stays planned after a short cut`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 6) {
            $0.deployment.policy.timing.unresponsiveAfter = .seconds(60)
            $0.deployment.policy.timing.loadStall = .seconds(120)
        }
        cluster.settleAndRest()
        let leader = try #require(cluster.leader)
        cluster.simulation.configuration.loads = .seconds(60)...(.seconds(60))
        var new = try #require(try cluster.machine(leader).state.deployment)
        new.profile = new.profile.scaled(to: [.prefill: 2])
        #expect(try cluster.ask(leader, .propose(.apply(new))).isAccepted)
        cluster.pass(.seconds(5))
        cluster.simulation.isolate(try #require(cluster.nodes(of: "prefill-1").first { $0 != leader }))
        cluster.pass(.seconds(15))
        cluster.simulation.repair { $0.network.heal() }
        cluster.pass(.seconds(20))
        #expect(try cluster.group("prefill-1", by: leader).generation == 1)
        #expect(try cluster.status(leader).service.cause == .change)
    }

    @Test func `a lost prefill node reduces the service until it returns`() throws {
        var cluster = try settled(.fourPrefills, nodes: 6)
        let lost = try cluster.nodes(of: "prefill-2")[0]
        let before = cluster.serviceEvents.count
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(40))
        let service = try cluster.status(cluster.follower).service
        #expect(service.level == .reduced && service.cause == .nodeLost)
        #expect(service.summary.hasPrefix("3 of 4 prefill groups"), "\(service.summary)")
        #expect(service.waitsFor == .nodes && service.expectedAt == nil)
        cluster.simulation.repair { $0.boot(lost) }
        cluster.settle(within: .seconds(200))
        cluster.pass(.seconds(3))
        #expect(cluster.serviceEvents.dropFirst(before) == [.reduced, .restored])
    }

    @Test func `the service is expected one last load after the launch`() throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        let (leader, decode) = (try #require(cluster.leader), GroupName("decode-0"))
        let load = try #require(cluster.machine(leader).state.record(of: decode).lastLoad)
        try cluster.killShard("decode-0", rank: 1)
        cluster.wait { (try? $0.group("decode-0", by: leader).generation) == 2 }
        let launch = try #require(cluster.machine(leader).state.current(of: decode)?.launchedAt)
        let service = try cluster.status(leader).service
        #expect(service.cause == .failure && service.expectedAt == launch + load)
    }

    @Test(arguments: [0, 30])
    func `a power cut is counted from its begin`(lastBootSeconds: Int) throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        for index in cluster.indices { cluster.simulation.crashHost(index) }
        cluster.pass(.seconds(300))
        for index in 0..<3 { cluster.simulation.boot(index) }
        cluster.pass(.seconds(lastBootSeconds))
        cluster.simulation.boot(3)
        cluster.settle(within: .seconds(200))
        cluster.pass(.seconds(3))
        let counted = try cluster.status(0).service.downtimeSeconds.elements
        let seconds = counted.filter { $0.name != "firstStart" }.map(\.value).reduce(0, +)
        #expect((300...420).contains(seconds), "\(counted)")
    }

    @Test(
        arguments: [(nil, false, .operator), (600, false, .decision), (600, true, .operator)]
            as [(Int?, Bool, ServiceStatus.Wait)])
    func `a pause with an end needs no operator, but a stopped group does`(
        seconds: Int?, stopsPrefill: Bool, wait: ServiceStatus.Wait
    ) throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        #expect(try cluster.ask(0, .propose(.pause(for: seconds.map { .seconds($0) }))).isAccepted)
        try cluster.killShard("decode-0", rank: 1)
        if stopsPrefill { #expect(try cluster.ask(0, .propose(.stop(GroupName("prefill-0")))).isAccepted) }
        cluster.pass(.seconds(30))
        let status = try cluster.status(0)
        #expect(status.service.waitsFor == wait)
        #expect(status.briefing?.lines.joined().contains("only after you act") == (wait == .operator))
    }

    @Test func `the return from a fallback waits for no operator in a pause with an end`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { $0.hasFallback = true }
        cluster.settleAndRest()
        cluster.simulation.crashHost(3)
        cluster.wait(.seconds(120)) { (try? $0.status(0).service.cause) == .fallback }
        #expect(try cluster.ask(0, .propose(.pause(for: .seconds(600)))).isAccepted)
        cluster.simulation.boot(3)
        cluster.pass(.seconds(30))
        let status = try cluster.status(0)
        #expect(status.service.waitsFor == .decision)
        #expect(status.briefing?.lines.joined().contains("glm-agent resume") == true, "\(status.briefing?.lines ?? [])")
    }

    @Test func `the first start and a stop are planned`() throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        #expect(cluster.serviceEvents == [.serving])
        #expect(try cluster.ask(0, .propose(.stop(nil))).isAccepted)
        cluster.pass(.seconds(30))
        #expect(try cluster.status(0).service.waitsFor == .operator)
        #expect(try cluster.ask(0, .propose(.start(nil))).isAccepted)
        cluster.settle()
        cluster.pass(.seconds(3))
        #expect(cluster.serviceEvents == [.serving, .notServing, .serving])
        let counted = try cluster.status(0).service.downtimeSeconds.elements.filter { $0.value > 0 }
        #expect(counted.map(\.name) == ["stopped", "firstStart"])
    }

    @Test func `agents that restart one by one change nothing`() throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        for index in cluster.indices {
            cluster.simulation.crashAgent(index)
            cluster.pass(.seconds(8))
            cluster.simulation.startAgent(index)
            cluster.pass(.seconds(8))
        }
        #expect(cluster.serviceEvents == [.serving])
    }

    @Test func `every outage of a service that flaps is counted with its own length`() throws {
        var cluster = try settled(.onePrefill, nodes: 4)
        for _ in 0..<8 {
            #expect(try cluster.ask(0, .propose(.stop(GroupName("router")))).isAccepted)
            cluster.pass(.seconds(5))
            #expect(try cluster.ask(0, .propose(.start(GroupName("router")))).isAccepted)
            cluster.settle()
            cluster.pass(.seconds(3))
        }
        #expect(cluster.serviceEvents.count { $0 == .notServing } == 8)
        #expect(cluster.serviceEvents.last == .serving)
    }
}

extension Cluster {
    /// The events about the service in the event list of the leader.
    fileprivate var serviceEvents: [ClusterEvent.Kind] {
        let events = leader.flatMap { simulation.machines[$0]?.state.events } ?? []
        let kinds: [ClusterEvent.Kind] = [.notServing, .serving, .reduced, .restored]
        return events.map(\.kind).filter { kinds.contains($0) }
    }
}
