// The counters of memory errors, in the formats of several versions.

import Testing

@testable import Ascend

@Suite struct ECCOutputTests {
    @Test func `the counters are recognised by the words in their names`() throws {
        #expect(
            try NPUOutput.ecc(fixture("ecc-a3"))
                == ECCCounts(corrected: 4, uncorrected: 2, uncorrectedEver: 5, isolatedPages: 3))
    }

    @Test func `the counters of several memories are added, and missing counters are unknown`() throws {
        let text = """
            DDR Single Bit Error Count : 1
            DDR Double Bit Error Count : 2
            HBM Single Bit Error Count : 10
            HBM Double-bit Error Count : 20
            HBM Double Bit Isolated Pages Count : NA
            """
        #expect(
            try NPUOutput.ecc(text)
                == ECCCounts(corrected: 11, uncorrected: 22, uncorrectedEver: nil, isolatedPages: nil))
    }

    @Test(arguments: ["", "This device does not support", "HBM Double Bit Error Count : NA"])
    func `output without a counter is refused, not read as zero`(text: String) {
        #expect(throws: ParseError.self) { try NPUOutput.ecc(text) }
    }
}
