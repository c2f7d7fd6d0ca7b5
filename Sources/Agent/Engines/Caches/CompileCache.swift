// The directory in which an engine keeps what it compiles. It is in the state directory, so it survives a container.
// The agent has made it, so the agent may remove it. A directory that an operator names is never touched.

import Base
public import EventLoop
import Glibc

/// The compile caches of an engine: `<state>/compile-cache/since-<name>`.
public struct CompileCache: Hashable, Sendable {
    private static let prefix = "since-"
    /// Newer SGLang puts the caches of Triton and Inductor below this directory by itself.
    private static let sglangVariable = "SGLANG_CACHE_DIR"
    private static let cannVariable = "ASCEND_CACHE_PATH"

    private let parent: String
    private let name: String

    public init(state: String, name: String) {
        parent = "\(state)/compile-cache"
        self.name = Self.prefix + name
    }

    var path: String { "\(parent)/\(name)" }

    /// The variables that lead the compilers here. An operator's choice wins.
    func variables(isChosen: (String) -> Bool) -> [NamedValue] {
        var places = [(Self.sglangVariable, ""), ("TORCHAIR_CACHE_HOME", "/torchair")]
        if !isChosen(Self.sglangVariable) {
            places += [("TRITON_CACHE_DIR", "/triton"), ("TORCHINDUCTOR_CACHE_DIR", "/inductor")]
        }
        // CANN allows only these characters, and its directory must exist.
        if path.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/._-".contains($0)) }) {
            places.append((Self.cannVariable, ""))
        }
        return places.filter { !isChosen($0.0) }.map { NamedValue($0.0, path + $0.1) }
    }

    /// Triton loads libraries from its cache, which fails on a file system that is mounted with noexec.
    var allowsLibraries: Bool {
        var status = statvfs()
        let noexec: UInt = 8
        return statvfs(path, &status) == 0 && status.f_flag & noexec == 0
    }

    /// Removes the caches of earlier starts. The call blocks.
    public func removeOthers() throws(UVError) {
        guard Files.exists(parent) else { return }
        for entry in try Files.list(parent)
        where entry.isDirectory && entry.name.hasPrefix(Self.prefix) && entry.name != name {
            try Files.removeTree("\(parent)/\(entry.name)")
        }
    }
}
