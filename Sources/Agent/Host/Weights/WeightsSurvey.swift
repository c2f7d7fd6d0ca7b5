// What a node has in the directory of the weights, and which of its engines use it. All calls block.

public import Ascend
import Base
import EventLoop
import Glibc

public struct WeightsSurvey: Codable, Hashable, Sendable {
    public struct File: Codable, Hashable, Sendable {
        public let digest: WeightsDigest.File
        public var access: FileAccess
        public var isDefective: Bool = false
        /// Whether an engine has started since the last change of the file.
        public var isLoaded: Bool = false
        /// `FileStatus.version`.
        public var version: String = ""

        public init(_ digest: WeightsDigest.File, access: FileAccess) { (self.digest, self.access) = (digest, access) }

        public var name: String { digest.name }
        public var bytes: Int { digest.bytes }
    }

    /// With those of subdirectories, and without hidden ones.
    public var files: [File] = []
    /// The names that are no plain text, made printable. These files are not copied.
    public var oddNames: [String] = []
    /// What an interrupted copy has left.
    public var partialFiles: [WeightsDigest.File] = []
    public var contents: ModelContents = ModelContents()
    public var directories: DirectoryAccess = DirectoryAccess()
    public var freeBytes: Int = 0
    /// The identity of the weights of each engine that runs from the directory. Nil if no gate has recorded it.
    public var engines: [String?] = []

    public init() {}
}

/// The directory of the weights on this node.
public struct WeightsDirectory: Sendable {
    public let path: String
    let cache: ChecksumCache

    /// Files grow here, so an engine never reads half a file.
    var partial: String { "\(path)/.glm-agent-partial" }

    /// `caches` is the directory that keeps the checksums.
    public init(_ path: String, caches: String) {
        self.path = path
        cache = ChecksumCache(file: "\(caches)/\(sha256(resolvedPath(path) ?? path).prefix(32)).json")
    }

    public func survey() throws -> WeightsSurvey {
        var survey: WeightsSurvey = WeightsSurvey()
        let engines: [(identity: String?, start: Double)] = runningEngines()
        survey.engines = engines.map(\.identity).uniqued
        for (name, status) in FileStatus(path)?.isDirectory == true ? try regularFiles(in: path) : [] {
            guard name.printable == name else { continue }
            let facts: ChecksumCache.Entry = describe(name, status)
            var file: WeightsSurvey.File = WeightsSurvey.File(
                .init(name: name, bytes: status.bytes, fingerprint: facts.fingerprint),
                access: FileAccess(of: "\(path)/\(name)", status))
            (file.isDefective, file.version) = (facts.isDefective, status.version)
            file.isLoaded = engines.contains { status.changed < $0.start }
            survey.files.append(file)
        }
        let directories: [String] = [""] + survey.files.flatMap { parents(of: $0.name).dropLast() }.uniqued
        survey.oddNames = directories.flatMap { oddNames(in: "\(path)/\($0)") }
        survey.partialFiles = try (Files.exists(partial) ? regularFiles(in: partial) : []).map {
            .init(name: $0.name, bytes: $0.status.bytes, fingerprint: nil)
        }
        survey.contents = try ModelContents(of: path, in: LocalModelStorage())
        survey.directories = DirectoryAccess(of: path, files: survey.files.map(\.name))
        survey.freeBytes = try freeBytes()
        if !survey.files.isEmpty { try cache.save() }
        return survey
    }

    private func describe(_ name: String, _ status: FileStatus) -> ChecksumCache.Entry {
        if let known: ChecksumCache.Entry = cache[name, status], known.fingerprint != nil { return known }
        var entry: ChecksumCache.Entry = ChecksumCache.Entry(version: status.version)
        entry.fingerprint = try? fingerprint(of: "\(path)/\(name)", bytes: status.bytes)
        entry.isDefective = ModelFile("\(path)/\(name)", bytes: status.bytes, in: LocalModelStorage()).isDefective
        cache.remember(entry, for: name)
        return entry
    }

    private func freeBytes() throws(UVError) -> Int {
        let nearest: String = parents(of: path).last(where: Files.exists) ?? "/"
        var status: statvfs = statvfs()
        guard statvfs(nearest, &status) == 0 else {
            throw UVError(errno: errno, operation: "look at", subject: nearest)
        }
        // Some file systems do not tell their size, or have no limit of files.
        if status.f_files > 0, status.f_favail == 0 { return 0 }
        return status.f_blocks == 0 ? .max : Int(min(Double(status.f_bavail) * Double(status.f_frsize), 1e18))
    }

    /// Those of agents and of scripts, also in containers, and under any name of the directory.
    private func runningEngines() -> [(identity: String?, start: Double)] {
        guard let place: FileIdentity = FileIdentity(of: path + "/.") else { return [] }
        let uptime: Double = ProcFile.rows("/proc/uptime").first?.first.flatMap { Double($0) } ?? 0
        let boot: Double = Double(Loop.wallTime.millisecondsSinceEpoch) / 1000 - uptime
        return ProcessTable().entries.compactMap { process in
            let words: [String] = process.arguments.flatMap { $0.split(separator: "=", maxSplits: 1).map(String.init) }
            let paths: [String] = zip(words, words.dropFirst()).compactMap { flag, value in
                if flag.hasPrefix("--"), value.hasPrefix("/") { return "root\(value)" }
                return flag.hasPrefix("--model") ? "cwd/\(value)" : nil
            }.map { "/proc/\(process.processID)/\($0)/." }
            guard !paths.isEmpty else { return nil }
            let environment: [String] = process.environment
            let isEngine: Bool =
                words.prefix(4).contains { $0.contains("sglang") } && !words.contains { $0.contains("bench") }
                || environment.contains { $0.hasPrefix("GLM_AGENT_SHARD=") }
            guard isEngine, paths.contains(where: { FileIdentity(of: $0) == place }) else { return nil }
            let prefix: String = WeightsDigest.identityVariable + "="
            let identity: String? = environment.first { $0.hasPrefix(prefix) }.map {
                String($0.dropFirst(prefix.count))
            }
            return (identity, boot + Double(process.identity.startTicks) / Double(sysconf(Int32(_SC_CLK_TCK))))
        }
    }

    var isInUse: Bool { !runningEngines().isEmpty }
}

/// `/a`, `/a/b` for `/a/b`; and `a`, `a/b` for `a/b`.
func parents(of path: String) -> [String] {
    let parts: [Substring] = path.split(separator: "/")
    return parts.indices.map { (path.hasPrefix("/") ? "/" : "") + parts[...$0].joined(separator: "/") }
}
