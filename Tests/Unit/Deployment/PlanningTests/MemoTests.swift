// Tests which results are stored and which are calculated again.

import Testing

@testable import Planning

@Suite struct MemoTests {
    @Test func `only an input that differs from the last ones is calculated`() {
        var memo = Memo<Int, Int>(limit: 2)
        var worked: [Int] = []
        for input in [1, 1, 2, 1, 2, 3, 2, 1] {
            let result = memo.result(for: input) {
                worked.append(input)
                return input * 10
            }
            #expect(result == input * 10)
        }
        #expect(worked == [1, 2, 3, 1])
    }

    @Test func `an input that caused an error is calculated again`() {
        struct Failure: Error {}
        var memo = Memo<Int, Int>(limit: 2)
        #expect(throws: Failure.self) { try memo.result(for: 1) { throw Failure() } }
        #expect(memo.result(for: 1) { 10 } == 10)
    }
}
