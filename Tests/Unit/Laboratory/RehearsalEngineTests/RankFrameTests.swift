import Base
import Testing

@testable import RehearsalEngine

@Suite struct RankFrameTests {
    private static let row = DeviceWork(device: 63, layer: 7, expert: 255, value: [1, -2, 3, -4, 5, -6, .max, .min])

    @Test func `frames are decoded correctly, however the stream is divided`() throws {
        let work = [Self.row, Self.row]
        let frames = [
            RankFrame(.layer, tag: 9, work),
            RankFrame(RankMessage(type: .go)),
            RankFrame(kind: .outputs, tag: .max, payload: []),
        ]
        let bytes = frames.flatMap(\.bytes)
        for cut in 0...bytes.count {
            var buffer = Array(bytes[..<cut])
            var got = try #require(RankFrame.take(from: &buffer))
            buffer += bytes[cut...]
            got += try #require(RankFrame.take(from: &buffer))
            #expect(got == frames, "cut at \(cut)")
            #expect(buffer.isEmpty)
        }
    }

    @Test func `tensors are decoded to the same values`() throws {
        #expect(RankFrame(.experts, tag: 1, [Self.row, Self.row]).work == [Self.row, Self.row])
        let handOver = HandOver(
            cache: ToySequence(prompt: "a b", tokenLimit: 1).cache,
            sender: TransferPartner(address: "a:1", launch: "1", ranks: 16, modelPath: "/m"),
            stores: ["s"], isSound: true)
        #expect(try HandOver(json: handOver.json).cache == handOver.cache)
    }

    @Test(arguments: 0..<200)
    func `damaged bytes never crash the decoder`(seed: Int) {
        var generator = SeededGenerator(seed: UInt64(seed))
        let work = [Self.row]
        var bytes = RankFrame(.layer, tag: 1, work).bytes
        for _ in 0..<3 {
            let place = Int.random(in: bytes.indices, using: &generator)
            bytes[place] = UInt8.random(in: 0...255, using: &generator)
        }
        bytes.removeLast(Int.random(in: 0..<8, using: &generator))
        for frame in RankFrame.take(from: &bytes) ?? [] {
            _ = frame.work
            _ = frame.message
        }
    }

    @Test func `a frame with a length above the limit is refused at once`() {
        var bytes = RankFrame(kind: .layer, tag: 1, payload: []).bytes
        bytes.replaceSubrange(8..<12, with: [0x7F, 0xFF, 0xFF, 0xFF])
        #expect(RankFrame.take(from: &bytes) == nil)
    }
}
