import CBOR
import StateStore
import Testing

@Suite struct StateStoreTests {
    private func store(_ transactions: [Write]...) -> StateStore {
        var store = StateStore()
        for writes in transactions {
            store.apply(Transaction(basedOn: store.version, writes: writes))
        }
        return store
    }

    @Test(arguments: [0, 2] as [UInt64])
    func `a transaction that is based on another version has no effect`(version: UInt64) {
        let before = store([Write("a", [1])])
        var after = before
        let hasEffect = after.apply(Transaction(basedOn: version, writes: [Write("a", nil)]))
        #expect(!hasEffect && after == before)
    }

    @Test func `the digest depends on the rows, and not on how they came about`() {
        let direct = store([Write("a", [1])], [Write("b", [2])])
        let indirect = store([Write("c", [3]), Write("b", [9])], [Write("b", [2]), Write("c", nil), Write("a", [1])])
        #expect(direct.digest == indirect.digest)
        #expect(direct.digest != store([Write("a", [2])], [Write("b", [1])]).digest)
        #expect(direct.digest != store([Write("a", [1]), Write("b", [2])]).digest)
    }

    @Test func `a snapshot restores the rows, the version and the digest`() throws {
        let original = store([Write("a", [1]), Write("b", [])], [Write("a", nil)])
        #expect(try StateStore(decoding: original.encoded) == original)
    }
}
