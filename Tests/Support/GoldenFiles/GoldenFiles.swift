// Compares the output of a test with a recorded file.

import Glibc
public import Testing

/// The directory of the repository, derived from the path of this file.
public let repository = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

/// Compares a text with a recorded file. `UPDATE_GOLDEN=1 swift test` records it again. Review the change afterwards.
public func expectGolden(_ text: String, _ path: String, sourceLocation: SourceLocation = #_sourceLocation) {
    let file = "\(repository)/\(path)"
    if getenv("UPDATE_GOLDEN") != nil {
        guard let stream = fopen(file, "w") else {
            Issue.record("cannot write \(file)", sourceLocation: sourceLocation)
            return
        }
        fputs(text, stream)
        fclose(stream)
        return
    }
    #expect(
        text == readText(file), "differs from \(path); UPDATE_GOLDEN=1 swift test records it anew",
        sourceLocation: sourceLocation)
}

/// The content of a file. Empty if there is none.
public func readText(_ path: String) -> String {
    guard let stream = fopen(path, "r") else { return "" }
    defer { fclose(stream) }
    var bytes: [UInt8] = []
    var byte = fgetc(stream)
    while byte != EOF {
        bytes.append(UInt8(truncatingIfNeeded: byte))
        byte = fgetc(stream)
    }
    return String(decoding: bytes, as: UTF8.self)
}
