// Inputs that once ended the process, or kept it busy for minutes.

import Ascend
import Base
import CBOR
import Consensus
import Doctor
import Planning
import Profiles
import StateStore
import Supervision
import Testing
import WireProtocol
import YAML

@testable import ClusterState
@testable import Engines
@testable import Fuzz
@testable import HTTP
@testable import Node
@testable import Storage

private func read(_ name: String, _ text: String) throws {
    try #require(FuzzedDecoder.all.first { $0.name == name }).read(Array(text.utf8))
}

private func repeated(_ text: String, _ count: Int) -> String {
    String(repeating: text, count: count)
}

@Suite(.serialized) struct FoundFaultTests {
    // MARK: Output of tools

    @Test func `a map of chips with one column leaves the dies as the table has them`() throws {
        let found = try ToolOutput.examination(answering: "-m", with: "NPU ID\n0\n")
        #expect(found.inventory.dies.value?.map(\.id.value) == Array(0..<8))
    }

    @Test(arguments: ["-1", "9223372036854775807", "1"])
    func `a table with an impossible or repeated die is unreadable`(id: String) throws {
        let table = try Repository.fixtures("info-a3-25").joined()
            .replacing(/\| 0 +0 +\| 0000/, with: "| 0 \(id) | 0000", maxReplacements: 1)
        try read("info", table)
        let found = try ToolOutput.examination(answering: "info", with: table)
        #expect(found.inventory.dies.gap?.kind == .unreadable)
    }

    @Test(arguments: ToolOutput.questions.map(\.word))
    func `each answer that makes no sense is one finding`(question: String) throws {
        let found = try ToolOutput.examination(answering: question, with: "nonsense")
        let cluster = ClusterExamination(nodes: [ExaminedNode(NodeID("a"), .examined(found))])
        let findings = DoctorReport(of: cluster).findings.map(\.evidence)
        #expect(findings.filter { $0.contains("nonsense") }.uniqued.count == 1)
    }

    @Test func `long output of a tool does not make a long inventory`() throws {
        let long = repeated("x ", 100_000)
        let table = try Repository.fixtures("info-a3-25").joined()
        for (word, text) in [
            ("info", table.replacing("| OK ", with: "| \(long)")),
            ("info", table + repeated("| 0 0 | 7 | python | 300 |\n", 5000)),
            ("health", "Health : OK\nError Code : \(long)"),
            ("-link", "link status: \(long)"),
        ] {
            let found = try ToolOutput.examination(answering: word, with: text)
            #expect(found.inventory.json.compact.utf8.count < 100_000, "\(word)")
        }
    }

    // MARK: Messages of peers

    @Test(arguments: [
        "id", "cards", "count", "bytes", "used_megabytes",
    ])
    func `the doctor survives the largest number in the answer of a node`(field: String) throws {
        let number = try Regex("\"\(field)\":[0-9]+")
        let text = try DoctorAnswers().json.compact
        try #require(text.contains(number))
        try? read("examination", text.replacing(number, with: "\"\(field)\":\(Int.max)"))
    }

    /// Installs a changed copy of the agreed state, kills engines, and lets another node lead.
    private func install(_ change: (inout ReplicatedState) throws -> Void) throws {
        var state = try ServingCluster.start.machine(0).state
        try change(&state)
        try Step.run([
            Step(kind: .snapshot, value: state.encoded), .newLeader, Step(kind: .kill, node: 1),
            Step(kind: .kill, node: 2),
        ])
    }

    @Test func `a snapshot with the largest counters ends no agent`() throws {
        try install { state in
            for index in state.groups.indices {
                var end = End(.failure, revision: .max, at: state.lastStamp.time)
                end.count = index % 2 == 0 ? .max : 1 << 39
                state.groups[index].ends.add(end)
                state.groups[index].restarts = .max
            }
        }
    }

    @Test func `a snapshot in which generation 0 runs ends no agent`() throws {
        try install { $0.groups[0].generation = .none }
    }

    @Test func `a plan that no node can read is made again, and ends no agent`() throws {
        var cluster = ServingCluster.start
        cluster.pass(.seconds(3))
        try Step(kind: .rows, value: [Write("plan", [0xFF])].encoded).happen(in: &cluster)
        try Step.newLeader.happen(in: &cluster)
        // The leader first waits for one with a newer program.
        cluster.pass(.seconds(40))
        let replica = try cluster.machine(1).agreed.replica
        #expect(replica.state.plan != nil && replica.unusable.isEmpty)
        cluster.askEverything()
    }

    @Test func `a plan without the ports of its profile ends no agent`() throws {
        let state = try ServingCluster.start.machine(0).state
        var groups = state.plan?.groups ?? []
        for index in groups.indices { groups[index].distInit = nil }
        let plan = Plan(epoch: state.epoch.next, groups: groups, spares: [])
        try Step.run([.agreed { $0.replan(plan, $1) }])
    }

    @Test func `a profile that lacks the roles of the plan ends no agent`() throws {
        let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-16p-in3k5-out1k5-50ms")
        let mixed = Deployment(profile: profile, modelPath: "/w", engine: .sglang)
        try Step.run([.agreed { $0.apply(.apply(mixed, .atOnce), $1) }])
    }

    @Test func `a finding about the largest die ends no agent`() throws {
        let finding = GateFinding(.unknown, .dies, node: nil, dies: [DieID(.max)], evidence: "")
        let group = GroupSummary(group: GroupName("decode-0"), condition: .ready, gate: [finding])
        let view = WireMessage.view(LeaderView(groups: [group], reports: [], voters: 4))
        try Step.run([Step(kind: .frame, node: 1, value: view.frame)])
    }

    @Test(arguments: [7, UInt64(Int64.max)])
    func `a reported generation is taken over only if it has successors`(generation: UInt64) throws {
        var cluster = ServingCluster.start
        let sender = try cluster.machine(1)
        let shard = ShardID(group: GroupName("g"), generation: Generation(generation), rank: .master)
        let report = NodeReport(
            node: sender.configuration.local, applied: sender.appliedIndex,
            shards: [ShardReport(shard: shard, state: .stopped, processID: nil, since: sender.wall)]
        )
        cluster.send(WireMessage.report(report).frame, from: 1, to: 0)
        cluster.pass(.milliseconds(200))
        let agreed = try cluster.machine(0).state.record(of: shard.group).generation
        #expect(agreed.value == (generation == 7 ? 7 : 0))
    }

    @Test func `a duration at the limit of nanoseconds is cut off`() {
        #expect(Duration.milliseconds(9_223_372_036_900).nanoseconds == 9_223_372_036_000_000_000)
    }

    @Test func `a report is read only up to its limits`() throws {
        let report = NodeReport(
            node: NodeID("a"), applied: .zero, shards: [], notes: (0..<5000).map { .missingScript(path: "\($0)") })
        #expect(try NodeReport(decoding: report.encoded).notes.count == 256)
    }

    @Test func `a peer cannot ask for a log outside the directory of shards`() {
        #expect(ShardID(directoryName: "../../other/decode-0.g1.r0") == nil)
    }

    // MARK: Files of the agent

    @Test(arguments: [(2, 1), (9, 1)])
    func `a log whose terms fall is damaged`(terms: (UInt64, UInt64)) throws {
        let entries = [terms.0, terms.1].enumerated().map {
            LogEntry(index: LogIndex(UInt64($0 + 1)), term: Term($1), payload: .leadership)
        }
        let request = PersistRequest(
            token: PersistToken(0), entries: entries, hardState: HardState(term: Term(5), votedFor: nil))
        #expect(throws: StorageError.self) {
            try startFromLog(logFile([WriteAheadLogRecord(request)]))
        }
    }

    @Test func `a log whose snapshot is no state is damaged`() {
        let request = PersistRequest(
            token: PersistToken(0), snapshot: Snapshot(index: LogIndex(1), term: .zero, state: [1]))
        #expect(throws: StorageError.self) {
            try startFromLog(logFile([WriteAheadLogRecord(request)]))
        }
    }

    // MARK: Requests, and answers of engines

    /// The agent converts the seconds to 32 bits.
    @Test func `a drill freezes the asked agent itself for at most a minute`() throws {
        var machine = try ServingCluster.start.machine(1)
        var actions: [NodeAction] = []
        let drill = OperatorRequest.examine(machine.configuration.local, .inject(.freezeAgent(seconds: 1 << 40)))
        machine.step(.operate(RequestID(1), drill), at: machine.now, wall: machine.wall, into: &actions)
        let questions = actions.compactMap {
            if case .examine(_, let question) = $0 { question } else { nil }
        }
        #expect(questions == [.inject(.freezeAgent(seconds: 60))])
    }

    @Test func `the largest loads of an engine end no agent`() throws {
        let rank = """
            {"num_running_reqs":\(Int.max),"num_waiting_reqs":\(Int.max),"num_used_tokens":\(Int.max),\
            "queues":{"waiting":1},"total_prefill_uncached_tokens":\(Int.max)}
            """
        try read("loads", "{\"loads\":[\(rank),\(rank)]}")
    }

    // MARK: Profiles

    private let published = "profile: p\nextends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms]\n"

    @Test(arguments: [
        "paths: {weights: /w}\nrouter: {host: \"{weights}\"}",
        "router: {arguments: {--decode: \"{prefill_url}{decode_url}\"}}",
        "deviations: {benchmark argument --x: {published: a, ours: \"{nope}\", why: b}}",
    ])
    func `a placeholder without a value ends nothing`(change: String) throws {
        try read("profile", published + change)
    }

    @Test func `a profile that would keep the agent busy is refused`() {
        let base = "glm-5.1-w4a8"
        let members = (0..<50_000).map { "a\($0): b" }.joined(separator: ",")
        for (text, message) in [
            ("extends: [\(repeated("\(base),", 20_000))]", "expected at most"),
            (published + "notes: {\(members)}", "expected at most"),
            (published + "roles: {decode: {groups: 256, nodes: 1024}}", "expected at most"),
        ] {
            let error = #expect(throws: ConfigurationError.self) { try readProfile(text) }
            #expect(error?.description.contains(message) == true)
        }
    }

    @Test func `an empty path in the file of the agent is an error`() {
        let text = "cluster: c\nnodes: [10.0.0.1]\nsecret_file: s\nprofile_file: \"\"\nmodel_path: /w"
        let error = #expect(throws: ConfigurationError.self) { try read("agent.yaml", text) }
        #expect(error?.description.contains("profile_file: expected a path") == true)
    }

    @Test func `a very long name gets no suggestion`() {
        let name = repeated("a", 100_000)
        #expect(nearestName(to: name + "b", in: [name + "c"]) == nil)
    }
}
