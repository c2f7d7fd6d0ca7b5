// A short run of every fuzz target, with the same inputs each time. `Tests/run fuzz` is the long run.

import Base
import EventLoop
import Glibc
import Testing

@testable import Fuzz

@Suite(.serialized) struct ShortRunTests {
    @Test(arguments: FuzzTarget.all.map(\.name))
    func `no changed input ends the process`(target: String) throws {
        // A trap ends all tests. So the input is saved before it is read.
        let file = "\(Repository.root)/.build/last-fuzz-input"
        let advice = "    if this crashes, repeat the input: Tests/run fuzz \(file)\n"
        _ = write(STDERR_FILENO, advice, advice.utf8.count)
        let saved = try OpenFile(file, .append)
        func isAccepted(_ bytes: [UInt8], by decoder: FuzzedDecoder) throws -> Bool {
            try saved.truncate(toBytes: 0)
            try saved.write(decoder.input(bytes))
            return (try? decoder.read(bytes)) != nil
        }

        var mutator = Mutator(seed: 1)
        let decoders = try #require(FuzzTarget.all.first { $0.name == target }).decoders
        for decoder in decoders {
            let seeds = try decoder.seeds()
            let first = try #require(seeds.first, "\(decoder.name) has no seed")
            #expect(try isAccepted(first, by: decoder), "\(decoder.name) refuses its first seed")
            let count = 60 / decoders.count
            for number in 0..<count {
                let seed = seeds[number * seeds.count / count]
                _ = try isAccepted(mutator.changed(seed), by: decoder)
            }
        }
    }
}
