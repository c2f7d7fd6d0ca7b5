// A console that stores its output, and comparisons with recorded files.

import Glibc
import Testing

@testable import AgentCLI

/// The output of a command.
final class Printed {
    var out = ""
    var complaints = ""
}

/// A console that prints to memory. Without a size, it behaves like a pipe.
func testConsole(terminal: TerminalSize? = nil) -> (Console, Printed) {
    let printed = Printed()
    let console = Console(hasColour: terminal != nil, size: { _ in terminal }) { text, descriptor in
        if descriptor == STDOUT_FILENO { printed.out += text } else { printed.complaints += text }
    }
    return (console, printed)
}

/// Runs a command line in this process.
func runLine(_ line: String) -> (ExitCode, Printed) {
    let (console, printed) = testConsole()
    let code = runCommandLine(line.split(separator: " ").map(String.init), on: console)
    return (code, printed)
}

/// The directory of the repository, derived from the path of this file.
let repository = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

/// Compares a text with a recorded file. `UPDATE_GOLDEN=1 swift test` records it again. Review the change afterwards.
func expectGolden(_ text: String, _ path: String, sourceLocation: SourceLocation = #_sourceLocation) {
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
func readText(_ path: String) -> String {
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
