// Asks many nodes at the same time. While it waits, it reports every second which nodes have not answered yet, as a
// person may be waiting.

import Base
import Doctor
import EventLoop
import Host
import Node
import WireProtocol

/// The answer to ``NodeQuestion/facts(launchOf:)``.
struct FactsAnswer: Codable {
    /// Nil before a launch if the launch gate is off on the node.
    var examination: NodeExamination?
    /// The findings that the node's configuration accepts before a launch.
    var accepted: [AcceptedFinding] = []
}

/// The answer to ``NodeQuestion/reach(dials:pings:)``.
struct ReachAnswer: Codable {
    var dials: [Dial] = []
    var pings: [FabricProbe] = []
}

/// Asks nodes. Lives until its owner drops it.
final class NodeSurvey {
    typealias Ask = (NodeID, NodeQuestion, @escaping (PeerAnswer) -> Void) -> Void

    private let loop: Loop
    /// All nodes of the cluster, in display order.
    let nodes: [NodeID]
    private let ask: Ask
    let onProgress: (String) -> Void
    private let begin: Instant
    private var waitsFor: Set<NodeID> = []
    private var ticker: LoopTimer?

    init(
        _ loop: Loop, nodes: [NodeID], ask: @escaping Ask, onProgress: @escaping (String) -> Void
    ) {
        self.loop = loop
        self.nodes = nodes
        self.ask = ask
        self.onProgress = onProgress
        begin = loop.now
        ticker = loop.every(.seconds(1)) { [weak self] in self?.showProgress() }
    }

    /// Asks each of the nodes its question. The answers have the order of the nodes.
    func put<Answer: Decodable>(
        _ asked: [NodeID], for type: Answer.Type, _ question: (NodeID) -> NodeQuestion,
        then next: @escaping ([(node: NodeID, answer: Result<Answer, PlainError>)]) -> Void
    ) {
        waitsFor = Set(asked)
        asked.gather(
            { node, done in
                ask(node, question(node)) {
                    self.waitsFor.remove(node)
                    done((node, $0.decoded(as: type)))
                }
            }, then: next)
    }

    private func showProgress() {
        guard loop.now - begin >= .seconds(2), !waitsFor.isEmpty else { return }
        let names = nodes.filter { waitsFor.contains($0) }.map(\.name)
        onProgress(
            "\(nodes.count - names.count) of \(nodes.count) nodes have answered; waiting for "
                + names.joined(separator: ", "))
    }
}

extension PeerAnswer {
    /// The size limit in bytes. An answer must fit into a frame.
    private static let documentLimitBytes = 3 << 20

    static func document(of value: some Encodable) -> PeerAnswer {
        let document = Document(value)
        let bytes = document.sizeBytes
        guard bytes > documentLimitBytes else { return .document(document) }
        return .refused(.resultTooLarge(bytes: bytes))
    }

    func decoded<Value: Decodable>(as type: Value.Type) -> Result<Value, PlainError> {
        switch self {
        case .document(let document):
            Result { try document.value(as: type) }.mapError { PlainError("\($0)") }
        case .refused(let refusal): .failure(PlainError(refusal.textBesideNode))
        case .accepted, .log, .confirmed: .failure(PlainError("another question was answered"))
        }
    }
}
