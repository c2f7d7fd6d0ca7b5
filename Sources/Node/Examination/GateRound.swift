// The leader's side of an examination: which nodes must still answer the current stage, and until when.

import Base
public import WireProtocol

/// An examination of the launch gate that is under way.
struct GateRound: Equatable, Sendable {
    private(set) var round: DoctorRound
    /// The number of the questions of the current stage.
    private var request = RequestID(0)
    private(set) var awaited: [NodeID] = []
    private var answers: [NodeID: PeerAnswer] = [:]
    private(set) var deadline = Instant.zero

    init(_ round: DoctorRound) {
        self.round = round
    }

    /// An answer to an earlier stage, or from a node that was not asked, is ignored.
    mutating func take(_ answer: PeerAnswer, to request: RequestID, from node: NodeID) {
        guard request == self.request, awaited.contains(node) else { return }
        awaited.removeAll { $0 == node }
        answers[node] = answer
    }

    /// Whether waiting longer brings no further answer.
    func isStageOver(_ view: NodeView) -> Bool {
        deadline <= view.now || awaited.allSatisfy { view.absentSince($0) != nil }
    }

    /// Begins the next stage.
    /// - Returns: its questions. Empty if the examination is complete.
    mutating func advance(as request: RequestID, _ view: NodeView) -> [(node: NodeID, question: NodeQuestion)] {
        let questions = round.next(after: answers)
        self.request = request
        awaited = questions.map(\.node)
        answers = [:]
        deadline = view.now + (questions.first?.question.timeout(view.configuration) ?? .zero)
        return questions
    }
}

extension NodeQuestion {
    /// How long a node may take to answer. The search for software and the preflight may import SGLang, which takes
    /// long.
    public func timeout(_ configuration: NodeConfiguration) -> Duration {
        switch self {
        case .software, .preflight: configuration.examinationTimeout * 3
        case .facts, .reach, .inject: configuration.examinationTimeout
        }
    }
}
