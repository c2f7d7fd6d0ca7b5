// The agent refuses a configuration that other users can change.

import Base
import EventLoop
import Glibc
import Testing
import YAML

@testable import AgentRuntime

@Suite struct TrustedFileTests {
    /// Loads `link.yaml`, which leads to `above/etc/agent.yaml`, after one `chmod`. The result is the error.
    private func refusal(after mode: UInt32, of name: String) throws -> String {
        var template = Array("/tmp/glm-trusted-XXXXXX".utf8CString)
        let root = try template.withUnsafeMutableBufferPointer {
            String(cString: try #require($0.baseAddress.flatMap { mkdtemp($0) }))
        }
        let directories = ["above", "above/etc"]
        let files = ["above/etc/agent.yaml": "profile_file: own.yaml\n", "own.yaml": "name: own\n"]
        defer {
            for name in Array(files.keys) + ["link.yaml"] + ["above/etc", "above", ""] {
                remove("\(root)/\(name)")
            }
        }
        for name in directories { mkdir("\(root)/\(name)", 0o755) }
        for (name, text) in files {
            try Files.replace("\(root)/\(name)", with: Array(text.utf8), permissions: 0o644)
        }
        symlink("above/etc/agent.yaml", "\(root)/link.yaml")
        try #require(chmod("\(root)/\(name)", mode) == 0)
        // The files are not complete, so there are always other errors.
        let error = try #require(throws: ConfigurationError.self) {
            try AgentConfiguration.load("\(root)/link.yaml")
        }
        return "\(error)".split(separator: " ").map {
            $0.hasPrefix(root) ? "ROOT" + $0.dropFirst(root.count) : String($0)
        }.joined(separator: " ")
    }

    @Test(arguments: ["above/etc/agent.yaml", "own.yaml", "above/etc", "above", ""])
    func `a file that everybody can write or replace is refused, with the remedy`(name: String) throws {
        let text = try refusal(after: 0o777, of: name)
        #expect(text.contains("run: chmod go-w ROOT" + (name.isEmpty ? "" : "/\(name)")))
    }

    @Test(arguments: [("above/etc/agent.yaml", 0o664), ("above", 0o775), ("above/etc", 0o1777)])
    func `the owner's group and a directory like tmp are accepted`(name: String, mode: Int) throws {
        #expect(try !refusal(after: UInt32(mode), of: name).contains("chmod"))
    }
}
