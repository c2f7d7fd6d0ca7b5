// Tests how a leader sends the reports of the nodes to a reader.

import Base
import Consensus
import Supervision
import Testing
import WireProtocol

@testable import Node

@Suite struct ReportTableTests {
    private static func report(_ node: String, _ applied: UInt64) -> NodeReport {
        NodeReport(node: NodeID(node), applied: LogIndex(applied), shards: [])
    }

    /// A reader and the leaders that it asks.
    private struct Bench {
        var table = ReportTable(term: Term(1))
        var reader = ReportReader()
        let leader = NodeID("leader")

        mutating func report(_ node: String, _ applied: UInt64) {
            table[NodeID(node)] = ReportTableTests.report(node, applied)
        }

        /// - Returns: the nodes whose reports the reader received.
        @discardableResult
        mutating func ask() -> [String] {
            let isToAsk = reader.wait(RequestID(1), until: .zero + .seconds(1))
            reader.asks([leader])
            #expect(isToAsk)
            let changes = table.changes(after: reader.mark)
            reader.take(changes, from: leader, isLeader: true)
            let answered = reader.settled(at: .zero)
            #expect(answered == [RequestID(1)])
            return changes.reports.map(\.node.name)
        }
    }

    @Test func `the first answer contains all reports, and later ones contain only changes`() {
        var bench = Bench()
        for node in ["c", "a", "b"] { bench.report(node, 1) }
        #expect(bench.ask() == ["a", "b", "c"])
        #expect(bench.ask() == [])
        bench.report("b", 2)
        bench.report("a", 1)
        #expect(bench.ask() == ["b"])
        #expect(bench.reader.reports == bench.table.all)
    }

    @Test func `the reader deletes a report that the leader has deleted`() {
        var bench = Bench()
        for node in ["a", "b"] { bench.report(node, 1) }
        bench.ask()
        bench.table[NodeID("a")] = nil
        #expect(bench.ask() == ["b"])
        #expect(bench.reader.reports == bench.table.all)
    }

    @Test func `a new leader first sends all reports`() {
        var bench = Bench()
        for node in ["a", "b"] { bench.report(node, 1) }
        bench.ask()
        bench.table = ReportTable(term: Term(2))
        for node in ["b", "c"] { bench.report(node, 2) }
        #expect(bench.ask() == ["b", "c"])
        #expect(bench.reader.reports == bench.table.all)
    }

    @Test(arguments: 1...50 as ClosedRange<UInt64>)
    func `the reader has the same reports as the leader, whichever answers were lost`(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var bench = Bench()
        for round in 1...200 as ClosedRange<UInt64> {
            let node = "n\(Int.random(in: 0..<10, using: &generator))"
            switch Int.random(in: 0..<20, using: &generator) {
            case 0: bench.table = ReportTable(term: Term(round + 1))
            case 1, 2: bench.table[NodeID(node)] = nil
            case 3...12: bench.report(node, round)
            default:
                bench.ask()
                #expect(bench.reader.reports == bench.table.all)
            }
        }
    }

    @Test func `without a leader each node sends its own report, and missing ones do not block`() {
        var reader = ReportReader()
        let nodes = ["a", "b", "c"].map { NodeID($0) }
        let limit = Instant.zero + .seconds(1)
        let isFirst = reader.wait(RequestID(1), until: limit)
        reader.asks(nodes)
        let isSecond = reader.wait(RequestID(2), until: limit)
        #expect(isFirst && !isSecond, "one question is under way")
        for node in ["a", "b"] {
            let changes = ReportChanges(mark: nil, isWhole: false, reports: [Self.report(node, 1)])
            reader.take(changes, from: NodeID(node), isLeader: false)
        }
        let (early, late) = (reader.settled(at: .zero), reader.settled(at: limit))
        #expect(early == [] && late == [RequestID(1), RequestID(2)])
        #expect(reader.reports.keys.sorted() == Array(nodes.prefix(2)))
        #expect(reader.deadline == nil)
    }

    @Test func `a late answer to an old request changes nothing`() {
        var bench = Bench()
        bench.report("a", 1)
        bench.reader.take(bench.table.changes(after: nil), from: bench.leader, isLeader: true)
        #expect(bench.reader.reports.isEmpty)
    }
}
