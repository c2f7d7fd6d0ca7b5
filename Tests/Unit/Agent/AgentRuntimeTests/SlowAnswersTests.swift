// The callers that wait for a slow answer.

import EventLoop
import Testing

@testable import AgentRuntime

@Suite struct SlowAnswersTests {
    @Test func `a question that is dropped releases its callers`() throws {
        let loop = try Loop()
        defer { loop.close() }
        var callback: ((Int) -> Void)?
        weak var released: SlowAnswers<Int>?
        do {
            let answers = SlowAnswers<Int>(loop) { _, _ in true }
            released = answers
            answers.get([1], asking: { callback = $0 }, completion: { _, _ in withExtendedLifetime(answers) {} })
        }
        #expect(callback != nil && released != nil)
        callback = nil
        #expect(released == nil)
    }
}
