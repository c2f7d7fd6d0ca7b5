// What counts as work in an engine that gives no token.

import Base
import Testing

@testable import Host

@Suite struct ServingWorkTests {
    /// Each row has what one process does in five seconds.
    @Test(
        arguments: [
            (.init(seconds: 4), [true, true]),
            (.init(seconds: 0.1, isCompiler: true), [true, true]),
            (.init(memoryBytes: 50e6), [true, true]), (.init(filePages: 250), [false, true]),
            (.init(seconds: 0.5, filePages: 4, memoryBytes: 1e6), [false, false]),
        ] as [(ServingWork.Process, [Bool])])
    func `computing, compiling and writing are work, and the noise of a hang is not`(
        step: ServingWork.Process, expected: [Bool]
    ) throws {
        let identity = try #require(ProcessTable().entries.first).identity
        var work = ServingWork()
        let seen = [1.0, 2, 3].map { count in
            var process = step
            process.seconds *= count
            process.filePages *= count
            process.memoryBytes *= count
            return work.saw(.init(processes: [identity: process]), after: .seconds(5), isIdle: true)
        }
        #expect(seen == [false] + expected)
    }

    @Test(arguments: [true, false])
    func `what a process also does when idle is no work`(wasIdle: Bool) throws {
        let identity = try #require(ProcessTable().entries.first).identity
        var work = ServingWork()
        var process = ServingWork.Process()
        func works(seconds: Double, isIdle: Bool) -> Bool {
            process.seconds += seconds
            process.filePages += 20
            return work.saw(.init(processes: [identity: process]), after: .seconds(5), isIdle: isIdle)
        }
        for _ in 0..<20 { _ = works(seconds: 3, isIdle: wasIdle) }
        #expect(works(seconds: 3, isIdle: false) == !wasIdle)
        #expect(works(seconds: 5, isIdle: false))
    }
}
