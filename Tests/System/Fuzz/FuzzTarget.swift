// The table of everything that reads foreign bytes. `FuzzTests` and libFuzzer both use it.
//
// An input is the name of a decoder, a line feed, and the bytes for that decoder. So one file is enough to repeat a
// fault.

import Base
import EventLoop

/// Decoders that share one run of the fuzzer.
struct FuzzTarget: Sendable {
    let name: String
    let decoders: [FuzzedDecoder]

    static let all = [frames, logFiles, yaml, http, toolOutput, engineLogs, nodeAnswers]
}

/// Production code that reads bytes, with the code that uses the result.
struct FuzzedDecoder: Sendable {
    let name: String
    /// Valid inputs, from which the others are made.
    let seeds: @Sendable () throws -> [[UInt8]]
    /// Throws if the bytes are refused. It must never end the process.
    let read: @Sendable ([UInt8]) throws -> Void

    static let all = FuzzTarget.all.flatMap(\.decoders)

    func input(_ bytes: [UInt8]) -> [UInt8] { Array("\(name)\n".utf8) + bytes }

    /// Divides an input. Returns nil if its first line names no decoder.
    static func of(input: [UInt8]) -> (decoder: FuzzedDecoder, bytes: [UInt8])? {
        let name = input.prefix { $0 != UInt8(ascii: "\n") }
        let decoder = all.first { $0.name.utf8.elementsEqual(name) }
        return decoder.map { ($0, Array(input.dropFirst(name.count + 1))) }
    }
}

extension FuzzedDecoder {
    init(
        _ name: String, texts: @escaping @Sendable () throws -> [String],
        read: @escaping @Sendable (String) throws -> Void
    ) {
        self.init(
            name: name, seeds: { try texts().map { Array($0.utf8) } },
            read: { try read(String(decoding: $0, as: UTF8.self)) })
    }
}

/// The files of the repository that serve as seeds.
enum Repository {
    static let root = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

    static func text(_ path: String) throws -> String { try Files.text("\(root)/\(path)") }

    /// The recorded output of tools, by the beginning of the file name.
    static func fixtures(_ prefixes: String...) throws -> [String] {
        let directory = "Tests/Unit/Ascend/AscendTests/Fixtures"
        return try Files.list("\(root)/\(directory)").map(\.name).sorted()
            .filter { name in prefixes.contains { name.hasPrefix($0) } }
            .map { try text("\(directory)/\($0)") }
    }

    /// The wire vectors of one rule of the CDDL.
    static func vectors(_ rule: String) throws -> [[UInt8]] {
        let directory = "Protocols/vectors/wire"
        return try Files.list("\(root)/\(directory)").map(\.name).sorted()
            .flatMap { try JSONValue(parsing: text("\(directory)/\($0)")).arrayValue ?? [] }
            .filter { $0["rule"]?.stringValue == rule }
            .map { vector in
                let digits = (vector["hex"]?.stringValue ?? "").compactMap(\.hexDigitValue)
                return stride(from: 1, to: digits.count, by: 2).map {
                    UInt8(digits[$0 - 1] * 16 + digits[$0])
                }
            }
    }
}
