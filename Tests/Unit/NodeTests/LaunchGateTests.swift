// Tests the launch gate. A group with dies starts only if none of its nodes has a launch obstacle.

import Ascend
import Base
import ClusterState
import Doctor
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct LaunchGateTests {
    private static let held = "die 5 held by process 4711 (python3)"
    static let holdsDie: @Sendable (inout NodeInventory) -> Void = {
        $0.addProcess(4711, named: "python3", onDie: 5)
    }
    private static let hasOtherCANN: @Sendable (inout NodeInventory) -> Void = {
        $0.software.cann = [
            CANNInstallation(version: .known("9.0.0"), innerVersion: nil, home: "", environmentScript: nil)
        ]
    }

    /// A cluster whose engine uses dies. One node has a launch obstacle from the beginning.
    private func cluster(
        _ shape: Shape = .onePrefill, obstructed: Int?, nodes: Int = 4,
        engine: EngineKind = .sglang, gatesCommands: Bool = false
    ) throws -> Cluster {
        var cluster = try Cluster(shape, nodes: nodes, starts: false) {
            $0.deployment.policy.launchGate = .check(accepting: [], always: gatesCommands)
            let old = $0.deployment
            $0.deployment = Deployment(
                profile: old.profile, modelPath: old.modelPath, engine: engine, policy: old.policy)
        }
        if let obstructed { cluster.simulation.hosts[obstructed].defect = Self.holdsDie }
        cluster.simulation.start()
        return cluster
    }

    @Test func `an examination ends although a connection breaks again and again`() throws {
        var cluster = try cluster(obstructed: nil)
        cluster.simulation.configuration.slowExaminationChance = 1
        cluster.wait { $0.leader != nil }
        let (leader, follower) = (try #require(cluster.leader), cluster.follower)
        for _ in 1...600 {
            cluster.simulation.give(.streamOpened(cluster.simulation.nodes[follower].node), to: leader)
            cluster.pass(.milliseconds(100))
        }
        #expect(["prefill-0", "decode-0"].allSatisfy { !cluster.processes(of: $0).isEmpty }, "\(cluster.story)")
    }

    @Test func `groups start on nodes without launch obstacles`() throws {
        var cluster = try cluster(obstructed: nil)
        cluster.settle()
    }

    @Test func `one node with a launch obstacle delays its whole group, and the status says why`() throws {
        var cluster = try cluster(obstructed: 3)
        // prefill-0 uses the first two nodes, and decode-0 uses the others.
        cluster.wait { (try? $0.group("prefill-0", by: 0).state) == .ready }
        cluster.pass(.seconds(20))
        #expect(cluster.processes(of: "decode-0").isEmpty, "none starts, the clean one neither")
        for index in cluster.indices {
            let group = try cluster.group("decode-0", by: index)
            #expect(group.state == .waiting && group.generation == 0)
            #expect(group.why.hasPrefix("for node-4: \(Self.held)"), "\(group.why)")
            #expect(try !cluster.status(index).ready)
            let blocking = group.gate.filter { $0.effect == .blocks }
            #expect(blocking.map(\.node?.name) == ["node-4"])
            #expect(blocking.map(\.text) == [Self.held])
        }

        cluster.simulation.hosts[3].defect = nil
        cluster.settle()
        #expect(try cluster.group("decode-0", by: 0).generation == 1)
    }

    @Test func `an examination also checks the connections to services that already run`() throws {
        var cluster = try cluster(obstructed: 3)
        cluster.wait { (try? $0.group("prefill-0", by: 0).state) == .ready }
        let before = cluster.simulation.transcript.count
        cluster.pass(.seconds(10))
        let prefill = try #require(try cluster.machine(0).state.plan?.group(GroupName("prefill-0")))
        let served = try [#require(prefill.store), #require(prefill.bootstrap)].map {
            "node-3 dials \($0) of node-1"
        }
        let later = cluster.simulation.transcript[before...]
        for text in served { #expect(later.contains { $0.hasSuffix(text) }, "\(text)") }
        // No service ran during the first examination.
        let first = cluster.simulation.transcript.prefix { !$0.contains(" launches ") }
        #expect(first.contains { $0.contains("node-3 dials ") })
        #expect(!first.contains { $0.contains("node-3 dials ") && $0.hasSuffix("of node-1") })
    }

    @Test func `the doctor gets the names of failed groups`() throws {
        var cluster = try cluster(obstructed: nil)
        cluster.settle()
        #expect(try cluster.machine(1).failedGroups.isEmpty)
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.machine(1).failedGroups) == [GroupName("decode-0")] }
        cluster.settle()
        #expect(try cluster.machine(1).failedGroups.isEmpty)
    }

    @Test func `a lasting obstacle needs an operator, but the group continues to wait`() throws {
        var cluster = try cluster(obstructed: 3)
        cluster.pass(.seconds(280))
        #expect(try !cluster.group("decode-0", by: 0).why.contains("operator"))
        cluster.pass(.seconds(60))
        let why = try cluster.group("decode-0", by: 0).why
        #expect(why.contains(Self.held) && why.contains("an operator must act"), "\(why)")
        for node in 0..<2 {
            #expect(try cluster.group("decode-0", by: node).availability.needsOperator)
        }
        let calls = cluster.simulation.transcript.filter { $0.contains("cannot be launched") }
        #expect(calls.count == 1, "\(calls)")

        cluster.simulation.hosts[3].defect = nil
        cluster.settle()
    }

    @Test(arguments: [0, 1])
    func `a serving rank does not move to a node that cannot run it`(rank: Int) throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let running = cluster.processes
        let spare = cluster.spare
        let drained = NodeID(cluster.name(try cluster.nodes(of: "decode-0")[rank]))
        cluster.simulation.hosts[spare].defect = Self.holdsDie
        cluster.simulation.invariants.drains(drained)
        #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(3))
        #expect(cluster.processes == running)
        let told = try cluster.group("decode-0", by: 0)
        #expect(told.state == .ready && told.why.contains(Self.held), "\(told.why)")
        cluster.pass(.seconds(20))
        #expect(cluster.processes == running)

        cluster.simulation.hosts[spare].defect = nil
        cluster.pass(.seconds(600))
        let name = cluster.name(spare)
        cluster.wait { $0.processes(of: "decode-0").contains { $0.node == name } }
        cluster.settle()
        #expect(try cluster.group("decode-0", by: 0).generation == 2)
    }

    @Test(arguments: [("prefill-0", 0), ("decode-0", 1)])
    func `a drain that is cancelled before its group has moved moves no rank`(group: String, rank: Int) throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let (running, spare, holders) = try (cluster.processes, cluster.spare, cluster.nodes(of: group))
        let drained = NodeID(cluster.name(holders[rank]))
        cluster.simulation.hosts[spare].defect = Self.holdsDie
        cluster.simulation.invariants.drains(drained)
        #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(3))
        #expect(try cluster.nodes(of: group)[rank] == spare)

        #expect(try cluster.ask(0, .propose(.uncordon(drained))).isAccepted)
        cluster.simulation.hosts[spare].defect = nil
        cluster.pass(.seconds(600))
        #expect(cluster.processes == running)
        #expect(try cluster.nodes(of: group) == holders)
    }

    @Test func `while one group waits to move, the router uses the current group addresses`() throws {
        var cluster = try cluster(.twoPrefills, obstructed: nil, nodes: 8)
        cluster.settle()
        let router = cluster.processes(of: "router")
        cluster.simulation.hosts[cluster.spare].defect = Self.hasOtherCANN
        for group in ["decode-0", "prefill-1"] {
            let drained = NodeID(cluster.name(try cluster.nodes(of: group)[0]))
            cluster.simulation.invariants.drains(drained)
            #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
            cluster.pass(.seconds(3))
        }
        cluster.wait(.seconds(60)) {
            (try? $0.group("prefill-1", by: 0)).map { $0.generation == 2 && $0.state == .ready } ?? false
        }
        cluster.pass(.seconds(15))
        #expect(try cluster.group("decode-0", by: 0).generation == 1)
        #expect(cluster.processes(of: "router") == router)
        let state = try cluster.machine(0).state
        let serving = ["prefill-0", "prefill-1", "decode-0"].compactMap {
            state.current(of: GroupName($0)).map { "http://\($0.assignment.http)" }
        }
        #expect(Set(cluster.engine("router", rank: 0)?.workers ?? []) == Set(serving))
    }

    @Test func `a serving rank does not move to a spare whose software differs`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let running = cluster.processes
        let spare = cluster.spare
        let drained = NodeID(cluster.name(try cluster.nodes(of: "decode-0")[1]))
        cluster.simulation.hosts[spare].defect = Self.hasOtherCANN
        cluster.simulation.invariants.drains(drained)
        #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(20))
        #expect(cluster.processes == running)
        #expect(try cluster.group("decode-0", by: 0).why.contains("CANN"))
    }

    @Test func `after an immediate rollout, a drain still waits for a spare without obstacles`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let old = try cluster.machine(0).configuration.deployment
        let new = Deployment(profile: old.profile, modelPath: "/models/new", engine: old.engine, policy: old.policy)
        #expect(try cluster.ask(0, .propose(.apply(new, .atOnce))).isAccepted)
        cluster.wait(.seconds(60)) { cluster in
            cluster.processes(outside: "router").allSatisfy {
                $0.shard.generation == Generation(2)
            } && (try? cluster.status(0).ready) == true
        }
        let running = cluster.processes
        let drained = NodeID(cluster.name(try cluster.nodes(of: "decode-0")[1]))
        cluster.simulation.hosts[cluster.spare].defect = Self.holdsDie
        cluster.simulation.invariants.drains(drained)
        #expect(try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(20))
        #expect(cluster.processes == running)
    }

    @Test func `a difference between the nodes of a group moves no rank`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let before = try cluster.nodes(of: "decode-0")
        cluster.simulation.hosts[before[1]].defect = Self.hasOtherCANN
        try cluster.killShard("decode-0", rank: 0)
        cluster.pass(.seconds(120))
        #expect(try cluster.nodes(of: "decode-0") == before)
        #expect(cluster.processes(of: "decode-0").isEmpty)
    }

    @Test func `the rank of an unfit node moves even if the router runs on that node`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let ill = try cluster.nodes(of: "router")[0]
        try #require(cluster.nodes(of: "prefill-0").contains(ill))
        let rank = try #require(try cluster.nodes(of: "prefill-0").firstIndex(of: ill))
        cluster.simulation.hosts[ill].defect = Self.holdsDie
        try cluster.killShard("prefill-0", rank: rank)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "prefill-0").contains(ill)) == false }
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-0", by: 0).state) == .ready }
    }

    @Test func `a node that was unfit for one group is fit again when it passes for another`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 5)
        cluster.settle()
        let (repaired, lost) = (try cluster.nodes(of: "decode-0")[1], try cluster.nodes(of: "prefill-0")[1])
        cluster.simulation.hosts[repaired].defect = Self.holdsDie
        try cluster.killShard("decode-0", rank: 1)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0")[1]) != repaired }
        cluster.simulation.hosts[repaired].defect = nil
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "prefill-0")[1]) == repaired }
        cluster.simulation.boot(lost)
        cluster.settle()
        #expect(try cluster.ask(0, .propose(.uncordon(NodeID(cluster.name(lost))))).isAccepted)
        try cluster.killShard("prefill-0", rank: 0)
        cluster.pass(.seconds(30))
        #expect(try cluster.nodes(of: "prefill-0")[1] == repaired)
    }

    @Test func `a sole group does not wait on an unfit spare for the hold of a returned node`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5) {
            $0.deployment.engine = .sglang
            $0.deployment.policy.timing.returnHold = .seconds(600)
        }
        cluster.settle()
        let (lost, spare) = (try cluster.nodes(of: "decode-0")[1], cluster.spare)
        cluster.simulation.hosts[spare].defect = Self.holdsDie
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0")[1]) == spare }
        cluster.simulation.boot(lost)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0")[1]) == lost }
        cluster.wait { (try? $0.group("decode-0", by: spare).state) == .ready }
    }

    @Test func `a rank moves from the only node that lacks the weights to a spare`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5) { $0.deployment.engine = .sglang }
        cluster.settle()
        let (lacking, spare) = (try cluster.nodes(of: "decode-0")[1], cluster.spare)
        let path = try #require(try cluster.machine(0).state.deployment?.modelPath)
        #expect(try cluster.machine(spare).hostPlan().engines.map(\.role) == [.prefill, .decode])
        cluster.simulation.hosts[lacking].missingWeights = [path]
        #expect(try cluster.ask(0, .propose(.restart(GroupName("decode-0")))).isAccepted)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0")[1]) == spare }
        cluster.wait { (try? $0.group("decode-0", by: spare).state) == .ready }
    }

    @Test func `a spare with a launch obstacle is replaced by another spare`() throws {
        var cluster = try cluster(obstructed: nil, nodes: 6)
        cluster.settle()
        let spares = cluster.indices.filter { index in
            !cluster.processes.contains { $0.node == cluster.name(index) }
        }
        try #require(spares.count == 2)
        cluster.simulation.hosts[spares[0]].defect = Self.holdsDie
        let lost = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(60)) { (try? $0.nodes(of: "decode-0").contains(spares[0])) == true }
        cluster.wait(.seconds(60)) { (try? $0.nodes(of: "decode-0").contains(spares[1])) == true }
        cluster.wait { (try? $0.group("decode-0", by: spares[1]).state) == .ready }
        cluster.pass(.seconds(60))
        #expect(try cluster.nodes(of: "decode-0").contains(spares[1]), "and it stays there")
        let told = cluster.simulation.transcript.filter { $0.contains("is passed over") }
        #expect(told.count == 1 && told[0].contains(Self.held), "\(told)")
    }

    @Test func `after the end of a generation every node of the group is examined again`() throws {
        var cluster = try cluster(obstructed: nil)
        cluster.settle()
        let last = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.hosts[last].defect = Self.holdsDie
        try cluster.killShard("decode-0", rank: 0)
        cluster.pass(.seconds(20))
        #expect(cluster.processes(of: "decode-0").isEmpty)
        #expect(try cluster.group("decode-0", by: 0).why.contains(Self.held))
        cluster.simulation.hosts[last].defect = nil
        cluster.settle()
        #expect(try cluster.group("decode-0", by: 0).generation == 2)
    }

    @Test(arguments: [EngineKind.rehearsal, .command(["/usr/local/bin/engine"])])
    func `an engine without dies is launched without an examination`(engine: EngineKind) throws {
        var cluster = try cluster(obstructed: 0, engine: engine)
        cluster.settle()
    }

    @Test func `an operator's own command waits for its nodes if the file requires it`() throws {
        let command = EngineKind.command(["/usr/local/bin/in-container"])
        var cluster = try cluster(obstructed: 3, engine: command, gatesCommands: true)
        cluster.wait { (try? $0.group("prefill-0", by: 0).state) == .ready }
        cluster.pass(.seconds(20))
        #expect(cluster.processes(of: "decode-0").isEmpty)
        let why = try cluster.group("decode-0", by: 0).why
        #expect(why.hasPrefix("for node-4: \(Self.held)"), "\(why)")
        cluster.simulation.hosts[3].defect = nil
        cluster.settle()
    }

    @Test func `accepted and unknown findings do not delay the launch and are reported`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4, starts: false) {
            $0.deployment.engine = .sglang
            $0.deployment.policy.launchGate = .check(accepting: [
                GateException(check: .holders, node: NodeID("node-4"), die: DieID(5))
            ])
        }
        cluster.simulation.hosts[3].defect = Self.holdsDie
        cluster.simulation.hosts[2].defect = {
            $0.sharedMemoryBytes = .unknown(Gap(.refused, "/dev/shm", "no answer"))
        }
        cluster.simulation.start()
        cluster.settle()
        let notes = try cluster.status(0).noteTexts
        #expect(notes.contains("accepted by launch_gate: \(Self.held) (node-4)"), "\(notes)")
        #expect(notes.contains("the launch gate could not find out: /dev/shm: no answer (node-3)"))
    }

    @Test func `an answer to no question of the gate launches nothing`() throws {
        var cluster = try cluster(obstructed: 3)
        cluster.wait { (try? $0.group("decode-0", by: 0).gate.isEmpty) == false }
        let leader = try #require(cluster.leader)
        let clean = NodeExamination(inventory: NodeInventory(), environment: [])
        let frame = WireMessage.answer(RequestID(4711), .document(of: clean)).frame
        for _ in 0..<200 {
            cluster.simulation.give(.frame(frame, from: NodeID("node-4")), to: leader)
            cluster.pass(.milliseconds(50))
        }
        #expect(cluster.processes(of: "decode-0").isEmpty)
        #expect(try cluster.group("decode-0", by: 0).why.contains(Self.held))
    }

    @Test func `nodes are examined during the backoff, so the examination delays no launch`() throws {
        var cluster = try cluster(obstructed: nil)
        cluster.settle()
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.group("decode-0", by: 0).state) == .backoff }
        let began = cluster.simulation.now
        cluster.wait { (try? $0.group("decode-0", by: 0).generation) == 2 }
        // In the simulation, the backoff is at most 500 ms, and an examination takes 400 ms.
        #expect(cluster.simulation.now - began < .seconds(1))
        cluster.settle()
    }
}
