// The header of a safetensors file: its length in eight bytes, and then JSON that gives the place of each tensor. The
// tensors fill the rest of the file without a gap, so the header tells the size of the file.

public import Base

/// A header that agrees with the size of its file.
public struct SafetensorsHeader: Hashable, Sendable {
    /// The least memory that the tensors need. An engine may load 32-bit numbers as 16-bit numbers.
    public private(set) var tensorBytes = 0

    /// The library refuses longer headers.
    private static let limitBytes = 100_000_000

    /// The length of the JSON, from the first bytes of a file.
    public static func length(from start: [UInt8], fileBytes: Int) throws(PlainError) -> Int {
        guard start.count >= 8 else { throw PlainError("it has only \(fileBytes) bytes") }
        let length = start[..<8].reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        guard (2...UInt64(limitBytes)).contains(length) else {
            throw PlainError("it does not begin with a safetensors header")
        }
        guard Int(length) + 8 <= fileBytes else { throw PlainError("it ends within its header") }
        return Int(length)
    }

    public init(parsing json: [UInt8], fileBytes: Int) throws(PlainError) {
        guard let members = (try? JSONValue(parsing: json))?.objectValue else {
            throw PlainError("its header is no JSON object")
        }
        var places: [(begin: Int, end: Int, isWide: Bool)] = []
        for member in members where member.name != "__metadata__" {
            let offsets = Self.numbers(member.value["data_offsets"])
            guard let offsets, offsets.count == 2, offsets[0] <= offsets[1],
                let type = member.value["dtype"]?.stringValue,
                let shape = Self.numbers(member.value["shape"]),
                Self.fits(type, shape, bytes: offsets[1] - offsets[0])
            else { throw PlainError("its header is wrong about \(quotable(member.name))") }
            places.append((offsets[0], offsets[1], type == "F32"))
        }
        var end = 0
        for place in places.sorted(by: { ($0.begin, $0.end) < ($1.begin, $1.end) }) {
            guard place.begin == end else {
                throw PlainError("the tensors of its header overlap or leave a gap")
            }
            end = place.end
            tensorBytes += (place.end - place.begin) / (place.isWide ? 2 : 1)
        }
        let expected = 8 + json.count + end
        guard expected == fileBytes else {
            throw PlainError("it has \(fileBytes) bytes, but its header describes \(expected)")
        }
    }

    /// The limit keeps sums from overflowing.
    private static func numbers(_ value: JSONValue?) -> [Int]? {
        guard let all = value?.arrayValue else { return nil }
        let valid = all.compactMap(\.integerValue).filter { (0..<1 << 50).contains($0) }
        return valid.count == all.count ? valid.map { Int($0) } : nil
    }

    /// The name of a type has its number of bits: `BF16`, `F8_E4M3`. A type without one is not checked.
    private static func fits(_ type: String, _ shape: [Int], bytes: Int) -> Bool {
        guard let bits = Double(type.drop { !$0.isNumber }.prefix { $0.isNumber }) else {
            return true
        }
        return shape.reduce(bits) { $0 * Double($1) } == Double(bytes) * 8
    }
}
