import Base
import ClusterState
import Consensus
import Testing
import WireProtocol

@testable import Node

/// Tests the open requests without the rest of the node machine.
@Suite struct RequestsTests {
    private var log: AgreedLog
    private var requests = Requests(lastForwarded: 100)
    private let peer = NodeID("node-2")

    init() throws { log = try AgreedLog() }

    private static func answers(in outputs: [Requests.Output]) -> [PeerAnswer] {
        outputs.compactMap { if case .act(.answer(_, let answer)) = $0 { answer } else { nil } }
    }

    @Test mutating func `a confirmation waits until this node has applied the leader's index`() {
        _ = requests.ask(peer, .confirm, RequestID(1), seeing: log.view)
        let steps = [
            requests.answered(RequestID(101), .confirmed(LogIndex(7)), by: peer, applied: .zero),
            requests.applied(LogIndex(6)), requests.applied(LogIndex(7)),
            requests.applied(LogIndex(8)),
        ].map(Self.answers)
        #expect(steps == [[], [], [.confirmed(LogIndex(7))], []])
    }

    @Test mutating func `a late order is refused once, and later answers are ignored`() {
        _ = requests.ask(peer, .propose(.members(.lead(peer))), RequestID(1), seeing: log.view)
        let early = requests.expire(seeing: log.view)
        log.pass(log.configuration.requestTimeout)
        let steps = [
            early, requests.expire(seeing: log.view),
            requests.answered(RequestID(101), .accepted(.done), by: peer, applied: .zero),
        ].map(Self.answers)
        #expect(steps == [[], [.refused(.noAnswer(peer, isOrder: true))], []])
    }
}
