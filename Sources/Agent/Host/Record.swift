// The form of the files in a shard's directory, of the lines of its socket, and of the record of host settings. A
// reader refuses a version that it does not know, because a newer agent may have written the file.

public import Base
public import EventLoop

/// A value with the version of its form.
public struct Record<Value: JSONInlined>: Codable {
    private enum Version: Int, Codable { case first = 1 }

    private let version: Version
    public let value: Value

    public init(_ value: Value) {
        version = .first
        self.value = value
    }

    /// Replaces the file, with a checksum. Only the owner may read it, because an environment may contain secrets.
    public func write(to path: String) throws(UVError) {
        try Files.replace(path, with: Array(json.sealed.pretty.utf8), permissions: 0o600)
    }

    /// Reads a file. A wrong or missing checksum is an error.
    public static func read(_ path: String) throws(RecordError) -> Value {
        do {
            let document = try JSONValue(parsing: Files.read(path, limitBytes: 16 << 20))
            guard document.isIntact else {
                throw JSONMismatch("the checksum of what was written")
            }
            return try Record(json: document).value
        } catch {
            throw RecordError(path: path, reason: "\(error)")
        }
    }
}

/// A record that cannot be used.
public struct RecordError: Error, Hashable, CustomStringConvertible {
    let path: String
    let reason: String

    public var description: String { "\(path): \(reason)" }
}
