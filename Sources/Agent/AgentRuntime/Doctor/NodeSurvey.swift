// Asks many nodes at the same time. While it waits, it reports every second which nodes have not answered yet, as a
// person may be waiting.

import Base
import EventLoop
import Host
import WireProtocol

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

    init(_ loop: Loop, nodes: [NodeID], ask: @escaping Ask, onProgress: @escaping (String) -> Void) {
        self.loop = loop
        self.nodes = nodes
        self.ask = ask
        self.onProgress = onProgress
        begin = loop.now
        ticker = loop.every(.seconds(1)) { [weak self] in self?.showProgress() }
    }

    /// Asks each of the nodes its question. Every node has an answer in the end, which may be a refusal.
    func put(
        _ questions: [(node: NodeID, question: NodeQuestion)], then next: @escaping ([NodeID: PeerAnswer]) -> Void
    ) {
        waitsFor = Set(questions.map(\.node))
        questions.gather(
            { asked, done in
                ask(asked.node, asked.question) {
                    self.waitsFor.remove(asked.node)
                    done((asked.node, $0))
                }
            }, then: { next(Dictionary($0) { first, _ in first }) })
    }

    private func showProgress() {
        guard loop.now - begin >= .seconds(2), !waitsFor.isEmpty else { return }
        let names = nodes.filter { waitsFor.contains($0) }.map(\.name)
        onProgress(
            "\(nodes.count - names.count) of \(nodes.count) nodes have answered; waiting for "
                + names.joined(separator: ", "))
    }
}
