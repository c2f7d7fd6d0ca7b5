// How a node checks its ports for the doctor, and which host settings are needed.

import Ascend
import Base
import ClusterState
import Doctor
import EventLoop
import Glibc
import Planning
import Profiles
import PretendNode
import Testing
import WireProtocol

@testable import AgentRuntime
@testable import Host
@testable import Node

/// The limit of every wait. It only ends a test that hangs.
let timeout = Duration.seconds(90)

@Suite struct NodeExaminerTests {
    private let loop: Loop
    private let node: PretendNode
    private let examiner: NodeExaminer
    /// On an address that only this process uses.
    private let endpoint = Endpoint(host: "127.\(100 + Int(getpid()) % 150).251.1", port: 8001)

    init() throws {
        loop = try Loop()
        node = try PretendNode()
        examiner = NodeExaminer(loop, root: HostRoot(node.directory), environment: node.environment)
    }

    private func shard(
        _ stage: ShardOfPlan.Stage = .planned, host: Planning.HostTuning = .none,
        reserved: [PortRange] = [], searched: [SearchedPorts] = []
    ) -> ShardOfPlan {
        let spec = LaunchSpec(
            node: NodeID("node-1"), group: GroupName("decode-0"), role: .decode, rank: .master,
            environment: [], unset: [], source: [], argv: ["python3"], host: host)
        return ShardOfPlan(
            name: "decode-0/0", spec: spec, endpoints: [endpoint], reservedPorts: reserved,
            searchedPorts: searched, stage: stage, refusal: nil)
    }

    private func plan(_ shards: [ShardOfPlan], _ engine: EngineKind = .sglang) -> HostPlan {
        HostPlan(engine: engine, modelPath: "/data/glm-5.1", python: "python3", sources: [], shards: shards)
    }

    private func ports(_ stage: ShardOfPlan.Stage) throws -> [PlannedPort] {
        try allPorts(shard(stage)).filter { $0.searched == nil }
    }

    private func allPorts(_ shard: ShardOfPlan) throws -> [PlannedPort] {
        var found: NodeExamination?
        examiner.examine({ plan([shard]) }, at: endpoint.host, stateDirectory: node.directory) { found = $0 }
        #expect(loop.run(within: timeout) { found != nil })
        let told = try #require(found)
        #expect(told.address == endpoint.host)
        return told.ports
    }

    @Test func `an examination outside of the agent holds no planned port beside a shard`() throws {
        let stamp = ["GLM_AGENT_STATE": node.directory, "GLM_AGENT_SHARD": "decode-0.g1.r0"]
        let sleep = ChildSpecification(
            executable: "/bin/sleep", arguments: ["90"], environment: stamp, isDetached: true)
        let engine = try ChildProcess(loop, sleep) { _ in }
        defer { try? engine.kill(SIGKILL) }
        examiner.knowsLaunches = false
        #expect(try ports(.planned).isEmpty)
        try StreamListener(loop, on: endpoint) { $0.close() }.close()
    }

    @Test(arguments: [1, 2])
    func `a shard that is launched during an examination keeps its ports`(readsBeforeLaunch: Int) throws {
        var (reads, found) = (0, NodeExamination?.none)
        let current = {
            reads += 1
            return plan([shard(reads > readsBeforeLaunch ? .begun : .planned)])
        }
        examiner.examine(current, at: endpoint.host, stateDirectory: node.directory) { found = $0 }
        #expect(loop.run(within: timeout) { found != nil })
        try StreamListener(loop, on: endpoint) { $0.close() }.close()
    }

    @Test(arguments: [ShardOfPlan.Stage.planned, .waitsForPorts])
    func `a process on the port of a shard that does not run is named`(stage: ShardOfPlan.Stage) throws {
        let nonMember = try StreamListener(loop, on: endpoint) { $0.close() }
        defer { nonMember.close() }
        let found = try ports(stage)
        #expect(found.map(\.state) == [.taken])
        let reason = found.first?.reason ?? ""
        #expect(reason.hasPrefix("is held by process \(getpid()) "), "\(reason)")
    }

    @Test func `the first doctor gets a new inventory, even right after a periodic one`() throws {
        var found: [NodeExamination] = []
        examiner.examineHost(plan([]), .whole, stateDirectory: node.directory) { found.append($0) }
        try #require(loop.run(within: timeout) { found.count == 1 })
        for count in 2...3 {
            examiner.examine({ plan([]) }, at: endpoint.host, stateDirectory: node.directory) { found.append($0) }
            try #require(loop.run(within: timeout) { found.count == count })
        }
        #expect(found.map { $0.ageSeconds != nil } == [false, false, true])
    }

    @Test func `checking a port does not prevent its shard from using it`() throws {
        #expect(try ports(.waitsForPorts).isEmpty)
        let shard = try StreamListener(loop, on: endpoint) { $0.close() }
        shard.close()
        // The examiner listens on the port of a planned shard until the shard is launched.
        #expect(try ports(.planned).map(\.state) == [.free])
        #expect(throws: UVError.self) { try StreamListener(loop, on: endpoint) { $0.close() } }
        examiner.listeners.release([endpoint])
        let launched = try StreamListener(loop, on: endpoint) { $0.close() }
        launched.close()
    }

    @Test func `a process on the port of a running shard counts as that shard`() throws {
        let engine = try StreamListener(loop, on: endpoint) { $0.close() }
        defer { engine.close() }
        #expect(try ports(.begun).map(\.state) == [.own])
    }

    @Test func `in each port range that an engine searches, the node listens on one free port`() throws {
        let range = try #require(PortRange(first: 23000, last: 23003))
        let hccl = SearchedPorts(range, by: "decode-0 HCCL")
        let planned = shard(searched: [hccl, hccl])
        let last = Endpoint(host: endpoint.host, port: 23003)
        var nonMembers = [try StreamListener(loop, on: last) { $0.close() }]
        defer { for nonMember in nonMembers { nonMember.close() } }
        let found = try allPorts(planned).filter { $0.searched != nil }
        #expect(found.map(\.state) == [.free, .free])
        #expect(found[0].endpoint.port == 23002 && found[0].searched == hccl)
        #expect(found[1].endpoint.port > 0)
        #expect(found[1].searched?.range.description == "32768-60999")
        for port in found {
            #expect(throws: UVError.self, "\(port)") {
                try StreamListener(loop, on: port.endpoint) { $0.close() }
            }
        }
        #expect(try allPorts(planned).filter { $0.searched != nil } == found, "and not another")
        examiner.listeners.release()
        for port: UInt16 in 23000...23002 {
            let endpoint = Endpoint(host: endpoint.host, port: port)
            nonMembers.append(try StreamListener(loop, on: endpoint) { $0.close() })
        }
        let taken = try allPorts(planned).filter { $0.searched == hccl }
        #expect(taken.map(\.state) == [.taken])
        let running = try allPorts(shard(.begun, searched: [hccl]))
        #expect(!running.contains { $0.searched != nil }, "an engine has what it wants")
    }

    @Test func `the node listens on planned ports until the slowest node has answered`() throws {
        let configuration = NodeConfiguration(
            cluster: "c", version: "1", local: NodeID("node-1"), interface: "lo", nodes: [],
            deployment: Deployment(profile: ProfileCatalog.published[0], modelPath: "", engine: .rehearsal))
        #expect(NodeExaminer.listenLimit == configuration.examinationTimeout + .seconds(30))
        let listeners = PlannedListeners(loop, limit: .milliseconds(300))
        let begin = loop.now
        #expect(listeners.listen(on: endpoint).state == .free && listeners.isOpen(endpoint))
        #expect(loop.run(within: timeout) { !listeners.isOpen(endpoint) })
        #expect(loop.now - begin >= .milliseconds(300))
    }

    @Test func `ports are reserved only for engines that use dies`() throws {
        let range = try #require(PortRange(first: 60000, last: 60031))
        let reserved = HostSetting.reservedPorts(PortSet([range]))
        let plain = shard(reserved: [range])
        #expect(HostSetting.wanted(by: plan([plain, plain], .sglang)) == [reserved])
        #expect(HostSetting.wanted(by: plan([plain], .rehearsal)).isEmpty)
        #expect(HostSetting.wanted(by: plan([shard()], .sglang)).isEmpty)
        let tuned = shard(host: Planning.HostTuning(sysctl: [], governor: "performance"), reserved: [range])
        #expect(
            HostSetting.wanted(by: plan([plain, tuned, tuned], .rehearsal)) == [.governor("performance"), reserved])
    }
}
