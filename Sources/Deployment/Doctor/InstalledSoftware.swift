// The software that the commands of a node need. It decides which command is launched: the arguments of an engine are
// translated for the version of SGLang, and those of a router for the router that is installed.

public import Ascend
import Base
public import Profiles

/// What the Python of a shard says is installed.
public struct InstalledSoftware: Codable, Hashable, Sendable {
    /// The version of SGLang as Python prints it. Nil if no command needs SGLang.
    public var sglang: Fact<String>?
    /// The command that starts the installed router. The gap is `notInstalled` if there is none. Nil if no command
    /// needs a router that glm-agent knows.
    public var router: Fact<[String]>?

    /// The version of MemFabric as Python prints it. Nil if no command needs it.
    public var memfabric: Fact<String>?

    public init(
        sglang: Fact<String>? = nil, router: Fact<[String]>? = nil, memfabric: Fact<String>? = nil
    ) {
        self.memfabric = memfabric
        self.sglang = sglang
        self.router = router
    }

    /// Nil if SGLang is not needed, or if the node cannot tell its version. The length is limited, because the
    /// version becomes a part of the Raft log.
    public var version: Version? { Self.version(sglang) }

    /// Nil if MemFabric is not needed or not installed.
    public var memfabricVersion: Version? { Self.version(memfabric) }

    private static func version(_ fact: Fact<String>?) -> Version? {
        fact?.value.flatMap { $0.utf8.count <= 200 ? Version($0) : nil }
    }

    public var lacksRouter: Bool { router?.gap?.kind == .notInstalled }
}

/// An SGLang that is too old for its MemFabric. It is only a warning, because an image may have a patched SGLang.
public struct TransferMismatch: Hashable, Sendable {
    let sglang, memfabric, needed: Version

    /// Nil if the versions fit, or if one of them is unknown.
    public init?(sglang: Version?, memfabric: Version?) {
        guard let sglang, let memfabric,
            let needed = MemFabric.behaviour(of: memfabric).oldestSGLang, sglang < needed
        else { return nil }
        (self.sglang, self.memfabric, self.needed) = (sglang, memfabric, needed)
    }

    public var evidence: String {
        "SGLang \(sglang) announces the transfer port 0 with MemFabric \(memfabric), so that "
            + "prefill probably cannot send a cache to decode"
    }

    public var remedy: String {
        "install SGLang \(needed) or later, or memfabric-hybrid 1.0.8"
    }
}

extension Checker {
    /// Part of check 7. Nobody knows which arguments an SGLang without a version understands. If the search for a
    /// router fails, the published one is launched, and its own error message tells more.
    mutating func checkInstalledSoftware() {
        for (node, software) in cluster.installed {
            if let sglang = software.sglang, software.version == nil {
                let why = sglang.value.map { "Python says \"\($0)\"" } ?? sglang.gap?.description
                report(
                    .error, node, "cannot tell its version of SGLang: \(why ?? "")",
                    remedy: "install a release of SGLang for the Python in the command of the "
                        + "profile, or build it from a full working copy")
            }
            if software.lacksRouter {
                report(
                    .error, node, "the package sglang-router is not installed",
                    remedy: "pip install sglang-router==0.3.2, or use an image that has it")
            } else if let gap = software.router?.gap {
                report(.unknown, node, "the installed router is unknown: \(gap.detail)")
            }
        }
        checkInstalledMemFabric()
    }

    /// Part of check 7. A MemFabric that shares a store and one that does not never find each other.
    private mutating func checkInstalledMemFabric() {
        let versions = cluster.installed.compactMap { node, found in
            found.memfabricVersion.map { (node: node, value: $0) }
        }
        compare(
            .error, "memfabric-hybrid",
            versions.map { ($0.node, MemFabric.behaviour(of: $0.value).sharesStore) },
            shown: { "a version \($0 ? "with" : "without") a shared store" },
            remedy: "install one version on all prefill and decode nodes")
        for (node, version) in versions {
            guard
                let mismatch = TransferMismatch(
                    sglang: cluster.software[node]?.version, memfabric: version)
            else { continue }
            report(.warning, node, mismatch.evidence, remedy: mismatch.remedy)
        }
    }

    /// All ranks of a group get their arguments for one version of SGLang.
    mutating func compareInstalledSGLang() {
        compare(
            .error, "sglang",
            cluster.installed.compactMap { node, found in found.version.map { (node, $0) } },
            remedy: "install one version on all nodes of the group")
    }
}
