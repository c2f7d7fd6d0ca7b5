// The output for people: tmux runs the program in a real terminal.

import Base
import Glibc
import Testing

extension EndToEnd {
    @Suite struct TerminalTests {
        @Test
        func `the watched status fits the terminal, scrolls, and adapts when its size changes`()
            throws
        {
            try TestCluster.run { cluster in
                let ready = try cluster.waitUntilReady()
                let urls = ["prefill-0", "decode-0"].compactMap { ready.group($0)?.url }
                let socket = cluster.nodes[1].socket
                let terminal = Terminal(
                    columns: 80, rows: 24,
                    running: "\(Command.program) status --watch --socket \(socket)")
                defer { terminal.close() }
                let small = terminal.screen {
                    $0.contains("more lines: scroll with the arrow keys")
                }
                #expect(small.hasPrefix("cluster   end-to-end"), "\(small)")
                // The addresses are complete, so nothing was written over the last column.
                for url in urls { #expect(small.contains("\(url),"), "\(small)") }
                #expect(!small.contains("\(cluster.nodes[3].address)  alive"), "\(small)")
                terminal.press("NPage NPage")
                _ = terminal.screen { !$0.hasPrefix("cluster") && $0.contains("MEMBERS") }
                terminal.resize(columns: 200, rows: 60)
                let large = terminal.screen { $0.contains("MEMBERS") && !$0.contains("more lines") }
                #expect(large.hasPrefix("cluster   end-to-end"), "\(large)")
                for node in cluster.nodes {
                    #expect(large.contains("  \(node.name)  \(node.address)  alive"), "\(large)")
                }
            }
        }
    }
}

/// A program that runs in a terminal of a given size.
private struct Terminal {
    private let name = "glm-agent-test-\(getpid())"

    init(columns: Int, rows: Int, running command: String) {
        tmux("new-session -d -x \(columns) -y \(rows) '\(command)'")
    }

    func press(_ keys: String) { tmux("send-keys \(keys)") }

    func resize(columns: Int, rows: Int) {
        tmux("resize-window -x \(columns) -y \(rows)")
    }

    /// The screen as soon as it meets the condition, or after five seconds.
    func screen(when isWanted: (String) -> Bool) -> String {
        for _ in 0..<50 {
            let text = tmux("capture-pane -p")
            if isWanted(text) { return text }
            usleep(100_000)
        }
        let text = tmux("capture-pane -p")
        Issue.record("the terminal shows something else; Tests/run installs tmux:\n\(text)")
        return text
    }

    func close() { tmux("kill-server") }

    @discardableResult private func tmux(_ words: String) -> String {
        guard let output = popen("tmux -L \(name) -f /dev/null \(words)", "r") else { return "" }
        defer { pclose(output) }
        var bytes: [UInt8] = []
        var byte = fgetc(output)
        while byte != EOF {
            bytes.append(UInt8(truncatingIfNeeded: byte))
            byte = fgetc(output)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
