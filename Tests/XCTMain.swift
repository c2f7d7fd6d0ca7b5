// The entry point of the test program. Without this file, SwiftPM indexes all sources and searches the index for XCTest
// cases. That takes about twenty seconds, and the project has no such cases.

import Testing

@main enum TestProgram {
    static func main() async { await __swiftPMEntryPoint() as Never }
}
