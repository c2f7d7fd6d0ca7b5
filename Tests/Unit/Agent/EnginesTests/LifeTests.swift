// How an engine starts and ends by itself, and its command and environment.

import Base
import EventLoop
import Glibc
import Planning
import Supervision
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct Life {
        @Test(arguments: [
            ("exit 0", Supervision.ExitStatus.code(0)), ("exit 3", .code(3)),
            ("exit 255", .code(255)),
            ("kill -KILL $$", .signal(9)), ("kill -ABRT $$", .signal(6)),
        ])
        func `the exit code or signal of the engine is reported exactly`(script: String, status: Supervision.ExitStatus)
            throws
        {
            let bench = try Workbench()
            bench.launch(script: "ulimit -c 0; echo one; echo two >&2; \(script)")
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(status, logTail: ["one", "two"]))
            #expect(bench.leftovers.isEmpty)
        }

        @Test func `a shard that is forgotten while it runs is stopped`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart() && bench.run { !bench.pids.isEmpty })
            bench.host.forget(bench.shard)
            #expect(bench.runToEnd())
            #expect(bench.end == .stopped(.signal(SIGTERM)))
        }

        @Test func `a shard that is launched while it runs keeps its process`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart() && bench.run { !bench.pids.isEmpty })
            bench.launch(script: "exit 3")
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
            #expect(bench.end == .stopped(.signal(SIGTERM)) && bench.pids == [bench.startedProcess])
        }

        @Test func `a long last line is shortened, so that the end fits into the agreed log`() throws {
            let bench = try Workbench()
            bench.launch(script: "head -c 3000000 /dev/zero | tr '\\0' x; exit 1")
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(1), logTail: [String(repeating: "x", count: 1999) + "…"]))
        }

        @Test func `the reported process number is that of the engine, not of a shell`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart() && bench.run { !bench.pids.isEmpty })
            #expect(bench.pids == [bench.startedProcess])
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
            #expect(bench.end == .stopped(.signal(SIGTERM)))
        }

        @Test func `when the engine ends, its child processes are ended too`() throws {
            let bench = try Workbench()
            bench.launch(script: Script.stubbornTree + "exit 5")
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(5), logTail: []))
            #expect(bench.pids.count == 4)
            #expect(bench.livingPids.isEmpty)
            #expect(bench.leftovers.isEmpty)
        }

        @Test func `the error for a missing program names it`() throws {
            let bench = try Workbench()
            bench.host.launch(bench.shard, bench.spec(["/no/such/engine"]), .command([]))
            #expect(bench.runToEnd())
            let reason = "start /no/such/engine: no such file or directory (ENOENT)"
            #expect(bench.end == .exited(.notStarted(reason), logTail: []))
            #expect(bench.startedProcess == nil)
        }

        @Test func `an engine starts without a missing file to source, and its log says so`() throws {
            let bench = try Workbench()
            let spec = bench.spec(["/bin/true"], source: ["/no/such/set_env.sh"])
            bench.host.launch(bench.shard, spec, .command([]))
            #expect(bench.runToEnd())
            let line = "glm-agent: warning: /no/such/set_env.sh cannot be read; the engine starts without it"
            #expect(bench.end == .exited(.code(0), logTail: [line]))
        }

        @Test func `a stop does not wait for a shim that is slow to start`() throws {
            let bench = try Workbench()
            var events: [ShardEvent] = []
            // It ends when the test removes the directory of the shard.
            let slow = ["/bin/sh", "-c", "while [ -d \"$1\" ]; do sleep 0.1; done"]
            let host = try ShardHost(bench.loop, stateDirectory: bench.state, launcher: slow) {
                events.append($1)
            }
            defer { host.close() }
            host.acknowledgeLimit = .milliseconds(200)
            host.launch(bench.shard, bench.spec(["/bin/true"]), .command([]))
            #expect(!bench.loop.run(within: .seconds(1)) { !events.isEmpty })
            host.stop(bench.shard, grace: .seconds(1))
            #expect(bench.loop.run(within: .seconds(20)) { !events.isEmpty })
        }

        @Test func `a shim that cannot start is reported`() throws {
            let bench = try Workbench()
            let host = try ShardHost(
                bench.loop, stateDirectory: bench.state, launcher: ["/no/such/agent"]
            ) { _, event in
                guard case .failed(let reason) = event else { return }
                #expect(reason.contains("/no/such/agent"))
                bench.loop.stop()
            }
            var isDone = false
            host.launch(bench.shard, bench.spec(["/bin/true"]), .sglang)
            isDone = bench.run { Files.exists(bench.directory.shimLogFile) }
            #expect(isDone)
            bench.loop.run()
        }

        @Test func `a shard directory can be used for only one launch`() throws {
            let bench = try Workbench()
            bench.launch(script: "exit 0")
            #expect(bench.runToEnd())
            try bench.replaceHost()
            bench.launch(script: "exit 0")
            #expect(bench.runToEnd())
            guard case .failed(let reason) = bench.end else {
                Issue.record("launched twice: \(bench.events)")
                return
            }
            #expect(reason.contains("EEXIST"))
        }

        @Test func `an engine gets exactly the specified environment`() throws {
            setenv("GLM_TEST_KEPT", "kept", 1)
            setenv("GLM_TEST_UNSET", "not wanted", 1)
            setenv("ALL_PROXY", "socks5://nowhere", 1)
            defer {
                unsetenv("ALL_PROXY")
                unsetenv("GLM_TEST_KEPT")
                unsetenv("GLM_TEST_UNSET")
            }
            let bench = try Workbench()
            let sourced = bench.state + "/it's set_env.sh"
            try writeText(
                """
                export SOURCED="args:$#:${GLM_TEST_UNSET-gone}" BOTH=sourced
                sleep 0.2 &
                false
                """, to: sourced)
            let words = ["a b", "$HOME", "'q'", "", "--flag=1"]
            let spec = bench.spec(
                ["/bin/bash", "-c", #"env -0 > "$1"; shift; printf '%s\n' "$@""#, "bash"]
                    + [bench.state + "/dump"] + words,
                environment: [
                    NamedValue("BOTH", "set"), NamedValue("LITERAL", "$HOME 'x'"),
                    NamedValue("TWICE", "1"), NamedValue("TWICE", "2"),
                ],
                unset: ["GLM_TEST_UNSET", "http_proxy"], source: [sourced])
            bench.host.launch(bench.shard, spec, .sglang)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(0), logTail: words))
            let variables = Set(try readText(bench.state + "/dump").split(separator: "\0").map(String.init))
            for wanted in [
                "GLM_TEST_KEPT=kept", "SOURCED=args:0:gone", "BOTH=set", "LITERAL=$HOME 'x'",
                "TWICE=2", "GLM_AGENT_SHARD=decode-0.g3.r1", "GLM_AGENT_GROUP=decode-0",
                "GLM_AGENT_GENERATION=3", "GLM_AGENT_STATE=\(bench.state)",
            ] {
                #expect(variables.contains(wanted))
            }
            #expect(!variables.contains { $0.hasPrefix("GLM_TEST_UNSET=") })
            #expect(!variables.contains { $0.hasPrefix("ALL_PROXY=") }, "a proxy, too")
        }

        @Test
        func `an engine with its own base environment inherits no variable and sources no file`() throws {
            setenv("GLM_TEST_KEPT", "kept", 1)
            defer { unsetenv("GLM_TEST_KEPT") }
            let bench = try Workbench()
            let spec = bench.spec(
                ["/bin/bash", "-c", "env -0 > \(bench.state)/dump"],
                environment: [NamedValue("BOTH", "set")], unset: ["OF_BASE"],
                source: ["/no/such/set_env.sh"])
            let base = [
                NamedValue("PATH", "/usr/bin:/bin"), NamedValue("BOTH", "base"),
                NamedValue("LD_LIBRARY_PATH", "/usr/local/Ascend/cann/lib64"),
                NamedValue("OF_BASE", "x"), NamedValue("LINES", "a\nb='c'"),
            ]
            bench.host.launch(bench.shard, spec, .sglang, base: base)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(0), logTail: []))
            let variables = try readText(bench.state + "/dump").split(separator: "\0")
                .map(String.init).filter { !$0.hasPrefix("GLM_AGENT_") }
            #expect(
                Set(
                    variables.filter { variable in
                        !["PWD=", "SHLVL=", "_="].contains { variable.hasPrefix($0) }
                    }) == [
                        "PATH=/usr/bin:/bin", "BOTH=set", "LINES=a\nb='c'",
                        "LD_LIBRARY_PATH=/usr/local/Ascend/cann/lib64",
                    ])
        }

        @Test func `an engine is found on a search path that extends the sourced one`() throws {
            let bench = try Workbench()
            let sourced = bench.state + "/set_env.sh"
            try writeText("export PATH=/sourced; unset EMPTY", to: sourced)
            let spec = bench.spec(
                ["sh", "-c", "echo $PATH $EMPTY"],
                environment: [
                    NamedValue("PATH", "{inherited}:/bin"), NamedValue("EMPTY", "/a:{inherited}"),
                ], source: [sourced])
            bench.host.launch(bench.shard, spec, .sglang)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(0), logTail: ["/sourced:/bin /a"]))
        }

        @Test func `the engine inherits no open file of the shim`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec ls -1 /proc/self/fd")
            #expect(bench.runToEnd())
            // File 3 is the directory that ls itself has open.
            #expect(bench.end == .exited(.code(0), logTail: ["0", "1", "2", "3"]))
        }

        @Test func `the rehearsal engine gets the published command and sources no file`() throws {
            let bench = try Workbench()
            let spec = bench.spec(["python3", "-m", "sglang"], source: ["/no/such/set_env.sh"])
            bench.host.launch(bench.shard, spec, .rehearsal)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(0), logTail: ["rehearsal-engine python3 -m sglang"]))
        }

        @Test func `an operator's own program gets the published command`() throws {
            let bench = try Workbench()
            bench.host.launch(bench.shard, bench.spec(["python3", "-m"]), .command(["/bin/echo", "run"]))
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.code(0), logTail: ["run python3 -m"]))
        }
    }
}

enum Script {
    /// Starts three processes that ignore SIGTERM: a child, a child in its own session, and an orphan in its own
    /// session. Continues when all three are recorded.
    static let stubbornTree = """
        bash -c 'trap "" TERM; note; while :; do sleep 0.05; done' &
        setsid bash -c 'trap "" TERM; note; while :; do sleep 0.05; done' &
        (setsid bash -c 'trap "" TERM; note; while :; do sleep 0.05; done' &)
        while [ "$(wc -l < "$(dirname "$GLM_AGENT_STATE/x")/pids")" -lt 4 ]; do sleep 0.02; done

        """
}
