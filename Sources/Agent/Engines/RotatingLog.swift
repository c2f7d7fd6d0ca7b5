// The output of an engine on disk, with a size limit. `engine.log` is the current file, `engine.log.1` the previous
// one, and so on. An engine must never stop because its log cannot be written. If the disk is full, output is dropped,
// and the log says how much once there is space again.

import EventLoop
import Glibc

/// Output that is not in the log.
struct LostOutput {
    fileprivate var lines = 0
    fileprivate var bytes = 0

    mutating func add(_ output: [UInt8]) {
        lines += output.count { $0 == UInt8(ascii: "\n") }
        bytes += output.count
    }
}

/// Writes the output of one shard. The calls block.
final class RotatingLog {
    private let directory: String
    private let limits: LogLimits
    private var file: OpenFile?
    private var fileBytes = 0
    private var lost = LostOutput()
    private var endsWithNewline = true

    init(directory: String, limits: LogLimits) throws(UVError) {
        self.directory = directory
        self.limits = limits
        try Files.makeDirectories(directory, permissions: 0o700)
        try open()
    }

    /// Appends the bytes. Rotates at the end of a line where possible.
    func write(_ bytes: [UInt8], thenLost dropped: LostOutput = LostOutput()) {
        do throws(UVError) {
            try noteLoss()
            try append(bytes[...])
        } catch {
            lost.add(bytes)
        }
        lost.lines += dropped.lines
        lost.bytes += dropped.bytes
    }

    /// Continues in a new file if the current one was removed.
    func keep() throws(UVError) {
        if let file, file.isInPlace { return }
        try Files.makeDirectories(directory, permissions: 0o700)
        try open()
    }

    private func append(_ bytes: ArraySlice<UInt8>) throws(UVError) {
        var rest = bytes
        while !rest.isEmpty {
            let room = limits.fileBytes - fileBytes
            if rest.count <= room { return try put(rest) }
            let fitting = rest.prefix(max(0, room))
            if let newline = fitting.lastIndex(of: UInt8(ascii: "\n")) {
                try put(rest[...newline])
                rest = rest[(newline + 1)...]
            } else if fileBytes == 0 {
                // This line is longer than a whole file.
                try put(fitting)
                rest = rest.dropFirst(fitting.count)
            }
            try rotate()
        }
    }

    private func put(_ bytes: ArraySlice<UInt8>) throws(UVError) {
        guard !bytes.isEmpty else { return }
        if file == nil { try open() }
        guard let file else { return }
        defer { fileBytes = (try? file.length()) ?? fileBytes }
        try file.write(Array(bytes))
        endsWithNewline = bytes.last == UInt8(ascii: "\n")
    }

    private func noteLoss() throws(UVError) {
        guard lost.bytes > 0 else { return }
        let note = "[glm-agent: \(lost.lines) lines of output, with \(lost.bytes) bytes, could not be written]\n"
        try append(Array(((endsWithNewline ? "" : "\n") + note).utf8)[...])
        lost = LostOutput()
    }

    private func open() throws(UVError) {
        let opened = try OpenFile(EngineLog.current(in: directory), .append, permissions: 0o600)
        fileBytes = try opened.length()
        file = opened
    }

    private func rotate() throws(UVError) {
        file = nil
        endsWithNewline = true
        var count = 0
        while count < limits.files, Files.exists(EngineLog.file(count, in: directory)) {
            count += 1
        }
        if count == limits.files {
            count -= 1
            try Files.remove(EngineLog.file(count, in: directory))
        }
        for index in stride(from: count, to: 0, by: -1) {
            let newer = EngineLog.file(index - 1, in: directory)
            guard rename(newer, EngineLog.file(index, in: directory)) == 0 else {
                throw UVError(errno: errno, operation: "rotate", subject: newer)
            }
        }
        try open()
    }
}

/// The names of the log files.
enum EngineLog {
    static func current(in directory: String) -> String { file(0, in: directory) }

    /// The current file has index 0. Higher numbers are older.
    static func file(_ index: Int, in directory: String) -> String {
        index == 0 ? "\(directory)/engine.log" : "\(directory)/engine.log.\(index)"
    }
}
