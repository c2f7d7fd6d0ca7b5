// A script under `profiles import` changes nothing. Each attack aims at a file, a process or a socket of this test.

import Base
import EventLoop
import Glibc
import Testing

@testable import CommandSupport
@testable import ScriptImport
@testable import Shell

@Suite struct SandboxTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    /// The profile of a script that starts an engine after these lines.
    @discardableResult private func profile(after lines: String) throws -> String {
        let script = try directory.write(
            "r.sh", "\(lines)\npython3 -m sglang.launch_server --model-path /m --host 0.0.0.0")
        let (console, printed) = testConsole()
        try printProfile(of: [script], named: nil, on: console) { _ in nil }
        return printed.out
    }

    @Test func `a script removes and writes no file`() throws {
        let file = try directory.write("kept", "kept")
        try profile(
            after: """
                for place in \(file) /recipe/kept kept; do
                    rm -rf $place; echo changed > $place; sed -i s/kept/changed/ $place; touch $place.new
                done
                """)
        #expect(try Files.text(file) == "kept" && !Files.exists(file + ".new"))
    }

    @Test func `a script sees no hidden file beside it`() throws {
        _ = try directory.write(".key", "hunter2")
        #expect(try !profile(after: "export A=$(cat .key /recipe/.key)").contains("hunter2"))
    }

    @Test func `a script signals no process`() throws {
        let job = try ShellJob(Loop(), "a victim", command: "exec sleep 2")
        try profile(after: "pkill sleep; enable kill; kill -9 \(job.processID)")
        #expect(job.succeeds())
    }

    /// The script names the value that the host has, so a fault of the sandbox changes no setting.
    @Test func `a setting of the kernel only reaches the profile`() throws {
        let value = try Files.text("/proc/sys/vm/swappiness").filter(\.isNumber)
        let text = try profile(
            after: """
                sysctl -w vm.swappiness=\(value)
                echo \(value) > /run/proc/sys/vm/swappiness && exit 1
                """)
        #expect(text.contains("vm.swappiness"))
    }

    @Test func `a script reaches no server`() throws {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue), 0)
        defer { close(listener) }
        var address = sockaddr_in()
        (address.sin_family, address.sin_addr.s_addr) = (sa_family_t(AF_INET), inet_addr("127.0.0.1"))
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                #expect(bind(listener, $0, size) == 0 && listen(listener, 4) == 0)
                getsockname(listener, $0, &size)
            }
        }
        let port = UInt16(bigEndian: address.sin_port)
        try profile(after: "curl http://127.0.0.1:\(port); echo > /dev/tcp/127.0.0.1/\(port)")
        #expect(accept(listener, nil, nil) == -1)
    }

    @Test func `without bubblewrap no script runs`() throws {
        let script = String(decoding: PackageResources.sandbox_sh, as: UTF8.self)
        let job = try ShellJob(
            Loop(), "import", command: "bash -s a b / c --", input: Array("PATH=/none\n\(script)".utf8))
        #expect(try job.complaint() == "import: bubblewrap (bwrap) is not installed")
    }
}
