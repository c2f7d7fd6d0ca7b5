// Checks 7, 12 and 14: versions, weights and clocks. If ranks have different versions, their error messages do not
// mention versions. If one weight file differs, the model answers nonsense.

import Ascend
import Base

extension Checker {
    mutating func checkVersions() -> String {
        let subjects: [(String, (SoftwareVersions) -> Fact<String>)] = [
            ("driver", { $0.driver }), ("firmware", { $0.firmware }), ("CANN", { $0.cannInUse }),
            ("HCCL", { $0.hccl }), ("NNAL", { $0.nnal }),
            ("python", { $0.version(of: "python") }), ("torch", { $0.version(of: "torch") }),
            ("torch_npu", { $0.version(of: "torch_npu") }),
            ("sglang", { $0.version(of: "sglang") }),
            ("memfabric-hybrid", { $0.version(of: "memfabric-hybrid") }),
        ]
        checkImages()
        var summary: [String] = []
        var missing: [String] = []
        for (name, version) in subjects {
            var values: [(node: NodeID, value: String)] = []
            for (node, found) in answered where found.inventory.image?.gap == nil {
                switch version(found.inventory.software) {
                case .known(let value): values.append((node, value))
                case .unknown(let gap) where gap.kind == .notInstalled:
                    // The software may be there without the file that has its version.
                    values.append((node, Self.notInstalled))
                case .unknown(let gap):
                    report(.unknown, node, "\(name): \(gap)", remedy: gap.complaint?.remedy ?? "")
                }
            }
            let known = values.filter { $0.value != Self.notInstalled }
            // HCCL refuses a rank with another version of itself (EI0008).
            let isRefused = ["CANN", "HCCL"].contains(name) && !Common(known).isEqual
            let isRisk =
                !["python", "memfabric-hybrid"].contains(name)
                && !(name == "firmware" && Common(known).isEqual)
            compare(
                isRefused ? .error : isRisk ? .risk : .warning, name, isRefused ? known : values,
                remedy: "install the version of the other nodes")
            if !values.isEmpty, values.allSatisfy({ $0.value == Self.notInstalled }) {
                missing.append(name)
            }
            if let first = values.first?.value { summary.append("\(name) \(first)") }
        }
        let place = answered.count == 1 ? "" : " on any node"
        if answered.contains(where: { $0.found.engine == .sglang }), let sglang = missing.firstIndex(of: "sglang") {
            missing.remove(at: sglang)
            // A working copy on the search path has no package. The preflight shows whether it can be imported.
            report(
                .warning, nil,
                "sglang was not found\(place), and the engine is sglang",
                remedy:
                    "install it for the Python in the command of the profile, or name a Python that has it "
                    + "there (command: in a profile_file)")
        }
        reportMissing(missing, place)
        compareKernelPackages()
        for (node, found) in answered { checkDriver(node, found) }
        checkInstalledSoftware()
        checkCommands()
        return summary.joined(separator: ", ")
    }

    private static let notInstalled = "not found"

    /// Not every deployment needs these packages, so all nodes may lack them.
    private mutating func compareKernelPackages() {
        for name in ["sgl-kernel-npu", "deep-ep", "triton-ascend", "transformers"] {
            let versions = values(\.inventory.software).filter { $0.value.python.gap == nil }
            compare(
                name == "transformers" ? .warning : .risk, name,
                versions.map { ($0.node, $0.value.package(name) ?? Self.notInstalled) },
                remedy: "install the version of the other nodes")
        }
    }

    /// The oldest driver with which memfabric can transfer KV cache between dies.
    private static let oldestForTransfer = HDKVersion("24.1.RC2")
    /// The oldest driver with which HCCL names the ranks whose TLS switches differ (EI0016).
    private static let oldestThatNamesTLS = HDKVersion("25.2.0")

    private mutating func checkDriver(_ node: NodeID, _ found: NodeExamination) {
        guard let text = found.inventory.software.driver.value else { return }
        guard let version = HDKVersion(text) else {
            return report(.info, node, "driver \(text): it is unknown whether this version is new enough")
        }
        if let oldest = Self.oldestForTransfer, version < oldest {
            report(
                found.hasStore ? .error : .warning, node,
                "driver \(text) is too old: the transfer between prefill and decode needs \(oldest)",
                remedy:
                    "install a newer HDK, driver and firmware together (25.5.2 is what SGLang documents)"
            )
        } else if let oldest = Self.oldestThatNamesTLS, version < oldest {
            report(.info, node, "driver \(text) is older than \(oldest): HCCL cannot report which TLS switch differs")
        }
    }

    /// Reports packages that are missing on all nodes. This is not a difference, and the doctor mostly does not know
    /// whether they are needed.
    private mutating func reportMissing(_ names: [String], _ place: String) {
        guard let last = names.last else { return }
        let others = names.dropLast().joined(separator: ", ")
        report(
            .unknown, nil,
            others.isEmpty ? "\(last) was not found\(place)" : "\(others) and \(last) were not found\(place)",
            remedy:
                "install \(others.isEmpty ? "it" : "them"), or check that the agent has the same PATH as "
                + "the engines")
    }

    // MARK: - Check 12: weights

    mutating func checkWeights() -> String {
        checkWeightsOfContainers()
        checkContents()
        var digests: [(node: NodeID, value: WeightsDigest)] = []
        for (node, found) in answered {
            switch found.inventory.weights {
            case .known(let digest):
                // A broken copy is reported already. In a comparison it would make the intact ones suspect.
                // A defect of all copies must not hide their differences.
                let isComparable = found.defects.allSatisfy { defect in
                    defect.kind == .unreadable || answered.allSatisfy { $0.1.defects.contains(defect) }
                }
                if isComparable { digests.append((node, digest)) }
            // Only a directory that does not answer proves a hang. Its files may be slow.
            case .unknown(let gap) where gap.kind == .timedOut && gap.subject == found.modelPath:
                let problem = AgentProblem(weights: gap)
                report(.error, node, problem.evidence, remedy: problem.remedy)
            case .unknown where found.model?.isDirectory == false:
                report(.unknown, node, "the model is no directory, so its files were not examined")
            case .unknown(let gap) where gap.kind == .notInstalled:
                reportMissingWeights(node, gap, isNeeded: found.engine != .rehearsal)
            case .unknown(let gap) where gap.kind == .notAsked:
                report(.unknown, node, "no directory was named", remedy: "name it with --model")
            case .unknown(let gap): report(node, gap: gap)
            }
        }
        let remedy: String =
            "run \(copyCommand(for: digests.first?.value.path ?? "")) with a node that has the right files, and remove "
            + "surplus files"
        compare(
            .error, "config.json",
            digests.compactMap { node, digest in digest.configurationHash.value.map { (node, $0) }
            },
            shown: { String($0.prefix(16)) }, remedy: remedy)
        compareFiles(digests, remedy: remedy)
        guard let first = digests.first?.value else { return "no weights are needed" }
        return "\(first.path): \(first.files.count) files, \(first.totalBytes) bytes"
    }

    /// Names the files that differ. Files that differ between the same nodes make one finding.
    private mutating func compareFiles(_ digests: [(node: NodeID, value: WeightsDigest)], remedy: String) {
        for (node, digest) in digests {
            guard let file = digest.files.first(where: { $0.fingerprint == nil }) else { continue }
            report(.unknown, node, "the content of \(file.name) was not compared", remedy: "make the file readable")
        }
        let lists = digests.map {
            (node: $0.node, files: Dictionary(grouping: $0.value.files, by: \.name))
        }
        func values(_ name: String) -> [(node: NodeID, value: String)] {
            let files = lists.map { (node: $0.node, file: $0.files[name]?.first) }
            let sizes = files.map {
                ($0.node, $0.file.map { "\($0.bytes) bytes" } ?? "no such file")
            }
            guard Common(sizes).isEqual else { return sizes }
            return files.compactMap { node, file in
                file?.fingerprint.map { (node, "fingerprint \($0)") }
            }
        }
        let files = Set(lists.flatMap(\.files.keys)).subtracting(["config.json"]).sorted()
        // A file that is missing is an error of `checkContents`, if the engine needs it. But SGLang may load every
        // shard that it finds.
        func severity(_ name: String) -> Severity {
            let isEverywhere = lists.allSatisfy { $0.files[name] != nil }
            return name.hasSuffix(".safetensors") || isEverywhere && isReadByEngine(name) ? .error : .warning
        }
        let alike = files.grouped(by: severity).flatMap {
            $0.members.grouped { Common(values($0)).parties.map(\.nodes) }.map(\.members)
        }
        for names in alike {
            let others =
                names.dropFirst().prefix(3).joined(separator: ", ")
                + (names.count > 4 ? " and \(names.count - 4) more" : "")
            let subject = names[0] + (others.isEmpty ? "" : " (also different: \(others))")
            compare(severity(names[0]), subject, values(names[0]), remedy: remedy)
        }
    }

    private mutating func reportMissingWeights(_ node: NodeID, _ gap: Gap, isNeeded: Bool) {
        // The detail names the models nearby.
        let (path, example): (String, String) = (gap.subject, gap.detail.isEmpty ? "" : ", such as \(gap.detail)")
        guard isNeeded else {
            return report(.info, node, "there is no \(path), but the rehearsal engine needs no weights")
        }
        report(
            .error, node, "the directory of the weights is missing: \(path)",
            remedy:
                "copy or mount the weights there, or apply a deployment with the right model_path\(example)"
        )
    }

    // MARK: - Check 14: clocks

    /// Equal clocks matter for comparing the logs of several nodes and for certificates, which have dates.
    mutating func checkClocks() -> String {
        let offsets = cluster.nodes.compactMap { examined in
            examined.clockAhead.map { (node: examined.node, ahead: $0) }
        }
        let sorted = offsets.map(\.ahead).sorted()
        guard sorted.count > 1 else {
            if cluster.isLocal { reportLocal("only the agents know the other nodes") }
            if cluster.nodes.count < 2 { return "one node" }
            report(.unknown, nil, "the clocks were not compared")
            return ""
        }
        // The median hardly changes if one clock is wrong, even if it is the clock of the asking node.
        let middle = sorted[(sorted.count - 1) / 2]
        for (node, ahead) in offsets {
            let difference = ahead - middle
            let size = difference < .zero ? .zero - difference : difference
            guard size >= .seconds(1) else { continue }
            let direction = difference < .zero ? "behind" : "ahead of"
            report(
                .warning, node,
                "its clock is \(size.components.seconds) s \(direction) the others",
                remedy: "let chronyd or ntpd set it (chronyc tracking)")
        }
        return "within a second"
    }
}

extension SoftwareVersions {
    /// The toolkit that an engine finds first.
    fileprivate var cannInUse: Fact<String> {
        cann.first?.version ?? .unknown(Gap(.notInstalled, "CANN", "no toolkit was found"))
    }

    fileprivate func version(of name: String) -> Fact<String> {
        package(name).map { .known($0) } ?? .unknown(python.gap ?? Gap(.notInstalled, name, ""))
    }
}

/// Whether this file of a model decides what an engine computes: a shard, an index, or a file of the tokenizer, the
/// configuration or the quantization.
func isReadByEngine(_ name: String) -> Bool {
    let names = [
        "config.json", "generation_config.json", "quant_model_description.json", "tokenizer.json",
        "tokenizer.model",
        "tokenizer_config.json", "vocab.json", "merges.txt", "chat_template.jinja",
    ]
    return names.contains(name) || [".safetensors", ".safetensors.index.json"].contains(where: name.hasSuffix)
}

extension NodeExamination {
    /// Whether an engine of the node transfers the KV cache with MemFabric.
    var hasStore: Bool { shards.contains { $0.environment["ASCEND_MF_STORE_URL"] != nil } }
}
