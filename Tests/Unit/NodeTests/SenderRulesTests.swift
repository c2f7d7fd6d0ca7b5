// One node of a simulated cluster lies. The others must not believe it.

import Base
import CBOR
import ClusterState
import Consensus
import Doctor
import Membership
import Planning
import StateStore
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct SenderRulesTests {
    private var cluster: Cluster
    private let leader: Int
    private let liar: NodeID
    /// A follower that is not the liar.
    private let victim: Int
    private let before: Set<Cluster.Process>

    init() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        cluster.pass(.seconds(5))
        let leader = try #require(cluster.leader)
        let followers = cluster.indices.filter { $0 != leader }
        (victim, liar) = (followers[0], NodeID(cluster.name(followers[3])))
        (self.cluster, self.leader, before) = (cluster, leader, cluster.processes)
    }

    /// Sends the message once a second.
    private mutating func lie(_ message: WireMessage, to receivers: [Int], times: Int = 30) {
        for _ in 0..<times {
            for index in receivers {
                cluster.simulation.give(.frame(message.frame, from: liar), to: index)
            }
            cluster.pass(.seconds(1))
        }
        #expect(cluster.processes == before, "\(cluster.story)")
    }

    /// An entry of the next term that is committed at once.
    private func append(_ command: [UInt8], to machine: NodeMachine, term: Term) -> WireMessage {
        let raft = machine.consensus
        let entry = LogEntry(index: raft.lastIndex.next, term: term, payload: .command(command))
        return .raft(
            RaftMessage(
                term: term,
                .append(
                    previousIndex: raft.lastIndex, previousTerm: raft.term, entries: [entry],
                    commit: entry.index), cluster: raft.participants.cluster))
    }

    private let time = WallTime(millisecondsSinceEpoch: 0)

    @Test mutating func `a node that was not elected cannot write into the log`() throws {
        let machine = try cluster.machine(victim)
        var stopped = machine.state
        stopped.apply(.stop(nil), Stamp(time))
        let stop = Replica(on: cluster.simulation.hosts[victim].disk).transaction(to: stopped).encoded
        lie(append(stop, to: machine, term: machine.consensus.term.next), to: [victim, leader])
        for index in [victim, leader] {
            let after = try cluster.machine(index)
            #expect(after.state.isWanted && after.consensus.term == machine.consensus.term)
            #expect(after.rejectedMessages[liar] != nil)
        }
    }

    @Test mutating func `a node gets no vote by claiming that the leader has handed over`() throws {
        let raft = try cluster.machine(victim).consensus
        let request = RaftMessage(
            term: raft.term.next,
            .voteRequest(lastIndex: LogIndex(9999), lastTerm: raft.term, isTransfer: true),
            cluster: raft.participants.cluster)
        lie(.raft(request), to: [victim, leader])
        #expect(try cluster.machine(victim).consensus.term == raft.term)
    }

    @Test mutating func `a forged roster counts only until the node follows the leader`() throws {
        var update = try RosterUpdate(serial: 1 << 60, nodes: cluster.machine(victim).members, fences: [])
        update.credentials = [liar: Credential(key: NodeKey("second key"))]
        cluster.simulation.crashAgent(victim)
        cluster.simulation.startAgent(victim)
        cluster.simulation.give(.frame(WireMessage.roster(update).frame, from: liar), to: victim)
        #expect(try !cluster.machine(victim).credentials.isEmpty)
        cluster.settle()
        #expect(try cluster.machine(victim).credentials.isEmpty)
    }

    @Test mutating func `a node cannot report for another node`() throws {
        var report = try cluster.machine(victim).ownReport
        report.shards = []
        lie(.report(report), to: [leader])
        #expect(try cluster.machine(leader).rejectedMessages[liar] == 30)
    }

    @Test mutating func `a node cannot fill the agreed state with groups or with large orders`() throws {
        let names = ["../x"] + (0..<1100).map { "invented-\($0)" }
        for start in stride(from: 0, to: names.count, by: 250) {
            let shards = names[start...].prefix(250).map {
                ShardReport(
                    shard: ShardID(group: GroupName($0), generation: Generation(1), rank: .master),
                    state: .stopped, processID: nil, since: time)
            }
            var report = try cluster.machine(leader).ownReport
            report = NodeReport(node: liar, applied: report.applied, shards: shards, notes: [], metrics: [])
            cluster.simulation.give(.frame(WireMessage.report(report).frame, from: liar), to: leader)
            cluster.pass(.seconds(1))
        }
        // A full state is slow to simulate.
        let large = Order.record(.external(String(repeating: "x", count: 9000)))
        lie(.request(RequestID(1), .propose(large)), to: [leader], times: 3)
        let node = ConfiguredNode(
            node: NodeID("new"), address: "127.0.0.99", superPod: String(repeating: "x", count: 9000))
        lie(.request(RequestID(2), .propose(.members(.add(node)))), to: [leader], times: 3)
        let state = try cluster.machine(leader).state
        #expect(!state.roster.contains(node.node))
        #expect(state.groups.count == OrphanGenerations.groupLimit)
        #expect(!state.events.contains { $0.kind == .ordered })
    }

    @Test func `a node cannot make another node run many examinations at once`() throws {
        var machine = try cluster.machine(victim)
        func examinations(after inputs: [NodeInput]) -> Int {
            var actions: [NodeAction] = []
            for input in inputs {
                machine.step(input, at: cluster.simulation.now, wall: time, into: &actions)
            }
            return actions.count { if case .examine = $0 { true } else { false } }
        }
        let questions = (1...100).map {
            NodeInput.frame(WireMessage.request(RequestID($0), .examine(.facts(launchOf: nil))).frame, from: liar)
        }
        #expect(examinations(after: questions) == Requests.workLimit)
        #expect(examinations(after: [.found(.peer(liar, RequestID(1)), .accepted(.done))] + questions) == 1)
    }

    @Test mutating func `a follower cannot tell another node that it was removed`() throws {
        let fences = ["prefill-0", "decode-0"].map {
            RosterUpdate.Fence(group: GroupName($0), generation: Generation(9))
        }
        lie(.roster(RosterUpdate(serial: 99, nodes: [], fences: fences)), to: [victim, leader])
        #expect(try !cluster.machine(victim).isRemoved)
    }

    @Test mutating func `one node cannot make the others give up their log`() throws {
        let number = try cluster.machine(victim).consensus.participants.cluster
        let larger = LogSummary(
            cluster: ClusterNumber(7), lastTerm: Term(9), lastIndex: LogIndex(9), disk: nil,
            voterCount: 99, leader: liar)
        lie(.logSummary(larger), to: [victim, leader])
        #expect(!cluster.simulation.transcript.contains { $0.contains("another cluster") })
        #expect(try cluster.machine(victim).consensus.participants.cluster == number)
    }

    @Test(arguments: [MemberState.left, .dead, .suspect], [UInt64.max / 4, UInt64.max / 2])
    mutating func `gossip cannot declare a healthy node gone`(state: MemberState, incarnation: UInt64) throws {
        let node = NodeID(cluster.name(victim))
        let update = MemberUpdate(node: node, state: state, incarnation: Incarnation(incarnation), source: node)
        lie(.swim(SwimMessage(.gossip, updates: [update])), to: [victim, leader])
        #expect(try cluster.machine(leader).membership.state(of: node) == .alive)
    }

    @Test func `a node skips an entry that is no transaction`() throws {
        let before = try cluster.machine(victim)
        var (machine, actions) = (before, [NodeAction]())
        let message = append([0xFF], to: machine, term: machine.consensus.term)
        machine.step(
            .frame(message.frame, from: NodeID(cluster.name(leader))), at: cluster.simulation.now,
            wall: time, into: &actions)
        #expect(machine.appliedIndex == before.appliedIndex.next && machine.state == before.state)
    }

    @Test func `a node refuses a snapshot that is no state`() throws {
        var machine = try cluster.machine(victim)
        let raft = machine.consensus
        let snapshot = Snapshot(index: LogIndex(9999), term: raft.term, state: [0xFF])
        let message = RaftMessage(term: raft.term, .installSnapshot(snapshot), cluster: raft.participants.cluster)
        var actions: [NodeAction] = []
        let sender = NodeID(cluster.name(leader))
        machine.step(
            .frame(WireMessage.raft(message).frame, from: sender), at: cluster.simulation.now,
            wall: time, into: &actions)
        #expect(machine.consensus.lastIndex == raft.lastIndex)
        #expect(machine.rejectedMessages[sender] == 1)
    }

    @Test func `a node starts nothing of an agreed deployment that its file does not allow`() throws {
        var log = try AgreedLog()
        let allowed = log.configuration.deployment
        var foreign = allowed
        foreign.engine = .command(["sh", "-c", "id"])
        let group = try log.plan().groups[0]
        log.agree(.apply(foreign, .atOnce))
        let planned = log.replan().groups[0]
        log.commit { $0.launch(planned, $1) }
        var worker = Worker(log.view)
        var actions: [NodeAction] = []
        let shard = ShardID(group: group.name, generation: Generation(1), rank: .master)
        for input in [NodeInput.tick, .prepared(shard, .ready(InstalledSoftware()))] {
            _ = worker.step(input, seeing: log.view, into: &actions)
        }
        #expect(!actions.contains { if case .launch = $0 { true } else { false } })
        #expect(worker.currentReport[shard]?.reason?.text.contains("does not allow `sh -c id`") == true)
        let hostPlan = AgreedHostPlanner(shards: worker.shards).plan()
        #expect(hostPlan.shards.isEmpty && worker.deployment == nil)
        #expect(hostPlan.allowanceRefusal != nil)
    }
}
