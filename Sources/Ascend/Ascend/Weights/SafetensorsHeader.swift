// The header of a safetensors file: its length in eight bytes, and then JSON that gives the place of each tensor. The
// tensors fill the rest of the file without a gap, so the header tells the size of the file.

public import Base

/// A header that agrees with the size of its file.
public struct SafetensorsHeader: Hashable, Sendable {
    public struct Tensor: Hashable, Sendable {
        public let name: String
        /// Its bytes in the file.
        public let place: Range<Int>
        fileprivate let isWide: Bool
    }

    /// In the order of their places.
    public private(set) var tensors: [Tensor] = []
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
        let start: Int = 8 + json.count
        var found: [Tensor] = []
        var wrong: String?
        do throws(JSONError) {
            try JSONValue.visitMembers(of: json) { name, value in
                if let tensor: Tensor = Self.tensor(name, value, from: start) {
                    found.append(tensor)
                } else if name != "__metadata__" {
                    wrong = wrong ?? name
                }
            }
        } catch {
            throw PlainError("its header is no JSON object")
        }
        if let wrong { throw PlainError("its header is wrong about \(quotable(wrong))") }
        tensors = found.sorted { ($0.place.lowerBound, $0.place.count) < ($1.place.lowerBound, $1.place.count) }
        var end: Int = start
        for tensor in tensors {
            guard tensor.place.lowerBound == end else {
                throw PlainError("the tensors of its header overlap or leave a gap")
            }
            end = tensor.place.upperBound
            tensorBytes += tensor.place.count / (tensor.isWide ? 2 : 1)
        }
        guard end == fileBytes else {
            throw PlainError("it has \(fileBytes) bytes, but its header describes \(end)")
        }
    }

    private static func tensor(_ name: String, _ value: JSONValue, from start: Int) -> Tensor? {
        guard let offsets = numbers(value["data_offsets"]), offsets.count == 2, offsets[0] <= offsets[1],
            let type = value["dtype"]?.stringValue, let shape = numbers(value["shape"]),
            fits(type, shape, bytes: offsets[1] - offsets[0])
        else { return nil }
        return Tensor(name: name, place: start + offsets[0]..<start + offsets[1], isWide: type == "F32")
    }

    /// The limit keeps sums from overflowing.
    private static func numbers(_ value: JSONValue?) -> [Int]? {
        guard let all = value?.arrayValue else { return nil }
        var valid: [Int] = []
        valid.reserveCapacity(all.count)
        for element in all {
            guard let number: Int64 = element.integerValue, (0..<1 << 50).contains(number) else { return nil }
            valid.append(Int(number))
        }
        return valid
    }

    /// The name of a type has its number of bits: `BF16`, `F8_E4M3`. A type without one is not checked.
    private static func fits(_ type: String, _ shape: [Int], bytes: Int) -> Bool {
        let digits: ClosedRange<UInt8> = UInt8(ascii: "0")...UInt8(ascii: "9")
        let bits: Double = type.utf8.drop { !digits.contains($0) }.prefix(while: digits.contains)
            .reduce(0) { $0 * 10 + Double($1 - digits.lowerBound) }
        guard bits > 0 else { return true }
        return shape.reduce(bits) { $0 * Double($1) } == Double(bytes) * 8
    }
}
