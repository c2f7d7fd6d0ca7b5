// Tests the encoding of `Codable` values as trees of CBOR items.

import Base
import CBOR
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

    @Test func `an inventory above the limit is refused`() {
        let inventory = SentInventory(
            node: NodeID("a"), time: Sample.time,
            document: Document(String(repeating: "x", count: SentInventory.limitBytes)))
        #expect(throws: CBORError.self) { try SentInventory(decoding: inventory.encoded) }
    }
}
