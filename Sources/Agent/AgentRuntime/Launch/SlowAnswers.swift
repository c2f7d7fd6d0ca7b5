// Keeps answers that take as long as the import of SGLang, because the restart of a group must not wait for them.

import Base
import EventLoop

/// The last answer to each question.
final class SlowAnswers<Answer> {
    private let loop: Loop
    private let isCurrent: (Answer, _ age: Duration) -> Bool
    private var outcomes: [[AnyHashable]: (answer: Answer, at: Instant, took: Duration)] = [:]
    private var running: [[AnyHashable]: Question] = [:]

    private final class Callers { var completions: [(Answer) -> Void] = [] }
    /// The callback of the question owns its callers, because they may hold this object.
    private struct Question { weak var callers: Callers? }

    init(_ loop: Loop, isCurrent: @escaping (Answer, _ age: Duration) -> Bool) {
        self.loop = loop
        self.isCurrent = isCurrent
    }

    /// An earlier answer is returned at once, with its age. If it is not current, the question is repeated for the next
    /// caller, because a repair need not change the key. That takes at most a third of the time.
    func get(
        _ key: [AnyHashable], asking ask: (@escaping (Answer) -> Void) -> Void,
        completion: @escaping (Answer, _ ageSeconds: Int) -> Void
    ) {
        let (began, isRunning) = (loop.now, running[key]?.callers != nil)
        let callers = running[key]?.callers ?? Callers()
        if let last = outcomes[key] {
            let age = began - last.at
            loop.soon { completion(last.answer, max(1, Int(age.inSeconds))) }
            guard !isCurrent(last.answer, age), age >= last.took * 2 else { return }
        } else {
            callers.completions.append { completion($0, 0) }
        }
        guard !isRunning else { return }
        running[key] = Question(callers: callers)
        ask { [self] answer in
            if outcomes.count >= 64 { outcomes = [:] }
            outcomes[key] = (answer, loop.now, loop.now - began)
            running[key] = nil
            for completion in callers.completions { completion(answer) }
        }
    }
}
