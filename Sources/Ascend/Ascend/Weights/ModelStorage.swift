// Where the files of a model are read: on this host, or on a node through ssh. One reader judges both.

public import Base

public protocol ModelStorage {
    /// The entries of a directory in the order of their names, with links followed. Nil if there is no such directory.
    func list(_ directory: String) throws(PlainError) -> [StoredEntry]?
    /// Fewer bytes only at the end of the file.
    func read(_ path: String, _ range: Range<Int>) throws(PlainError) -> [UInt8]
}

/// A file or a directory.
public struct StoredEntry: Hashable, Sendable {
    public let name: String
    public let isDirectory: Bool
    public let bytes: Int
    /// When it was last written, in seconds since 1970.
    public let modified: Int
    /// Whether it is a link that leads nowhere.
    public var isBroken: Bool = false

    public init(name: String, isDirectory: Bool, bytes: Int, modified: Int) {
        (self.name, self.isDirectory, self.bytes, self.modified) = (name, isDirectory, bytes, modified)
    }
}

/// One file of a model, judged by itself.
public struct ModelFile {
    /// No document of a model is nearly as large.
    private static let documentLimitBytes: Int = 256 << 20

    private let storage: any ModelStorage
    private let path: String
    let bytes: Int

    public init(_ path: String, bytes: Int, in storage: any ModelStorage) {
        (self.storage, self.path, self.bytes) = (storage, path, bytes)
    }

    /// Why a file cannot be used.
    struct Fault: Error {
        let kind: FileDefect.Kind
        var detail: String = ""
    }

    /// Whether the file proves by itself that it is not what its name says.
    public var isDefective: Bool {
        do throws(Fault) {
            try checkPointer()
            if path.hasSuffix(".safetensors") { _ = try header() }
            if path.hasSuffix(".json") || bytes == 0 { try checkEnds(of: "}]") }
            // A failed download saves the page with the error.
            if path.hasSuffix(".jinja") {
                let text: [UInt8] = try whole()
                return !text.contains("{{".utf8) && !text.contains("{%".utf8) || text.starts(with: "<!".utf8)
            }
            return false
        } catch {
            return error.kind != .unreadable
        }
    }

    func read(_ range: Range<Int>) throws(Fault) -> [UInt8] {
        let present: Range<Int> = range.clamped(to: 0..<bytes)
        do throws(PlainError) {
            return present.isEmpty ? [] : try storage.read(path, present)
        } catch {
            throw Fault(kind: .unreadable, detail: "\(error)")
        }
    }

    /// The first bytes tell a pointer of git-lfs, and the length of a header.
    private func start() throws(Fault) -> [UInt8] { try read(0..<32) }

    func checkPointer() throws(Fault) {
        if try start().starts(with: "version https://git-lfs".utf8) { throw Fault(kind: .pointer) }
    }

    func header() throws(Fault) -> SafetensorsHeader {
        let first: [UInt8] = try start()
        let length: Int = try parsing { try SafetensorsHeader.length(from: first, fileBytes: bytes) }
        let json: [UInt8] = try read(8..<8 + length)
        return try parsing { try SafetensorsHeader(parsing: json, fileBytes: bytes) }
    }

    func whole() throws(Fault) -> [UInt8] {
        guard bytes <= Self.documentLimitBytes else { throw Fault(kind: .unreadable, detail: "it is above 256 MiB") }
        return try read(0..<bytes)
    }

    /// Python also reads two numbers that JSON lacks, and published models have them.
    func document() throws(Fault) -> JSONValue {
        let text: String = String(decoding: try whole(), as: UTF8.self)
        if let plain: JSONValue = try? JSONValue(parsing: text) { return plain }
        return try parsing { try JSONValue(parsing: text.replacing("Infinity", with: "0").replacing("NaN", with: "0")) }
    }

    /// For documents of tens of megabytes.
    func visitMembers(in member: String? = nil, _ visit: (String, JSONValue) -> Void) throws(Fault) {
        let text: [UInt8] = try whole()
        try parsing { try JSONValue.visitMembers(of: text, in: member, visit) }
    }

    /// The end of a document shows a download that broke off.
    func checkEnds(of closers: String = "}") throws(Fault) {
        guard bytes > 0 else { throw Fault(kind: .damaged, detail: "it is empty") }
        guard path.hasSuffix(".json") else { return }
        let last: UInt8? = try read(bytes - 4096..<bytes).last { $0 > 0x20 }
        guard let last, closers.utf8.contains(last) else {
            throw Fault(kind: .damaged, detail: "it does not end like a JSON object")
        }
    }

    private func parsing<Value>(_ parse: () throws -> Value) throws(Fault) -> Value {
        do {
            return try parse()
        } catch {
            throw Fault(kind: .damaged, detail: "\(error)")
        }
    }
}
