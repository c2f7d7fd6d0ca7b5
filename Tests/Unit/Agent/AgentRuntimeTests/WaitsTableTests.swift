// The table of waiting times in Protocols/supervision.md agrees with the code.

import Base
import EventLoop
import Planning
import Testing

@testable import Node
@testable import Supervision

@Suite struct WaitsTableTests {
    private struct Row {
        let name: String
        let length: String
        let settings: [String]
    }

    private static let root =
        #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

    private static func text(of file: String) throws -> String {
        let opened = try OpenFile("\(root)/\(file)", .read)
        return String(
            decoding: try opened.read(at: 0, count: try opened.length()), as: UTF8.self)
    }

    private static func rows() throws -> [Row] {
        let lines = try text(of: "Protocols/supervision.md").split(
            separator: "\n", omittingEmptySubsequences: false)
        let table = lines.drop { $0 != "## Timeouts" }.drop { !$0.hasPrefix("|") }
            .prefix { $0.hasPrefix("|") }.dropFirst(2)
        return table.map { line in
            let cells = line.split(separator: "|", omittingEmptySubsequences: false)
                .map { String($0).trimmed }
            let settings = cells[3].split(separator: "`").map(String.init)
            return Row(
                name: cells[1], length: cells[2],
                settings: settings.filter { $0.contains("_") })
        }
    }

    private static let lengths: [String: Duration] = {
        let policy = SupervisionPolicy()
        let waits = WaitLengths()
        return [
            "an answer to a probe": policy.probeLimit,
            "the next readiness probe": policy.readinessInterval,
            "the next liveness probe": policy.livenessInterval,
            "an engine that does not answer": policy.unresponsiveAfter,
            "a load": policy.loadLimit,
            "a load that stands still": policy.loadStall,
            "the warning that a load stands still": policy.loadStall / 2,
            "an absent node of a generation that has served": policy.stableView,
            "an absent node of a load, its host silent": policy.unresponsiveAfter,
            "an absent node of a load, its host answering": policy.loadLimit,
            "the next agent gone report of a host": RankView.hostAnswerLifetime,
            "a probe of rank 0 by the leader": policy.probeLimit * 2,
            "an absence that may explain a failure":
                policy.unresponsiveAfter + policy.probeLimit,
            "exits of other ranks, after the first": policy.collectWindow,
            "SIGKILL after SIGTERM": policy.stopGrace,
            "the other ranks, until rank 0 has ended": policy.stopGrace + Worker.newsTime,
            "the launch after a first failure": policy.backoff.initial,
            "the launch after many failures": policy.backoff.limit,
            "the reset of the failure count": policy.settleAfter,
            "the next examination, with an obstacle": waits.gateInterval,
            "the end of an examination's validity": waits.gateAge,
            "a delayed launch, from its examination on": policy.gateLead,
            "an obstacle, before status asks for an operator": policy.obstacleLimit,
            "an unfit node, before a spare takes its rank":
                policy.unresponsiveAfter,
            "an unfit node, until it is forgotten": Controller.unfitMemory,
            "a host without an agent that may run engines, after disks were lost":
                Controller.holderPatience,
            "the report of a node that membership has alive":
                waits.report * NodeView.missedReports,
            "the next leadership transfer for such a node":
                Controller.handoverInterval,
            "the next check of ports in use": policy.portRetry,
            "missing nodes, before the first plan": waits.planGrace,
            "the first report of a node that held no rank": waits.planGrace,
            "more log findings, before a diagnosis is amended": Amendment.delay,
            "the next report of a node, and the next view of the leader": waits.report,
            "an order of an operator": waits.request,
            "the examination of a node": waits.examination,
            "the preflight of a node": waits.examination * 3,
            "the next check of the router's workers": RouterMachine.interval,
            "an added worker, until the router lists it": RouterMachine.additionLimit,
            "the next attempt to remove a worker from the router":
                RouterMachine.soon,
            "the warning that schedulers of a ready group are missing":
                Worker.watchDelay,
        ]
    }()

    /// The default times in a node's configuration.
    private struct WaitLengths {
        let gateInterval: Duration
        let gateAge: Duration
        let planGrace: Duration
        let report: Duration
        let request: Duration
        let examination: Duration

        init() {
            let node = NodeConfiguration(
                cluster: "", version: "", local: NodeID("a"), interface: "", nodes: [],
                deployment: Deployment(
                    profileName: "", profileYAML: "", modelPath: "", engine: .rehearsal))
            gateInterval = node.gateInterval
            gateAge = node.gateAge
            planGrace = node.planGrace
            report = node.reportInterval
            request = node.requestTimeout
            examination = node.examinationTimeout
        }
    }

    private static func told(_ duration: Duration) -> String {
        let milliseconds = duration.nanoseconds / 1_000_000
        if milliseconds < 1000 { return "\(milliseconds) ms" }
        let isMinutes = milliseconds % 60_000 == 0 && milliseconds > 60_000
        return isMinutes ? "\(milliseconds / 60_000) min" : "\(milliseconds / 1000) s"
    }

    @Test func `the table lists every waiting time with the value in the code`() throws {
        let rows = try Self.rows()
        #expect(Set(rows.map(\.name)) == Set(Self.lengths.keys))
        for row in rows {
            let length = try #require(Self.lengths[row.name], "\(row.name)")
            #expect(row.length == Self.told(length), "\(row.name)")
        }
    }

    @Test func `every setting in the table exists in the example configuration file`() throws {
        let example = try Self.text(of: "Deploy/agent.yaml")
        for name in Set(try Self.rows().flatMap(\.settings)).sorted() {
            #expect(example.contains("#   \(name):"), "\(name)")
        }
    }
}

extension String {
    fileprivate var trimmed: String {
        let isSpace = { (character: Character) in character == " " }
        return String(drop(while: isSpace).reversed().drop(while: isSpace).reversed())
    }
}
