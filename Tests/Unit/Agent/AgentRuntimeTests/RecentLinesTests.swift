// The end of the agent's log that other nodes can ask for.

import Testing

@testable import AgentRuntime

@Suite struct RecentLinesTests {
    @Test func `the oldest lines are dropped whole, and a reader continues where it was`() {
        var log = RecentLines()
        for number in 1...10_000 { log.append(Array("line \(number)\n".utf8)) }
        let all = log.piece(lastLines: .max, from: nil)
        #expect(all.text.hasPrefix("line ") && all.text.utf8.count <= RecentLines.limitBytes)
        #expect(log.piece(lastLines: 1, from: nil).text == "line 10000\n")
        log.append(Array("new\n".utf8))
        #expect(log.piece(lastLines: 0, from: all.next).text == "new\n")
        #expect(log.piece(lastLines: 0, from: all.next + 4).text == "")
    }
}
