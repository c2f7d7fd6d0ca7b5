// Tests the encoding of `Codable` values as trees of CBOR items.

import Base
import CBOR
import ClusterState
import Diagnosis
import Profiles
import Supervision
import Testing
import WireProtocol

@Suite struct DocumentTests {
    private enum Example: WireDocument, Hashable {
        case nothingAtAll
        case someData(NodeID, loadSeconds: Double?, [Example])
    }

    @Test func `an enum arrives with its data`() throws {
        let inner = Example.someData(NodeID("b"), loadSeconds: nil, [.nothingAtAll])
        let value = Example.someData(NodeID("a"), loadSeconds: -0.25, [inner])
        #expect(try Example(decoding: value.encoded) == value)
    }

    @Test func `a document of another type is refused`() {
        #expect(throws: CBORError.self) { try Example(decoding: Document(["other": 1]).encoded) }
    }

    @Test func `a number that is not finite is sent as null`() throws {
        #expect(try Document(decoding: Document(Double.nan).encoded).tree == .null)
    }

    @Test(
        arguments: [
            .bytes([]), .unsigned(.max), .array([]), .array([.unsigned(4)]),
            .array([.unsigned(1), .unsigned(Double.infinity.bitPattern)]),
            .array([.unsigned(2), .bytes([])]), .array([.unsigned(3), .text("name")]),
            .array([.unsigned(3), .null, .null]),
            (0..<100).reduce(.null) { inner, _ in .array([.unsigned(2), inner]) },
        ] as [CBORValue])
    func `a malformed or very deep tree is refused`(item: CBORValue) {
        #expect(throws: CBORError.self) { try Document(decoding: item.encoded) }
    }

    /// The encoding of a value in whose JSON a text is replaced.
    private func forged(_ value: some Encodable, _ old: String, _ new: String) throws -> [UInt8] {
        try #require(value.json.compact.contains(old))
        return Document(try JSONValue(parsing: value.json.compact.replacing(old, with: new))).encoded
    }

    private let finding = LogFinding(
        kind: "k", line: "short", time: TimeSpan(earliest: 1, latest: 2), die: 3,
        accused: Accused(worldRanks: [4], nodeRank: 5))

    @Test(arguments: [
        (#""die":3"#, #""die":-1"#), (#""die":3"#, #""die":9223372036854775807"#), ("[4]", "[-4]"),
        (#""node_rank":5"#, #""node_rank":-5"#),
    ])
    func `a finding with a negative or huge number is refused`(old: String, new: String) throws {
        let bytes = try forged(finding, old, new)
        #expect(throws: CBORError.self) { try LogFinding(decoding: bytes) }
    }

    @Test func `a finding is read only up to its limits`() throws {
        let long = try LogFinding(decoding: forged(finding, "short", String(repeating: "x", count: 5000)))
        #expect(long.line.count == LogFinding.lineLimit)
        let many = try LogFinding(decoding: forged(finding, "[4]", "\(Array(0..<5000))"))
        #expect(many.accused?.worldRanks.count == Accused.rankLimit)
    }

    @Test(arguments: [(0, true), (-1, false), (3, false)])
    func `the result of a test must name a question that exists`(question: Int, isValid: Bool) {
        let route = CanaryRoute(ShardID(group: GroupName("mixed-0"), generation: Generation(1), rank: .master))
        let call = CanaryCall(route, request: 7, question: question, slot: 0, rank: nil, wait: .seconds(5))
        #expect((CanaryAnswer(to: call).validated != nil) == isValid)
    }

    @Test func `a reason with a negative rank is refused`() throws {
        let bytes = try forged(EndReason.drained(RankPlace(NodeRank(7), on: NodeID("a"))), "7", "-7")
        #expect(throws: CBORError.self) { try EndReason(decoding: bytes) }
    }

    @Test(arguments: [
        (#""cards":3"#, #""cards":0"#), (#""groups":2"#, #""groups":-2"#),
        (#""nodes":1"#, #""nodes":4096"#),
        ("8998", "65536"), ("[[0],[1]]", "[]"), (#""role":"decode""#, #""role":"prefill""#),
    ])
    func `a profile that the scheduler cannot use is refused`(old: String, new: String) throws {
        let bytes = try forged(Sample.profile, old, new)
        #expect(throws: CBORError.self) { try Profile(decoding: bytes) }
    }

    @Test func `an inventory above the limit is refused`() {
        let inventory = SentInventory(
            node: NodeID("a"), time: Sample.time,
            document: Document(String(repeating: "x", count: SentInventory.limitBytes)))
        #expect(throws: CBORError.self) { try SentInventory(decoding: inventory.encoded) }
    }
}
