// A checksum inside a JSON document. A flipped bit in a process ID or in the owner of a directory would still be valid
// JSON. The checksum, which is the last member and covers all others, detects such damage.

extension JSONValue {
    private static let sealName = "crc32c"

    /// The object with its checksum added as the last member.
    public var sealed: JSONValue {
        guard case .object(let members) = self else { return self }
        return .object(members + [Member(Self.sealName, .string(Self.seal(of: members)))])
    }

    /// Whether the last member is the checksum of all others.
    public var isIntact: Bool {
        guard case .object(let members) = self else { return false }
        return JSONValue.object(members.dropLast()).sealed == self
    }

    private static func seal(of members: [Member]) -> String {
        CRC32C.checksum(JSONValue.object(members).compact.utf8).hexadecimal
    }
}
