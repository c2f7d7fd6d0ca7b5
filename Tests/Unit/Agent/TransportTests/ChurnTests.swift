import Base
import EventLoop
import Glibc
import Testing
import Transport

extension TransportTests {
    @Suite struct Churn {
        /// `GLM_TEST_CONNECTIONS` sets another number. The sanitizer run uses ten thousand.
        private static var connections: Int {
            getenv("GLM_TEST_CONNECTIONS").flatMap { Int(String(cString: $0)) }
                ?? (getenv("GLM_TEST_NIGHTLY") == nil ? 300 : 1000)
        }

        @Test
        func `repeated connections leave no open file and no memory behind`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (stays, comes) = (pair[0], pair[1])
            try stays.start(loop, peers: [comes])
            // After one fifth of the connections, the process has everything that it keeps permanently.
            try churn(Self.connections / 5, of: comes, with: stays, on: loop)
            let before = Usage.now()
            try churn(Self.connections * 4 / 5, of: comes, with: stays, on: loop)
            let after = Usage.now()
            // An attempt to connect may be under way. A leak would show hundreds of times.
            #expect(after.descriptors < before.descriptors + 10)
            // One TLS session takes about 20 KiB, so a hundred leaked sessions would be visible.
            #expect(
                after.residentPages - before.residentPages < 512,
                "\(before.residentPages) pages before, \(after.residentPages) after")
        }

        private func churn(_ count: Int, of comes: Agent, with stays: Agent, on loop: Loop) throws {
            for round in 0..<count {
                try comes.start(loop, peers: [stays])
                try #require(
                    loop.run(within: timeout) {
                        comes.isConnected(to: stays) && stays.isConnected(to: comes)
                    }, "connection \(round) was not made")
                comes.transport?.close()
                comes.transport = nil
                try #require(
                    loop.run(within: timeout) { !stays.isConnected(to: comes) },
                    "the end of connection \(round) was not noticed")
                for agent in [comes, stays] { agent.forget() }
            }
        }
    }
}

/// The open files and the memory of this process.
private struct Usage {
    let descriptors: Int
    let residentPages: Int

    static func now() -> Usage {
        Usage(descriptors: openDescriptors(), residentPages: residentPages())
    }

    private static func openDescriptors() -> Int {
        guard let directory = opendir("/proc/self/fd") else { return -1 }
        defer { closedir(directory) }
        var count = 0
        while readdir(directory) != nil { count += 1 }
        return count
    }

    /// The second number of `/proc/self/statm` (proc(5)): resident pages.
    private static func residentPages() -> Int {
        guard let file = fopen("/proc/self/statm", "r") else { return -1 }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 128)
        guard fgets(&line, Int32(line.count), file) != nil else { return -1 }
        let numbers = String(decoding: line.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        return Int(numbers.split(separator: " ").dropFirst().first ?? "") ?? -1
    }
}
