// What a peer can send: bytes on a stream, messages to running node machines, and the answers to the doctor.

import Ascend
import Base
import CBOR
import ClusterState
import Consensus
import Doctor
import Planning
import StateStore
import Supervision
import WireProtocol

@testable import AgentRuntime
@testable import Node
@testable import Simulation
@testable import Transport

extension FuzzTarget {
    static let frames = FuzzTarget(
        name: "frames",
        decoders: [
            FuzzedDecoder(
                name: "stream", seeds: { try Repository.vectors("frame").map(Frame.encode) }, read: readStream),
            FuzzedDecoder(
                name: "messages", seeds: { try Step.seeds().map(\.encoded) },
                read: { try Step.run([Step](decoding: $0)) }),
            FuzzedDecoder("examination", texts: { [try DoctorAnswers().json.pretty] }) {
                try DoctorAnswers(json: JSONValue(parsing: $0)).diagnose()
            },
        ])
}

private func readStream(_ bytes: [UInt8]) throws {
    var decoder = FrameDecoder(limitBytes: 4096)
    for piece in [bytes.prefix(bytes.count / 2), bytes.dropFirst(bytes.count / 2)] {
        decoder.append(Array(piece))
        while let frame = try decoder.next() {
            _ = try? Hello(decoding: frame)
            let message = try WireMessage(frame: frame)
            invariant((try? WireMessage(frame: message.frame)) != nil, "a message cannot be passed on")
        }
    }
}

/// One event in a `ServingCluster`. Node 0 leads at the start.
struct Step: CBORRecord {
    enum Kind: Int, CBORWrapper {
        /// `value` is a frame from `other` to `node`.
        case frame
        /// `value` is the payload of an entry, which `node` commits on all other nodes.
        case entry
        /// `value` is a store, which `node` installs on all other nodes.
        case snapshot
        /// The agent of `node` starts again, and the cluster has time for an election.
        case restart
        /// The engines of `node` are killed, and the cluster has time to launch them.
        case kill
        /// `value` is a list of writes, which `node` commits on all other nodes in a transaction that takes effect.
        case rows
    }

    let kind: Kind
    var node = 0
    var other = 0
    var value: [UInt8] = []

    func write(to output: inout CBORWriter) { output.record(kind, node, other, ByteString(value)) }

    static func run(_ steps: [Step]) throws {
        var cluster = ServingCluster.start
        for step in steps.prefix(6) { try step.happen(in: &cluster) }
        cluster.askEverything()
    }

    func happen(in cluster: inout ServingCluster) throws {
        let node = node % cluster.order.count
        switch kind {
        case .frame:
            _ = try WireMessage(frame: value)
            cluster.send(value, from: other % cluster.order.count, to: node)
        case .entry, .snapshot, .rows:
            for receiver in cluster.order.indices where receiver != node {
                let message = try forged(for: cluster.machine(receiver))
                cluster.send(WireMessage.raft(message).frame, from: node, to: receiver)
            }
        case .restart: cluster.restart(node)
        case .kill:
            let index = cluster.order[node]
            for shard in cluster.simulation.hosts[index].engines.keys.sorted() {
                cluster.simulation.engineEnds(index, shard, .signal(9))
            }
        }
        cluster.pass(kind == .restart || kind == .kill ? .seconds(3) : .milliseconds(30))
    }

    /// A message of the leader that fits the log of the receiver.
    private func forged(for receiver: NodeMachine) throws -> RaftMessage {
        let raft = receiver.consensus
        let index = raft.lastIndex.next
        let message: RaftMessage.Kind
        if kind == .snapshot {
            message = .installSnapshot(
                Snapshot(index: index, term: raft.term, state: value, participants: raft.participants))
        } else {
            let version = receiver.agreed.replica.store.version
            let payload: LogEntry.Payload =
                try kind == .rows
                ? .command(Transaction(basedOn: version, writes: [Write](decoding: value)).encoded)
                : .init(decoding: value)
            let entry = LogEntry(index: index, term: raft.term, payload: payload)
            message = .append(
                previousIndex: raft.lastIndex, previousTerm: raft.logSummary.lastTerm, entries: [entry], commit: index)
        }
        return RaftMessage(term: raft.term, message, cluster: raft.participants.cluster)
    }
}

extension Step {
    init(fields: inout CBORReader) throws(CBORError) {
        try self.init(kind: fields.next(), node: fields.next(), other: fields.next(), value: fields.bytes())
    }

    /// Commits a change of the state in which the cluster begins.
    static func agreed(_ change: (inout ReplicatedState, Stamp) -> Void) throws -> Step {
        let leader = try ServingCluster.start.machine(0)
        var next = leader.state
        change(&next, Stamp(leader.wall))
        return Step(kind: .rows, value: leader.agreed.replica.transaction(to: next).writes.encoded)
    }

    /// Another node leads after this step, and decides by the forged state.
    static let newLeader = Step(kind: .restart)

    fileprivate static func seeds() throws -> [[Step]] {
        let leader = try ServingCluster.start.machine(0)
        let (raft, state) = (leader.consensus, leader.state)
        let messages = try Repository.vectors("frame").map { frame -> [Step] in
            var frame = frame
            if case .raft(let message) = try WireMessage(frame: frame) {
                let current = RaftMessage(
                    term: raft.term, message.kind, stamp: message.stamp, cluster: raft.participants.cluster)
                frame = WireMessage.raft(current).frame
            }
            return [
                Step(kind: .frame, other: 1, value: frame),
                Step(kind: .frame, node: 1, value: frame),
            ]
        }
        let orders = try Repository.vectors("order").map {
            let request = try WireMessage.request(RequestID(1), .propose(Order(decoding: $0)))
            return [Step(kind: .frame, other: 1, value: request.frame)]
        }
        let store = leader.agreed.replica.store
        let writes =
            try Repository.vectors("transaction").map { try Transaction(decoding: $0).writes }
            + store.contents.flatMap { [[$0], [Write($0.key, nil)]] }
        var changes = writes.map { Step(kind: .rows, value: $0.encoded) }
        changes += try (Repository.vectors("store") + [store.encoded]).map {
            Step(kind: .snapshot, value: $0)
        }
        changes.append(Step(kind: .entry, value: LogEntry.Payload.participants(raft.participants).encoded))
        changes += try state.current.map { old in
            let crash = RankProblem(RankPlace(.master, on: old.nodes[0]), .exited, .exited(.code(1)))
            return try agreed { state, stamp in
                state.end(old.id, EndCause(.rankFailed(crash)), stamp)
                state.launch(old.assignment, stamp)
            }
        }
        return try messages + orders + changes.map { [$0, newLeader] } + traffic()
    }

    /// The messages that the nodes really send, also after an engine has ended.
    private static func traffic() throws -> [[Step]] {
        let cluster = ServingCluster.start
        let names = cluster.order.map { cluster.simulation.nodes[$0].node }
        var steps: [[Step]] = []
        for sender in [0, 1] {
            var machine = try cluster.machine(sender)
            var actions: [NodeAction] = []
            let shards = cluster.simulation.hosts[cluster.order[sender]].engines.keys.sorted()
            let ends = shards.map { NodeInput.shard($0, .exited(.code(1), logTail: ["end"])) }
            for input in ends + [.tick] {
                let now = cluster.simulation.now + .milliseconds(600)
                machine.step(input, at: now, wall: machine.wall, into: &actions)
            }
            for case .send(let frame, names[1 - sender]) in actions {
                let step = Step(kind: .frame, node: 1 - sender, other: sender, value: frame)
                steps += [[step], [step, Step(kind: .kill, node: 2)]]
            }
        }
        return steps
    }
}

/// The documents with which one node answers the questions of the doctor.
struct DoctorAnswers: Codable {
    var facts: NodeExamination
    var reach = Reachability()

    init() throws { facts = try ToolOutput.healthy.get() }

    /// Compares the node with a healthy one, as the doctor and the launch gate do.
    func diagnose() throws {
        let (node, other) = (NodeID("a"), NodeID("b"))
        let healthy = try DoctorAnswers()
        let diagnosis = DoctorReport(
            of: ClusterExamination(
                nodes: [
                    ExaminedNode(node, .examined(facts)),
                    ExaminedNode(other, .examined(healthy.facts)),
                ],
                dials: reach.dials, pings: reach.pings))
        _ = diagnosis.gate().map(\.text)
        _ = diagnosis.findings.map(\.dies.shown)
        let dies = (facts.inventory.dies.value ?? []).map(\.id)
        _ = FabricMesh(dies: dies, peers: [(node, [:]), (other, [:])]).pings(isWhole: true)
    }
}
