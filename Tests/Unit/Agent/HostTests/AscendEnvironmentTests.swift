// The environment that the vendor's scripts of a pretend node set in a clean shell.

import Ascend
import Base
import EventLoop
import Glibc
import PretendNode
import Testing

@testable import Host

@Suite(.serialized)
struct AscendEnvironmentTests {
    /// The scripts that the published profile names.
    private static let published = [
        "/usr/local/Ascend/ascend-toolkit/set_env.sh", "/usr/local/Ascend/nnal/atb/set_env.sh",
    ]

    private let loop: Loop

    init() throws { loop = try Loop() }

    private func environment(
        _ node: PretendNode, agent: [String: String] = [:], limit: Duration = timeout
    ) -> AscendEnvironment {
        let runner = CommandRunner(
            loop, root: HostRoot(node.directory),
            environment: ["PATH": "/usr/bin:/bin", "HOME": "/root"].merging(agent) { $1 })
        return AscendEnvironment(runner, limit: limit)
    }

    private func make(
        _ environment: AscendEnvironment, from sources: [String] = published
    ) throws -> Fact<EngineEnvironment> {
        var made: Fact<EngineEnvironment>?
        environment.make(from: sources) { made = $0 }
        #expect(made == nil, "it was told before the call had returned")
        #expect(loop.run(within: timeout) { made != nil })
        return try #require(made)
    }

    private func value(_ name: String, _ made: Fact<EngineEnvironment>) -> String? {
        made.value?.variables.first { $0.name == name }?.value
    }

    @Test(arguments: ["cann", "toolkit", "both"])
    func `both CANN layouts give the same environment, with NNAL's script after CANN's`(layout: String) throws {
        let node = try PretendNode(["layout": layout])
        let made = try make(environment(node))
        let home = try #require(value("ASCEND_HOME_PATH", made))
        #expect(home.hasPrefix("/usr/local/Ascend/"))
        #expect(value("ATB_FOUND_CANN", made) == home)
        #expect(
            value("LD_LIBRARY_PATH", made)
                == "/usr/local/Ascend/nnal/atb/latest/atb/cxx_abi_1/lib:\(home)/lib64:"
                + "/usr/local/Ascend/driver/lib64/driver:")
        #expect(value("PATH", made) == "\(home)/bin:/usr/bin:/bin")
        let first = layout == "cann" ? "cann" : "ascend-toolkit"
        #expect(
            node.sourced
                == [
                    "/usr/local/Ascend/\(first)/set_env.sh",
                    "/usr/local/Ascend/nnal/atb/set_env.sh",
                ].map {
                    layout == "cann" ? $0.replacing("Ascend/cann/", with: "Ascend/cann-8.5.1/") : $0
                })
        #expect(made.value?.missing == [])
    }

    @Test func `from the agent's environment, only variables such as HOME and LANG are inherited`() throws {
        let node = try PretendNode()
        let agent = [
            "LD_LIBRARY_PATH": "/of/the/agent", "HCCL_BUFFSIZE": "1", "https_proxy": "http://x",
            "PYTHONPATH": "/of/the/agent", "LANG": "C.UTF-8", "BASH_ENV": "/of/the/agent",
        ]
        let made = try make(environment(node, agent: agent))
        let names = Set(try #require(made.value).variables.map(\.name))
        #expect(names.isSuperset(of: ["HOME", "LANG", "PATH", "ASCEND_HOME_PATH"]))
        #expect(names.isDisjoint(with: ["HCCL_BUFFSIZE", "https_proxy", "BASH_ENV", "LC_ALL"]))
        #expect(names.isDisjoint(with: ["PWD", "OLDPWD", "SHLVL", "_", "file", "files"]))
        #expect(try #require(made.value).variables.allSatisfy { !$0.value.contains("agent") })
    }

    @Test func `nodes with the same scripts have the same hash, whatever paths their agents use`() throws {
        let node = try PretendNode()
        let one = try make(environment(node))
        let other = try make(environment(node, agent: ["PATH": "/opt/bin:/usr/bin", "HOME": "/x"]))
        #expect(one.value?.snapshot.hash == other.value?.snapshot.hash)
        #expect(one.value?.snapshot == other.value?.snapshot)
        let path = one.value?.snapshot.variables["PATH"]
        #expect(path?.hasPrefix("/usr/local/Ascend/") == true && path?.hasSuffix(":$PATH") == true)
        #expect(one.value?.snapshot.variables["HOME"] == nil)
        let third = try make(environment(PretendNode(["set_env_more": "export HCCL_MORE=1"])))
        #expect(one.value?.snapshot.hash != third.value?.snapshot.hash)
    }

    @Test func `the scripts are sourced once, and again after one has changed`() throws {
        let node = try PretendNode()
        let environment = environment(node)
        for _ in 0..<3 { _ = try make(environment) }
        #expect(node.sourced.count == 2)
        try node.set(["set_env_more": "export HCCL_MORE=1"])
        let made = try make(environment)
        #expect(node.sourced.count == 4)
        #expect(value("HCCL_MORE", made) == "1")
        let length = value("LD_LIBRARY_PATH", made)?.utf8.count
        try node.set(["set_env_more": "export HCCL_MORE=2"])
        #expect(value("LD_LIBRARY_PATH", try make(environment))?.utf8.count == length)
    }

    @Test func `requests that arrive while a script runs get the same result`() throws {
        let node = try PretendNode(["set_env_more": "sleep 0.2"])
        let environment = environment(node)
        var told: [Fact<EngineEnvironment>] = []
        for _ in 0..<3 { environment.make(from: Self.published) { told.append($0) } }
        #expect(loop.run(within: timeout) { told.count == 3 })
        #expect(Set(told).count == 1 && node.sourced.count == 2)
    }

    @Test func `a node without any environment script reports that it has none`() throws {
        let made = try make(environment(PretendNode(["scripts": "0"])))
        #expect(made.gap?.kind == .notInstalled)
        #expect(made.gap?.subject.contains("set_env.sh") == true)
        #expect(try make(environment(PretendNode()), from: []).gap?.kind == .notAsked)
    }

    @Test func `a missing script is reported, and the others are sourced`() throws {
        let node = try PretendNode()
        try Files.remove(node.directory + "/usr/local/Ascend/nnal/atb/set_env.sh")
        let made = try make(environment(node))
        #expect(made.value?.missing == ["/usr/local/Ascend/nnal/atb/set_env.sh"])
        let own = try make(environment(node), from: Self.published + ["/opt/own.sh"])
        #expect(own.value?.missing.last == "/opt/own.sh" && value("ASCEND_HOME_PATH", own) != nil)
    }

    @Test func `a script that hangs is stopped, and is tried again on the next request`() throws {
        let node = try PretendNode(["set_env_more": "sleep 30"])
        let environment = environment(node, limit: .milliseconds(400))
        #expect(try make(environment).gap?.kind == .timedOut)
        try node.set(["set_env_more": ""])
        // On a busy host a healthy script may also take longer than this short limit.
        let deadline = loop.now + timeout
        while try make(environment).value == nil { try #require(loop.now < deadline) }
    }

    @Test func `a script that ends the shell is reported with its exit code`() throws {
        let node = try PretendNode(["set_env_more": "exit 3"])
        #expect(try make(environment(node)).gap?.detail == "the shell exited with code 3")
    }
}
