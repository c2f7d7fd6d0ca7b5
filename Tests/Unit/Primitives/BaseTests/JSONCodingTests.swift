// `Codable` values as JSON and back: names, order, what is absent, and where a mistake is.

import Base
import Testing

private struct Place: JSONInlined, Hashable {
    let superPodID: Int
    let isNear: Bool
}

private struct Sample: Codable, Hashable {
    enum Kind: String, Codable { case first, nextToLast }

    var nodeName = NodeID("node-1")
    var place = Place(superPodID: 3, isNear: true)
    var since: WallTime? = WallTime(millisecondsSinceEpoch: 0)
    var fraction: Double?
    var note: String?
    var port: UInt16? = 80
    var kinds: [Kind] = [.nextToLast]
    var free: JSONValue = ["camelCase": nil]
}

private struct Verbatim: Codable, Hashable {
    var startTicks: UInt64 = 7
    enum CodingKeys: String, VerbatimKey { case startTicks }
}

@Suite struct JSONCodingTests {
    private let text = """
        {"node_name":"node-1","super_pod_id":3,"is_near":true,"since":"1970-01-01T00:00:00.000Z",\
        "fraction":null,"note":null,"port":80,"kinds":["nextToLast"],"free":{"camelCase":null}}
        """

    @Test func `members stand in the order of the properties, and an absent value is null`() {
        #expect(Sample().json.compact == text)
        #expect(Verbatim().json.compact == "{\"startTicks\":7}")
        #expect([1, nil, 3].json.compact == "[1,null,3]")
    }

    @Test func `what was written is read again`() throws {
        #expect(try Sample(json: JSONValue(parsing: text)) == Sample())
        #expect(try Verbatim(json: Verbatim().json) == Verbatim())
        #expect(try [Int?](json: [1, nil, 3]) == [1, nil, 3])
        #expect(try [Double](json: JSONValue(parsing: "[1, 0.5]")) == [1, 0.5])
    }

    @Test func `an absent member is null, and an unknown one is left alone`() throws {
        let json: JSONValue = ["startTicks": 7, "more": true]
        #expect(try Verbatim(json: json) == Verbatim())
        #expect(try Int?(json: nil) == nil)
        #expect((try? Verbatim(json: [:])) == nil)
    }

    @Test(arguments: [
        ("\"node-1\"", "1", "expected a string at node_name"),
        ("3", "\"3\"", "expected a whole number at super_pod_id"),
        ("80", "80000", "expected a whole number of 16 bits at port"),
        ("[\"nextToLast\"]", "{}", "expected a list at kinds"),
        ("nextToLast", "last", "expected a value that is known here, not \"last\", at kinds.0"),
        ("1970-", "", "expected another value than \"01-01T00:00:00.000Z\" at since"),
    ])
    func `a mistake is told with its place`(right: String, wrong: String, message: String) throws {
        let place = try #require(text.firstRange(of: right))
        var broken = text
        broken.replaceSubrange(place, with: wrong)
        let error = #expect(throws: JSONMismatch.self) {
            try Sample(json: JSONValue(parsing: broken))
        }
        #expect(error?.description == message)
    }
}
