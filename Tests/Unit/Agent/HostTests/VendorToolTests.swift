// The tools of the pretend node. Two calls never run at the same time, whoever starts them and whatever fails.

import Ascend
import Base
import EventLoop
import Glibc
import PretendNode
import Testing

@testable import Host

@Suite(.serialized)
struct VendorToolTests {
    private func tool(_ loop: Loop, _ node: PretendNode, limit: Duration = timeout) -> VendorTool {
        VendorTool(
            .npuSMI, CommandRunner(loop, root: HostRoot(node.directory), environment: node.environment), limit: limit)
    }

    @Test func `the pretend node detects two npu-smi calls at the same time`() throws {
        let node = try PretendNode(["npu_smi": "hang"])
        let loop = try Loop()
        let specification = ChildSpecification(
            executable: "\(node.directory)/usr/local/bin/npu-smi", arguments: ["info", "-l"],
            descriptors: [.null, .null, .null])
        let children = try (0..<2).map { _ in try ChildProcess(loop, specification) { _ in } }
        #expect(loop.run(within: timeout) { children.contains { $0.exit != nil } })
        for child in children { try child.kill(SIGKILL) }
        loop.run()
        #expect(node.violations.count == 1)
    }

    @Test func `a busy die is asked once again, and a die that hangs holds up no other`() throws {
        let node = try PretendNode(["hccn_hangs": "0", "hccn_busy": "2", "hccn_busy_once": "1"])
        let loop = try Loop()
        let fabric = InventoryCollector(loop, root: HostRoot(node.directory), environment: node.environment)
        var pings: [Int: Fact<FabricPing>] = [:]
        for die in 0..<4 { fabric.ping(from: DieID(die), to: "192.0.2.1") { pings[die] = $0 } }
        #expect(loop.run(within: timeout) { pings.count == 4 })
        #expect((0..<4).map { pings[$0]?.value?.isHealthy } == [nil, true, nil, true])
        #expect(pings[0]?.gap?.kind == .timedOut && pings[2]?.gap?.complaint == .busy)
        #expect(node.calls.map { $0.split(separator: " ")[2] }.sorted().joined() == "011223")
        #expect(node.violations.isEmpty)
    }

    @Test func `the loop serves its sockets between the starts of the tools of sixteen dies`() throws {
        let node = try PretendNode([:])
        let loop = try Loop()
        let fabric = InventoryCollector(loop, root: HostRoot(node.directory), environment: node.environment)
        var (answers, started) = (0, [0])
        for die in 0..<16 { fabric.ping(from: DieID(die), to: "192.0.2.1") { _ in answers += 1 } }
        let isDone = loop.run(within: timeout) {
            // A start makes the lock of its die.
            started.append(((try? Files.list("\(node.directory)/run/lock")) ?? []).count)
            return answers == 16
        }
        #expect(isDone && started.last == 16)
        // libuv runs timers before and after it polls.
        #expect(zip(started, started.dropFirst()).allSatisfy { $1 - $0 <= 2 }, "\(started.uniqued)")
    }

    @Test func `a failed start of a tool is not kept as its answer`() throws {
        let node = try PretendNode(["npu_smi": "8005"])
        let loop = try Loop()
        let tool = tool(loop, node)
        var answers: [String] = []
        for count in 1...2 {
            tool.ask(["info", "-l"], maxAge: .seconds(3600)) { answers.append((try? $0.get()) ?? "") }
            #expect(loop.run(within: timeout) { answers.count == count })
            try node.set(["npu_smi": "ok"])
        }
        #expect(answers.map { $0.contains("Total Count") } == [false, true])
    }

    @Test func `npu-smi calls of two agents on one host wait for each other`() throws {
        let node = try PretendNode(["npu_smi_delay": "0.02"])
        let loop = try Loop()
        let tools = [tool(loop, node), tool(loop, node)]
        var answers = 0
        for card in 0..<6 {
            for tool in tools {
                tool.ask(["info", "-t", "spod-info", "-i", "\(card)", "-c", "0"]) { result in
                    #expect((try? result.get())?.contains("SDID") == true)
                    answers += 1
                }
            }
        }
        #expect(loop.run(within: timeout) { answers == 12 })
        #expect(node.calls.count == 12)
        #expect(node.violations.isEmpty)
    }

    @Test func `one npu-smi call answers all callers with the same question`() throws {
        let node = try PretendNode()
        let loop = try Loop()
        let tool = tool(loop, node)
        var answers: [String] = []
        for _ in 0..<3 { tool.ask(["info", "-l"]) { answers.append((try? $0.get()) ?? "") } }
        #expect(loop.run(within: timeout) { answers.count == 3 })
        #expect(node.calls.count == 1)
        tool.ask(["info", "-l"], maxAge: .seconds(600)) { answers.append((try? $0.get()) ?? "") }
        #expect(loop.run(within: timeout) { answers.count == 4 })
        #expect(node.calls.count == 1)
        tool.ask(["info", "-l"]) { answers.append((try? $0.get()) ?? "") }
        #expect(loop.run(within: timeout) { answers.count == 5 })
        #expect(node.calls.count == 2)
        #expect(Set(answers).count == 1 && answers[0].contains("Total Count"))
    }

    @Test func `optional npu-smi calls wait for required ones, but not longer than their limit`() throws {
        let node = try PretendNode(["npu_smi_delay": "0.1"])
        let loop = try Loop()
        let tool = tool(loop, node)
        var told: [String] = []
        var late: [Gap] = []
        func advice(_ card: Int, _ queueTimeout: Duration) {
            tool.ask(["info", "-t", "ecc", "-i", "\(card)", "-c", "0"], queueTimeout: queueTimeout) {
                if case .failure(let gap) = $0 { late.append(gap) } else { told.append("ecc") }
            }
        }
        advice(0, timeout)
        advice(1, .milliseconds(50))
        tool.ask(["info"]) { _ in told.append("info") }
        tool.ask(["info", "-l"]) { _ in told.append("list") }
        #expect(loop.run(within: timeout) { told.count + late.count == 4 })
        #expect(told == ["info", "list", "ecc"])
        #expect(late.map(\.kind) == [.timedOut] && node.calls.count == 3)
    }

    @Test func `optional npu-smi calls take turns`() throws {
        let node = try PretendNode([:])
        let loop = try Loop()
        let tool = tool(loop, node)
        func order(of cards: [Int]) -> [Int] {
            var told: [Int] = []
            for card in cards {
                tool.ask(["info", "-t", "ecc", "-i", "\(card)", "-c", "0"], queueTimeout: timeout) { _ in
                    told.append(card)
                }
            }
            #expect(loop.run(within: timeout) { told.count == cards.count })
            return told
        }
        #expect(order(of: [1, 0]) == [1, 0])
        #expect(order(of: [0, 1, 2]) == [2, 1, 0])
    }

    @Test func `after an npu-smi call that hung, the next caller starts a new one`() throws {
        let node = try PretendNode(["npu_smi": "hang"])
        let loop = try Loop()
        let tool = tool(loop, node, limit: .seconds(4))
        var gaps: [Gap] = []
        for arguments in [["info"], ["info", "-l"]] {
            tool.ask(arguments) { if case .failure(let gap) = $0 { gaps.append(gap) } }
        }
        #expect(loop.run(within: timeout) { gaps.count == 2 })
        #expect(gaps.allSatisfy { $0.kind == .timedOut && $0.subject == "npu-smi info" })
        #expect(node.calls == ["npu-smi info"])
        try node.set(["npu_smi": "ok"])
        // On a busy host a healthy call may also take longer than this short limit.
        var answer: String?
        let deadline = loop.now + timeout
        while answer == nil, loop.now < deadline {
            var isTold = false
            tool.ask(["info", "-l"]) { result in
                answer = try? result.get()
                isTold = true
            }
            #expect(loop.run(within: timeout) { isTold })
        }
        #expect(answer?.contains("Total Count") == true)
        #expect(node.violations.isEmpty)
    }

    @Test(.enabled(if: geteuid() == 0, "a file is given to another user"))
    func `another user cannot hold the lock`() throws {
        let node = try PretendNode()
        let path = "\(node.directory)/run/lock/test"
        let holder = open(path, O_RDONLY | O_CREAT, 0o644)
        defer { close(holder) }
        #expect(flock(holder, LOCK_EX) == 0)
        guard case .busy = HostLock.attempt(path) else {
            throw PlainError("the lock is not honoured")
        }
        #expect(FileStatus(path)?.permissions == 0o600)
        #expect(chown(path, 4000, 4000) == 0)
        guard case .impossible = HostLock.attempt(path) else {
            throw PlainError("the lock is honoured")
        }
    }

    @Test func `a pipe in place of the lock file does not block the agent`() throws {
        let node = try PretendNode()
        let loop = try Loop()
        #expect(mkfifo("\(node.directory)/run/lock/glm-agent.npu-smi", 0o666) == 0)
        let tool = tool(loop, node, limit: timeout)
        var answer: Result<String, Gap>?
        tool.ask(["info"]) { answer = $0 }
        #expect(loop.run(within: timeout) { (try? answer?.get()) != nil })
    }

    @Test func `no npu-smi call starts while the call of a dead agent still hangs`() throws {
        let node = try PretendNode()
        let loop = try Loop()
        // Another process holds the lock, as a call does whose agent was killed.
        let path = "\(node.directory)/run/lock/glm-agent.npu-smi"
        let holder = try ChildProcess(
            loop,
            ChildSpecification(
                executable: "/bin/sh",
                arguments: ["-c", "exec 9>\(path); flock 9; echo locked; exec sleep 1000"],
                descriptors: [.null, .pipeFromChild, .inherit(2)])
        ) { _ in }
        defer { try? holder.kill(SIGKILL) }
        var isLocked = false
        holder.pipes[1]?.start { if case .received = $0 { isLocked = true } }
        #expect(loop.run(within: timeout) { isLocked })
        let tool = tool(loop, node, limit: .seconds(2))
        var answers: [Result<String, Gap>] = []
        tool.ask(["info"]) { answers.append($0) }
        #expect(loop.run(within: timeout) { answers.count == 1 })
        guard case .failure(let gap) = answers.first else {
            Issue.record("npu-smi ran beside another")
            return
        }
        #expect(gap.kind == .timedOut && gap.detail.contains("another process"))
        #expect(node.calls.isEmpty)
        try holder.kill(SIGKILL)
        let patient = self.tool(loop, node)
        defer { withExtendedLifetime(patient) {} }
        patient.ask(["info", "-l"]) { answers.append($0) }
        #expect(loop.run(within: timeout) { answers.count == 2 })
        #expect((try? answers[1].get()) != nil)
    }
}
