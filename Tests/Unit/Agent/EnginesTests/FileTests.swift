// The formats of the files, and the names of the directories.

import Base
import Glibc
import Planning
import Supervision
import Testing

@testable import Engines
@testable import Host

extension EnginesTests {
    @Suite struct Forms {
        @Test(arguments: ["prefill-0.g3.r1", "a.g1.r1.g22.r0", "router.g18446744073709551615.r0"])
        func `a directory name is parsed to the same shard`(name: String) {
            #expect(ShardID(directoryName: name)?.description == name)
        }

        @Test(arguments: [
            "", ".g1.r1", "a", "a.g1", "a.r1", "a.g1.r", "a.g.r1", "a.g01.r1", "a.g+1.r1",
            "a.g1.r1.new", "a.r1.g1",
        ])
        func `other directory names belong to no shard`(name: String) {
            #expect(ShardID(directoryName: name) == nil)
        }

        @Test(arguments: [EngineKind.sglang, .rehearsal, .command([]), .command(["a", "b c"])])
        func `a launch file is parsed to the same launch`(engine: EngineKind) throws {
            let shard = ShardID(group: GroupName("prefill-1"), generation: Generation(7), rank: .master)
            let spec = LaunchSpec(
                node: NodeID("n1"), group: shard.group, role: .prefill, rank: .master,
                environment: [
                    NamedValue("A", "1"), NamedValue("A", "ü\"\n"),
                ],
                unset: ["x"], source: ["/s.sh"], argv: ["python3", "", "-m"],
                host: Planning.HostTuning(sysctl: [NamedValue("vm.x", "0")], governor: "performance")
            )
            let launch = ShardLaunch(
                shard: shard, spec: spec, engine: engine, stateDirectory: "/var/lib/x",
                launcher: ["/usr/bin/glm-agent"], graceMilliseconds: 1500,
                logLimits: LogLimits(fileBytes: 10, files: 2))
            let text = Record(launch).json.pretty
            #expect(try read(text) == launch)
            let newer = text.split(separator: "\"version\": 1").joined(separator: "\"version\": 2")
            #expect(throws: JSONMismatch.self) { try read(newer) as ShardLaunch }
        }

        private func read<Value: JSONInlined>(_ text: String) throws -> Value {
            try Record(json: JSONValue(parsing: text)).value
        }

        @Test(arguments: [
            nil, Supervision.ExitStatus.code(0), .code(255), .signal(9), .notStarted("why \"x\""),
            .unknown,
        ])
        func `a status file is parsed to the same status`(exit: Supervision.ExitStatus?) throws {
            let engine = ProcessIdentity(processID: 4711, startTicks: 99, boot: "b")
            var status = ShimStatus(since: WallTime(millisecondsSinceEpoch: 123))
            status.phase = .ending
            status.exit = exit
            status.endedAt = exit.map { _ in EndTime(microsecondsSinceEpoch: 7) }
            status.engine = exit == nil ? engine : nil
            status.remaining = [1, 2]
            status.isStopRequested = exit == .unknown
            #expect(try read(Record(status).json.compact) == status)
        }

        @Test(arguments: ["{}", "[]", #"{"stop":{}}"#, #"{"stop_within_milliseconds":-1}"#])
        func `an invalid request to the shim is refused`(text: String) throws {
            #expect(ShimRequest(line: text) == nil)
        }

        @Test func `only one process can claim a shard directory`() throws {
            let bench = try Workbench()
            let directory = ShardDirectory(path: bench.state)
            #expect(ShimClaim.read(from: directory) == nil)
            let identity = try #require(ProcessIdentity.current)
            try ShimClaim(shim: identity).make(in: directory)
            #expect(throws: (any Error).self) { try ShimClaim.abandoned.make(in: directory) }
            #expect(ShimClaim.read(from: directory) == ShimClaim(shim: identity))
        }

        @Test func `a state directory whose path is too long for a socket is refused`() throws {
            let state = "/tmp/" + String(repeating: "x", count: 90)
            let bench = try Workbench()
            var events: [ShardEvent] = []
            let host = try ShardHost(
                bench.loop, stateDirectory: state, launcher: [Workbench.helper]
            ) { events.append($1) }
            defer { rmdir(state + "/shards"); rmdir(state) }
            host.launch(bench.shard, bench.spec(["/bin/true"]), .sglang)
            #expect(bench.run { !events.isEmpty })
            guard case .failed(let reason) = events.first else {
                Issue.record("told \(events)")
                return
            }
            #expect(reason.contains("too long"))
        }
    }
}
