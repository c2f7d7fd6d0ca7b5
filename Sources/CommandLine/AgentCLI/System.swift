// What commands need from the operating system.

import Base
import EventLoop
import Glibc
import Host
import Profiles

/// The current wall clock, for ages.
func currentWallTime() -> WallTime { Loop.wallTime }

/// The current monotonic clock, for durations.
func currentInstant() -> Instant { Loop.now }

/// The environment of this process.
func currentEnvironment() -> [String: String] {
    var variables: [String: String] = [:]
    var entry = environ
    while let text = entry.pointee {
        let pair = String(cString: text).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        if pair.count == 2 { variables[String(pair[0])] = String(pair[1]) }
        entry += 1
    }
    return variables
}

/// The absolute path without symbolic links.
func resolved(_ path: String) throws -> String {
    guard let result = realpath(path, nil) else {
        throw UVError(errno: errno, operation: "resolve", subject: path)
    }
    defer { free(result) }
    return String(cString: result)
}

/// The path of this program, with which agents and shims are started.
func ownExecutable() throws -> String { try resolved("/proc/self/exe") }

func makeTemporaryDirectory(_ name: String) throws -> String {
    let parent = currentEnvironment()["TMPDIR"] ?? "/tmp"
    var template = Array("\(parent)/\(name)-XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else {
        throw UVError(errno: errno, operation: "make a directory in", subject: parent)
    }
    return String(decoding: template.dropLast().map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
}

extension Loop {
    /// Starts some work, and runs the loop until the work reports its result.
    func result<Value>(of work: (_ finish: @escaping (Value) -> Void) throws -> Void) throws -> Value {
        var result: Value?
        try work {
            result = $0
            self.stop()
        }
        if result == nil { run() }
        guard let result else { throw CommandFailure("the event loop ended without a result") }
        return result
    }
}

/// The version of SGLang that the Python of the engines has on this host.
func findSGLang(for profile: Profile, in container: Container?, environment: [String: String])
    throws -> Result<String, PlainError>
{
    let loop = try Loop()
    defer { loop.close() }
    return try loop.result { done in
        SGLangFinder(
            loop, environment: environment, unset: profile.unset, searchPaths: profile.searchPaths, in: container
        ).find(
            python: profile.command.first ?? "python3", source: profile.source, within: .seconds(30)
        ) { done($0.map(\.sglang)) }
    }
}
