// The entry point of the test program. Without this file, SwiftPM indexes all sources and searches the index for XCTest
// cases. That takes about twenty seconds, and the project has no such cases.

import Glibc
import Testing

@main enum TestProgram {
    static func main() async {
        // SwiftPM takes a program with its own entry point for one of XCTest, and starts it without arguments.
        if CommandLine.arguments.count == 1 { runAllSuites() }
        if CommandLine.arguments.contains("--dump-tests-json") {
            print("To select tests, run `Tests/run only TEXT`.")
            exit(2)
        }
        await __swiftPMEntryPoint() as Never
    }

    /// Suites with real processes and ports cannot all run at once in one process. Support/suites.py divides them.
    private static func runAllSuites() -> Never {
        let script = #"exec "${0%/*}/Support/suites.py" "${1%/*}""#
        let words: [String] = ["sh", "-c", script, #filePath, CommandLine.arguments[0]]
        execv("/bin/sh", words.map { strdup($0) } + [nil])
        perror("/bin/sh")
        exit(1)
    }
}
