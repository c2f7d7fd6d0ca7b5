// Keeps answers that take as long as the import of SGLang, because the restart of a group must not wait for them.

import Base
import EventLoop

/// The last answer to each question.
final class SlowAnswers<Answer> {
    private let loop: Loop
    private let isCurrent: (Answer, _ age: Duration) -> Bool
    private var outcomes: [[AnyHashable]: (answer: Answer, at: Instant, took: Duration)] = [:]
    private var waiting: [[AnyHashable]: [(Answer) -> Void]] = [:]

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
        let (began, isRunning) = (loop.now, waiting[key] != nil)
        if let last = outcomes[key] {
            let age = began - last.at
            loop.soon { completion(last.answer, max(1, Int(age.inSeconds))) }
            guard !isCurrent(last.answer, age), age >= last.took * 2, !isRunning else { return }
            waiting[key] = []
        } else {
            waiting[key, default: []].append { completion($0, 0) }
        }
        guard !isRunning else { return }
        ask { [self] answer in
            if outcomes.count >= 64 { outcomes = [:] }
            outcomes[key] = (answer, loop.now, loop.now - began)
            for completion in waiting.removeValue(forKey: key) ?? [] { completion(answer) }
        }
    }
}
