// A model with experts and speculation may waver on one prompt, and no restart helps. So a question that gets wrong
// text is dropped, and the next one is asked. Wrong text is a fact only when no other question is left.

import Base

/// The questions that have recently got wrong text on one route. The length of the prompt does not matter.
struct DroppedQuestions: Hashable, Sendable {
    /// A question is asked again after this time.
    static let memory = Duration.seconds(600)

    private var droppedAt: [Int: Instant] = [:]

    mutating func drop(_ question: Int, at now: Instant) { droppedAt[question] = now }

    mutating func expire(at now: Instant) { droppedAt = droppedAt.filter { now - $0.value < Self.memory } }

    /// Those of `questions` that are not dropped.
    func left(of questions: [Int]) -> [Int] { questions.filter { droppedAt[$0] == nil } }

    /// Whether some of `questions` are dropped, and others are not.
    func areSome(of questions: [Int]) -> Bool { ![[], questions].contains(left(of: questions)) }

    /// The first question that is left, or else the one that was dropped first.
    func choose(from questions: [Int]) -> Int {
        left(of: questions).first ?? questions.min { droppedAt[$0] ?? .zero < droppedAt[$1] ?? .zero } ?? 0
    }
}
