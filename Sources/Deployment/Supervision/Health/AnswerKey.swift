// Which text is right. A trained model must give the known answers. A model with random weights must repeat its own.

import Base

/// The right answers that the tests of one leader have found.
struct AnswerKey: Hashable, Sendable {
    /// The answer of a model with random weights counts as right after it has come so often in a row.
    private static let repetitions = 3
    private static let learningTurns = 4 * TestQuestion.all.count

    /// For each revision that has answered a test, the right answers that it has given.
    private(set) var found: [UInt64: [TestQuestion.Gist]] = [:]
    /// The last answers to each question, by revision.
    private var recent: [UInt64: [Int: [TestQuestion.Gist]]] = [:]

    mutating func keep(revisions: Set<UInt64>) {
        found = found.filter { revisions.contains($0.key) }
        recent = recent.filter { revisions.contains($0.key) }
    }

    /// The answer that an engine must give to each question. It is empty where the model has never given a right one.
    func answers(of engine: CanaryEngine) -> [TestQuestion.Gist] {
        TestQuestion.knownAnswers.enumerated().map { index, known in
            let given = [engine.rightAnswers, found[engine.revision] ?? []].compactMap {
                $0.dropFirst(index).first
            }
            return given.first {
                engine.hasRandomWeights ? !$0.isEmpty : $0 == known
            } ?? []
        }
    }

    /// Whether the model has ever passed a long test. If not, that test may be what is wrong.
    func trustsLongTests(_ engine: CanaryEngine) -> Bool { answers(of: engine).last != [] }

    /// Whether a model answers, and has never given an answer that can be checked.
    func isUnverified(_ engine: CanaryEngine) -> Bool {
        let hasAnswered = engine.isTestable || found[engine.revision] != nil
        return hasAnswered && !engine.hasRandomWeights && answers(of: engine).allSatisfy(\.isEmpty)
    }

    /// The last answer to the first question.
    func sample(of engine: CanaryEngine) -> TestQuestion.Gist? { recent[engine.revision]?[0]?.last }

    /// Whether right answers are still missing. A trained model needs all, and one with random weights only one.
    func isLearning(_ engine: CanaryEngine, turn: Int) -> Bool {
        guard engine.role.isEngine, turn < Self.learningTurns else { return false }
        let answers = answers(of: engine)
        return engine.hasRandomWeights ? answers.allSatisfy(\.isEmpty) : answers.dropLast().contains([])
    }

    /// Whether a model with random weights has had enough tests, and has repeated no answer.
    func isUnstable(_ engine: CanaryEngine, turn: Int) -> Bool {
        engine.hasRandomWeights && turn > Self.learningTurns && answers(of: engine).allSatisfy(\.isEmpty)
    }

    /// The questions whose answers are checked. Only one long question has a place among the right answers. The others
    /// stand in for it, so they need a model that knows their answers.
    func checked(for engine: CanaryEngine, isLong: Bool) -> [Int] {
        let answers = answers(of: engine).dropLast()
        let short = answers.indices.filter { !answers[$0].isEmpty }
        guard isLong else { return short }
        return ([TestQuestion.long] + (trustsLongTests(engine) && !engine.hasRandomWeights ? short : [])).uniqued
    }

    /// The questions for the next test. The first one has its turn.
    func questions(for engine: CanaryEngine, turn: Int, isLong: Bool) -> [Int] {
        let checked = checked(for: engine, isLong: isLong)
        if isLong { return checked }
        if !checked.isEmpty, !isLearning(engine, turn: turn) { return [checked[turn % checked.count]] + checked }
        // A model with random weights gets each question often enough to repeat its answer.
        let turnsPerQuestion = engine.hasRandomWeights ? Self.repetitions + 1 : 1
        return [turn / turnsPerQuestion % TestQuestion.all.count] + checked
    }

    mutating func learn(_ gist: TestQuestion.Gist, question: Int, from engine: CanaryEngine) {
        let last = (recent[engine.revision]?[question] ?? []).suffix(Self.repetitions - 1) + [gist]
        recent[engine.revision, default: [:]][question] = Array(last)
        var answers = answers(of: engine)
        let isStable = last.count { $0 == gist } == Self.repetitions
        // Long tests cost too much for repetitions. The short ones have shown whether the model repeats itself.
        let isLong = question == TestQuestion.all.count
        let isLearned = answers.allSatisfy(\.isEmpty) ? isStable : isLong
        if engine.hasRandomWeights && isLearned || gist == TestQuestion.knownAnswers[question] {
            answers[question] = gist
        }
        if engine.predatesLongTests, answers.last == [] { answers.removeLast() }
        found[engine.revision] = answers
    }
}
