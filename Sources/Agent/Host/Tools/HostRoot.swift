// The root of a node's file system. In production it is `/`. A test or a rehearsal uses a directory with the same
// structure.

import EventLoop
import Glibc

/// The prefix of every absolute path of the node.
public struct HostRoot: Hashable, Sendable {
    private let prefix: String

    /// - Parameter directory: `/` for the real node.
    public init(_ directory: String = "/") {
        var prefix = directory[...]
        while prefix.hasSuffix("/") { prefix.removeLast() }
        self.prefix = String(prefix)
    }

    /// The path on this machine for an absolute path of the node.
    public func path(_ absolute: String) -> String { prefix + absolute }

    /// Whether the path exists. A dangling link does not count.
    func exists(_ absolute: String) -> Bool { access(path(absolute), F_OK) == 0 }
}
