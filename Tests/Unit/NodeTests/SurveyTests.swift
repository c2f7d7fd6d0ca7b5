// Tests what the leader makes of the inventories that nodes send by themselves, and of risks at the launch gate.

import Base
import ClusterState
import Doctor
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Ascend
@testable import Node
@testable import Simulation

private typealias Defect = @Sendable (inout NodeInventory) -> Void

private let otherDriver: Defect = { $0.software.driver = .known("2") }
private let otherHCCL: Defect = { $0.software.hccl = .known("2") }

private func chipFault(_ code: String) -> Defect {
    {
        var die = Die(
            id: DieID(5), address: ChipAddress(card: 2, chip: 1), name: "", busID: "",
            health: .alarm,
            temperatureCelsius: nil, coreUsePercent: nil, memory: nil)
        die.errorCodes = .known([code])
        $0.dies = .known([die])
    }
}

extension Cluster {
    /// Gives a node a defect, or none, and lets every node send its inventory.
    fileprivate mutating func survey(_ index: Int = 0, _ defect: Defect? = nil) throws {
        simulation.hosts[index].defect = defect
        for index in indices where simulation.hosts[index].isAgentUp {
            let found = simulation.facts(for: try machine(index).hostPlan(), launchOf: nil, on: index)
            simulation.give(.inventoried(found.inventory.digest, document: Document(found)), to: index)
        }
        pass(ReportSender.inventoryInterval + .seconds(2))
    }

    fileprivate func taints(of index: Int) throws -> [ClusterStatus.Taint.Cause] {
        try status(0).members[index].taints.map(\.cause)
    }

    /// The outcome and the loads without an answer.
    fileprivate func cost(_ role: Role) throws -> String? {
        try status(0).lossCosts.first { $0.role == role }.map {
            "\($0.outcome) \($0.loadsWithoutAnswer)"
        }
    }
}

@Suite struct SurveyTests {
    private func serving(_ shape: Shape = .onePrefill, nodes: Int, hasFallback: Bool = false) throws -> Cluster {
        var cluster = try Cluster(shape, nodes: nodes) {
            $0.hasFallback = hasFallback
            $0.deployment.engine = .sglang
            $0.memfabric = "1.3.0"
        }
        cluster.settle()
        try cluster.survey()
        return cluster
    }

    @Test(arguments: [(Gap.Kind.timedOut, false), (.notInstalled, true)])
    func `an engine that serves does not show that a hung mount is harmless`(kind: Gap.Kind, isHarmless: Bool) throws {
        var cluster = try serving(.mixed, nodes: 2)
        let path = try #require(try cluster.status(0).modelPath)
        try cluster.survey(0) { $0.weights = .unknown(Gap(kind, path, "")) }
        #expect(try cluster.machine(0).state.groups.contains { !$0.harmlessErrors.isEmpty } == isHarmless)
    }

    @Test(arguments: [
        (Shape.onePrefill, 4, false, "outage 0", "outage 0"),
        (.onePrefill, 4, true, "fallback 1", "fallback 1"),
        (.onePrefill, 5, false, "full 1", "full 1"),
        (.fourPrefills, 6, false, "reduced 0", "reduced 1"),
        (.fourPrefills, 7, false, "full 0", "full 1"),
    ])
    func `the status tells what the loss of one node would cost`(
        shape: Shape, nodes: Int, hasFallback: Bool, prefill: String, decode: String
    ) throws {
        let cluster = try serving(shape, nodes: nodes, hasFallback: hasFallback)
        let costs = try [cluster.cost(.prefill), cluster.cost(.decode)]
        #expect(costs == [prefill, decode])
        #expect(try cluster.indices.allSatisfy { try cluster.taints(of: $0).isEmpty })
    }

    @Test func `the cost of a loss is not computed while a group waits for its replacement`() throws {
        var cluster = try serving(nodes: 4)
        // Without a spare, this order waits.
        #expect(try cluster.ask(0, .propose(.restart(GroupName("decode-0"), Strategy(mayInterrupt: false)))).isAccepted)
        cluster.pass(.seconds(2))
        #expect(try cluster.group("decode-0", by: 0).generation == 1)
        #expect(try cluster.cost(.decode) == nil)
    }

    @Test(arguments: 0..<4)
    func `the cost of a loss falls when a spare has replaced a lost voter`(lost: Int) throws {
        var cluster = try serving(.mixed, nodes: 4)
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(120))
        #expect(try cluster.status((lost + 1) % 4).lossCosts.map(\.outcome) == [.full])
    }

    @Test func `the cost of a loss is not known while a group gives no answers`() throws {
        let cluster = try serving(nodes: 5)
        let leader = try #require(try cluster.machine(cluster.leader ?? 0).leadership.controller?.cluster)
        var (publisher, steps) = (ViewPublisher(at: leader.now), StepQueue())
        func outcomes(_ seen: Observations) -> [LossCost.Outcome]? {
            publisher.forecast(leader, seen)
            publisher.step(leader, conditions: Conditions(), withheld: [], address: nil, steps: &steps)
            return publisher.shownView?.lossCosts.map(\.outcome)
        }
        let healthy = ReportReading(cluster: leader).nodes
        var prefillIsDown = healthy
        prefillIsDown.instances[leader.state.record(of: GroupName("prefill-0")).id] = InstanceFacts()
        #expect(outcomes(prefillIsDown) == [])
        #expect(outcomes(healthy) == [.full, .full])
    }

    @Test func `a loss that takes the majority of the voters is not repaired`() throws {
        let cluster = try serving(nodes: 5)
        let machine = try cluster.machine(0)
        let nodes = SchedulerInput(machine.state, Observations(members: []), at: Stamp(machine.wall))
        #expect(LossCost.all(in: nodes) { _ in false }.map(\.outcome) == [.outage, .outage])
    }

    @Test func `a useless spare is known while it is idle, until it is mended`() throws {
        var cluster = try serving(nodes: 5)
        try cluster.survey(4, otherHCCL)
        let spare = try cluster.status(0).members[4]
        #expect(
            !spare.isSpare
                && spare.taints.map(\.why) == [
                    "it is useless as a spare: HCCL: 2, while most have 1"
                ])
        #expect(try cluster.cost(.decode) == "outage 0")
        #expect(try cluster.machine(0).state.events.count { $0.kind == .impaired } == 1)
        try cluster.survey(4, nil)
        #expect(try cluster.taints(of: 4).isEmpty && cluster.cost(.decode) == "full 1")
    }

    @Test func `a spare without the weights is useless, unless the nodes that serve lack them too`() throws {
        var cluster = try serving(nodes: 5)
        let path = try #require(try cluster.machine(0).state.deployment?.modelPath)
        cluster.simulation.hosts[4].missingWeights = [path]
        try cluster.survey()
        #expect(try cluster.taints(of: 4) == [.unfit])
        for index in cluster.indices { cluster.simulation.hosts[index].missingWeights = [path] }
        try cluster.survey()
        #expect(try cluster.indices.allSatisfy { try cluster.taints(of: $0).isEmpty })
    }

    @Test(arguments: [false, true])
    func `a repair takes the better spare at once`(isUseless: Bool) throws {
        var cluster = try serving(nodes: 6)
        try cluster.survey(4, isUseless ? otherHCCL : otherDriver)
        #expect(try cluster.taints(of: 4) == [isUseless ? .unfit : .risk])
        cluster.simulation.crashHost(3)
        cluster.wait(.seconds(20)) { (try? $0.nodes(of: "decode-0").contains(3)) == false }
        #expect(try cluster.nodes(of: "decode-0") == [2, 5])
    }

    @Test(arguments: [(Shape.onePrefill, 5), (.fourPrefills, 7)])
    func `a spare with another driver is better than a fallback or a lent node`(shape: Shape, nodes: Int) throws {
        var cluster = try serving(shape, nodes: nodes, hasFallback: true)
        let (spare, others) = (nodes - 1, cluster.processes(outside: "decode-0"))
        try cluster.survey(spare, otherDriver)
        cluster.simulation.crashHost(spare - 1)
        cluster.wait(.seconds(40)) {
            (try? $0.group("decode-0", by: 0)).map { $0.generation == 2 && $0.state == .ready } ?? false
        }
        #expect(try cluster.nodes(of: "decode-0").contains(spare) && cluster.processes(outside: "decode-0") == others)
    }

    /// A cluster that serves. One of its two spares has just returned from a loss.
    private func withRecoveringSpare() throws -> (cluster: Cluster, recovering: Int, other: Int) {
        var cluster = try Cluster(.onePrefill, nodes: 6) {
            $0.hasFallback = true
            $0.deployment.engine = .sglang
            $0.deployment.policy.timing.returnHold = .seconds(1200)
        }
        cluster.settle()
        let lost = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0")[1]) != lost }
        cluster.simulation.boot(lost)
        cluster.settle()
        let busy = cluster.processes.map(\.node)
        return (cluster, lost, try #require(cluster.indices.first { $0 != lost && !busy.contains(cluster.name($0)) }))
    }

    private func drainDecodeNode(_ cluster: inout Cluster) throws -> Bool {
        let drained = NodeID(cluster.name(try cluster.nodes(of: "decode-0")[1]))
        cluster.simulation.invariants.drains(drained)
        return try cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted
    }

    @Test func `no fallback begins for an unfit spare while a returned node is free`() throws {
        var (cluster, recovering, unfit) = try withRecoveringSpare()
        try cluster.survey(unfit, otherHCCL)
        #expect(try cluster.taints(of: unfit) == [.unfit])
        let before = try cluster.machine(0).state.revision
        cluster.simulation.crashHost(try cluster.nodes(of: "decode-0")[1])
        cluster.wait(.seconds(120)) { (try? $0.nodes(of: "decode-0").last) == recovering }
        #expect(try cluster.machine(0).state.revision == before)
    }

    @Test func `a drain whose spare fails the gate does not end the sole group for a returned node`() throws {
        var (cluster, _, spare) = try withRecoveringSpare()
        cluster.simulation.hosts[spare].defect = LaunchGateTests.holdsDie
        let running = cluster.processes
        #expect(try drainDecodeNode(&cluster))
        cluster.pass(.seconds(60))
        #expect(cluster.processes == running)
    }

    @Test func `a drain is refused if the only spare is useless, also with consent to downtime`() throws {
        var cluster = try serving(nodes: 5)
        try cluster.survey(4, otherHCCL)
        let running = cluster.processes
        #expect(try !drainDecodeNode(&cluster))
        cluster.pass(.seconds(20))
        #expect(cluster.processes == running)
    }

    @Test(arguments: [4, 5])
    func `the owner of a shared store is not drained without a fit spare`(nodes: Int) throws {
        var cluster = try Cluster(.onePrefill, nodes: nodes) {
            $0.deployment.engine = .sglang
            $0.memfabric = "1.0.8"
        }
        cluster.settle()
        if nodes == 5 { try cluster.survey(4, otherHCCL) }
        #expect(try cluster.machine(0).state.sharesStore)
        let running = cluster.processes
        let drained = NodeID(cluster.name(try cluster.nodes(of: "prefill-0")[1]))
        cluster.simulation.invariants.drains(drained)
        #expect(try !cluster.ask(0, .propose(.cordon(drained, .drain))).isAccepted)
        cluster.pass(.seconds(20))
        #expect(cluster.processes == running)
    }

    @Test(arguments: ["1.0.8", "1.3.0"], [4, 5])
    func `a forced drain frees its node without a fit spare`(memfabric: String, nodes: Int) throws {
        var cluster = try Cluster(.onePrefill, nodes: nodes) {
            $0.deployment.engine = .sglang
            $0.memfabric = memfabric
        }
        cluster.settle()
        if nodes == 5 { try cluster.survey(4, otherHCCL) }
        let index = try cluster.nodes(of: "prefill-0")[1]
        let drained = NodeID(cluster.name(index))
        #expect(!cluster.simulation.hosts[index].engines.isEmpty)
        cluster.simulation.invariants.drains(drained)
        #expect(try cluster.ask(0, .propose(.cordon(drained, .force))).isAccepted)
        cluster.wait(.seconds(60)) { $0.simulation.hosts[index].engines.isEmpty }
    }

    @Test func `a useless spare does not delay the fallback`() throws {
        var cluster = try serving(nodes: 5, hasFallback: true)
        try cluster.survey(4, otherHCCL)
        #expect(try cluster.cost(.decode) == "fallback 1")
        cluster.simulation.invariants.maintenance.everClosed = [NodeID("node-5")]
        cluster.simulation.crashHost(3)
        cluster.wait(.seconds(40)) { (try? $0.group("mixed-0", by: 0).state) == .ready }
    }

    @Test(arguments: [4, 5])
    func `a risk that the gate finds blocks nothing, and a spare is preferred`(nodes: Int) throws {
        var cluster = try serving(nodes: nodes)
        cluster.simulation.hosts[3].defect = { $0.sharedMemoryBytes = .known(1 << 20) }
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait(.seconds(20)) {
            (try? $0.group("decode-0", by: 0)).map { $0.generation == 2 && $0.state == .ready } ?? false
        }
        #expect(try cluster.nodes(of: "decode-0") == [2, nodes - 1])
    }

    @Test
    func
        `an error that was there while the group served does not block its restart, also under a new leader`()
        throws
    {
        var cluster = try serving(nodes: 4)
        try cluster.survey(3, otherHCCL)
        let leader = try #require(cluster.leader)
        cluster.simulation.crashAgent(leader)
        cluster.simulation.startAgent(leader)
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait(.seconds(40)) {
            (try? $0.group("decode-0", by: 0)).map { $0.generation == 2 && $0.state == .ready } ?? false
        }
    }

    @Test func `a planned spare loses its taint when it is mended while nothing serves`() throws {
        var cluster = try serving(nodes: 5)
        try cluster.survey(4, otherHCCL)
        cluster.simulation.crashHost(3)
        cluster.pass(.seconds(20))
        try cluster.survey(4, nil)
        #expect(try !cluster.taints(of: 4).contains(.unfit))
    }

    // MARK: - Chip faults

    @Test func `a fault stays known while npu-smi fails`() throws {
        var cluster = try serving(nodes: 4)
        try cluster.survey(3, chipFault("80E18402"))
        try cluster.survey(3) { $0.dies = .notAsked("npu-smi") }
        #expect(try cluster.taints(of: 3) == [.fault])
    }

    @Test(arguments: [
        ("A4025021", []), ("12345678", []), ("81078605", [ClusterStatus.Taint.Cause.risk]),
    ])
    func `a lesser chip fault moves nothing`(code: String, taints: [ClusterStatus.Taint.Cause]) throws {
        var cluster = try serving(nodes: 6)
        let running = cluster.processes
        try cluster.survey(3, chipFault(code))
        cluster.pass(.seconds(200))
        #expect(try cluster.processes == running && cluster.taints(of: 3) == taints)
    }

    @Test(arguments: [("8C084E00", 0), ("80E18402", 0), ("80CB8009", 160)])
    func `a serious chip fault moves its group, the successor first`(code: String, quietSeconds: Int) throws {
        var cluster = try serving(nodes: 6)
        let (running, downtime) = (cluster.processes, try cluster.status(0).service.downtimeSeconds)
        try cluster.survey(3, chipFault(code))
        cluster.pass(.seconds(quietSeconds))
        #expect(quietSeconds == 0 || cluster.processes == running)
        cluster.wait(.seconds(60)) { $0.simulation.hosts[3].engines.isEmpty }
        cluster.settle()
        #expect(try cluster.taints(of: 3) == [.fault] && cluster.status(0).service.downtimeSeconds == downtime)
    }

    @Test func `the successor of a group with a chip fault is not planned on a useless spare`() throws {
        var cluster = try serving(nodes: 6)
        try cluster.survey(4, otherHCCL)
        try cluster.survey(2, chipFault("8C084E00"))
        cluster.pass(.seconds(60))
        #expect(try cluster.machine(0).state.ranks(of: NodeID("node-5")).isEmpty)
        #expect(try cluster.status(0).serving == true)
    }

    @Test(arguments: [4, 5])
    func `a serious chip fault does not interrupt a service that has no room for a successor`(nodes: Int) throws {
        var cluster = try serving(nodes: nodes)
        let running = cluster.processes
        try cluster.survey(3, chipFault("80E18402"))
        cluster.pass(.seconds(100))
        #expect(try cluster.processes == running && cluster.taints(of: 3) == [.fault])
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait(.seconds(40)) {
            (try? $0.group("decode-0", by: 0)).map { $0.generation == 2 && $0.state == .ready } ?? false
        }
        #expect(try cluster.nodes(of: "decode-0") == [2, nodes - 1])
    }
}
