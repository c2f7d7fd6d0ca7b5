// One of three nodes was taken over, and tries to part the other two. The operator must be able to revoke it.

import Base
import ClusterState
import Consensus
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct RevocationTests {
    /// What the attacker tells each honest node about the other one. All but the first are rosters.
    enum Lie: CaseIterable {
        case shutOut, revoked, otherKey, otherAddress, missing, bothRemoved
    }

    private var cluster: Cluster
    private var attacker = 0
    /// The follower comes last.
    private var honest: [Int] = []
    private var serial: UInt64 = 1 << 60

    init() throws {
        cluster = try Cluster(.mixed, nodes: 3)
        cluster.settle()
        cluster.pass(.seconds(5))
    }

    private func node(_ index: Int) -> NodeID { NodeID(cluster.name(index)) }

    private mutating func takeOver(leader isLeader: Bool) throws {
        let leader = try #require(cluster.leader)
        let all = [leader] + cluster.indices.filter { $0 != leader }
        attacker = all[isLeader ? 0 : 1]
        honest = all.filter { $0 != attacker }
    }

    private func message(_ lie: Lie, about other: NodeID) -> WireMessage {
        var nodes = cluster.simulation.nodes
        var credentials: [NodeID: Credential] = [:]
        switch lie {
        case .shutOut: return .revoke(other)
        case .revoked:
            for index in honest { credentials[node(index)] = Credential(isRevoked: true) }
        case .otherKey: credentials[other] = Credential(key: NodeKey("forged"))
        case .otherAddress:
            nodes = nodes.map { $0.node == other ? .init(node: other, address: "10.9.9.9") : $0 }
        case .missing: nodes.removeAll { $0.node == other }
        case .bothRemoved: nodes = [nodes[attacker]]
        }
        var update = RosterUpdate(serial: serial, nodes: nodes, fences: [])
        update.credentials = credentials
        return .roster(update)
    }

    private mutating func tell(_ lie: Lie) {
        serial += 1
        for (index, other) in zip(honest, honest.reversed())
        where cluster.simulation.machines[index]?.credentials[node(attacker)]?.isRevoked != true {
            let frame = message(lie, about: node(other)).frame
            cluster.simulation.give(.frame(frame, from: node(attacker)), to: index)
        }
    }

    /// Whether the transport of each honest node accepts the other one.
    private var areTogether: Bool {
        zip(honest, honest.reversed()).allSatisfy { index, other in
            guard let machine = cluster.simulation.machines[index] else { return false }
            return machine.contacts.contains(cluster.simulation.nodes[other]) && machine.credentials[node(other)] == nil
        }
    }

    /// Repeats the order for as long as the command does, while the attacker lies.
    private mutating func revoke(at index: Int, against lie: Lie?) throws {
        var (id, answers): (RequestID?, [PeerAnswer]) = (nil, [])
        for _ in 0..<120 where answers.last?.isAccepted != true {
            if let lie { tell(lie) }
            let open = id ?? cluster.simulation.ask(index, .members(.revoke(node(attacker))))
            cluster.pass(.milliseconds(250))
            id = cluster.simulation.answers[open] == nil ? open : nil
            answers += [cluster.simulation.answers[open]].compactMap { $0 }
        }
        try #require(answers.last?.isAccepted == true, "\(cluster.story)")
        let kinds = answers.compactMap(\.refusal)
        #expect(kinds.allSatisfy { $0 == .unavailable || $0 == .timedOut }, "\(answers)")
        cluster.pass(.seconds(2))
        for index in honest {
            let machine = try cluster.machine(index)
            #expect(machine.state.roster.credentials[node(attacker)]?.isRevoked == true)
            #expect(!machine.isRemoved && machine.consensus.leader != nil)
        }
        #expect(areTogether)
    }

    @Test(arguments: Lie.allCases, [(false, 0), (false, 1), (true, 0)])
    mutating func `a node cannot prevent its revocation`(lie: Lie, place: (leads: Bool, operatorAt: Int)) throws {
        try takeOver(leader: place.leads)
        for _ in 0..<2 {
            tell(lie)
            #expect(areTogether)
            cluster.pass(.seconds(2))
        }
        try revoke(at: honest[place.operatorAt], against: lie)
    }

    @Test(arguments: Lie.allCases.dropFirst())
    mutating func `the roster of a leader does not part the nodes after it has left`(lie: Lie) throws {
        try takeOver(leader: true)
        tell(lie)
        cluster.simulation.crashAgent(attacker)
        cluster.wait(.seconds(5)) { $0.leader != nil }
        #expect(areTogether)
        try revoke(at: honest[0], against: nil)
    }

    @Test(arguments: Lie.allCases)
    mutating func `a lie just after a restart counts for one turn at most`(lie: Lie) throws {
        try takeOver(leader: true)
        cluster.simulation.crashAgent(attacker)
        cluster.simulation.crashAgent(honest[1])
        cluster.simulation.startAgent(honest[1])
        for second in 0..<20 {
            tell(lie)
            #expect(areTogether || second <= 10)
            cluster.pass(.seconds(1))
        }
        #expect(cluster.leader != nil, "\(cluster.story)")
        try revoke(at: honest[0], against: lie)
    }

    @Test mutating func `a follower gains nothing by accusing the leader`() throws {
        try takeOver(leader: false)
        cluster.simulation.crashAgent(attacker)
        tell(.shutOut)
        for _ in 0..<24 {
            cluster.pass(.milliseconds(500))
            tell(.bothRemoved)
            #expect(try honest.allSatisfy { try !cluster.machine($0).isRemoved })
        }
    }

    /// The other honest node cannot win the election, and refuses its vote until the turn of the attacker is over.
    @Test mutating func `a leader is revoked on the node with the longer log`() throws {
        try takeOver(leader: true)
        cluster.simulation.cut(from: attacker, to: honest[1])
        #expect(try cluster.ask(attacker, .propose(.record(.external("a note")))).isAccepted)
        tell(.shutOut)
        try revoke(at: honest[0], against: .shutOut)
    }

    @Test mutating func `a node that was away learns of a revocation`() throws {
        cluster = try Cluster(.mixed, nodes: 5)
        cluster.settle()
        cluster.pass(.seconds(5))
        try takeOver(leader: false)
        let (away, revoked) = (honest[3], node(attacker))
        cluster.simulation.crashAgent(away)
        #expect(try cluster.ask(honest[0], .members(.revoke(revoked))).isAccepted)
        cluster.simulation.startAgent(away)
        // The revoked node tries to keep it from the leader with ever higher terms.
        for _ in 0..<100 {
            let term = try cluster.machine(away).consensus.term
            let reply = RaftMessage(term: Term(term.value + 9), .voteReply(granted: false))
            cluster.simulation.give(.frame(WireMessage.raft(reply).frame, from: revoked), to: away)
            cluster.pass(.milliseconds(100))
        }
        #expect(try cluster.machine(away).state.roster.credentials[revoked]?.isRevoked == true)
    }

    @Test(arguments: [(2, true), (3, false)])
    mutating func `the refusal advises recover only if the other voters can never be a majority`(
        nodes: Int, isAdvised: Bool
    ) throws {
        cluster = try Cluster(.mixed, nodes: nodes)
        cluster.settle()
        cluster.pass(.seconds(5))
        for index in 1..<nodes { cluster.simulation.crashAgent(index) }
        cluster.pass(.seconds(10))
        guard case .refused(let refusal) = try cluster.ask(0, .members(.revoke(node(1)))) else {
            throw PlainError(cluster.story)
        }
        #expect((refusal.text + (refusal.advice ?? "")).contains("recover") == isAdvised)
    }
}
