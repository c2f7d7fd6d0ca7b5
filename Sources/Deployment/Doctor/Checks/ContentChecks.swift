// Parts of the checks 11 and 12: what is wrong with a model on one node, whatever the other nodes have.

import Ascend
import Base

extension NodeExamination {
    /// Nil if the engine loads its model from another place.
    fileprivate var contents: ModelContents? {
        guard let digest = inventory.weights.value, !digest.files.isEmpty, model?.path ?? digest.path == digest.path
        else { return nil }
        return digest.contents
    }

    /// The defects of the files that the engine of this node needs. Only the operator knows which files a custom
    /// command needs.
    var defects: [FileDefect] {
        guard let contents else { return [] }
        let options = model ?? ModelOptions()
        var all = contents.defects
        if options.quantization == "modelslim", !contents.isQuantized {
            all.append(FileDefect(.quantization, "quant_model_description.json", .missing))
        }
        return all.filter {
            options.parts.contains($0.part) && (engine != .command || $0.kind != .missing)
        }
    }
}

extension Checker {
    /// Part of check 12. Files with the same kind of defect make one finding.
    mutating func checkContents() {
        for (node, found) in answered {
            for (kind, alike) in found.defects.grouped(by: \.kind) {
                let others =
                    alike.dropFirst().prefix(3).map(\.file).joined(separator: ", ")
                    + (alike.count > 4 ? " and \(alike.count - 4) more" : "")
                report(
                    kind == .unreadable ? .unknown : .error, node,
                    alike[0].evidence + (others.isEmpty ? "" : " (also: \(others))"),
                    remedy: alike[0].remedy)
            }
            checkFit(node, found)
        }
    }

    /// An engine may leave out layers for speculative decoding or for images. A tenth is allowed for them. Weights that
    /// are quantised during the load need less than their files.
    private mutating func checkFit(_ node: NodeID, _ found: NodeExamination) {
        let sizes = (found.inventory.dies.value ?? []).compactMap(\.memory?.totalMegabytes)
        guard let contents = found.contents, let options = found.model, let dies = options.dies,
            let megabytes = sizes.max(), megabytes > 0,
            options.quantization == nil || contents.isQuantized
        else { return }
        let needed = Double(contents.tensorBytes) / 1e9
        let present = Double(dies) * Double(megabytes) * 1.048576e-3
        let allowed = present * min(1, options.memoryFraction ?? 1)
        guard needed > allowed, allowed >= 0 else { return }
        let share = allowed < present ? ", and --mem-fraction-static allows \(Int(allowed)) GB" : ""
        report(
            needed * 0.9 > present ? .error : .warning, nil,
            "the weights need \(Int(needed)) GB, but \(dies) dies have \(Int(present)) GB\(share)",
            remedy: "give the group more dies, or use weights that are quantised further")
    }

    /// Part of check 11. Every rank allocates its own cache.
    mutating func checkHostCache(_ node: NodeID, _ found: NodeExamination) {
        guard let wanted = found.model?.hostCacheGigabytes,
            let present = found.inventory.memoryBytes.map({ $0 / 1_000_000_000 }), wanted > present
        else { return }
        report(
            .error, node,
            "--hicache-size needs \(wanted) GB for the ranks of this node, but the host has \(present) GB",
            remedy: "lower --hicache-size: it is the size for each rank")
    }
}

extension FileDefect {
    fileprivate var evidence: String {
        let subject = "the \(part.rawValue) file \(file)"
        return switch kind {
        case .missing: "\(subject) is missing"
        case .pointer: "\(subject) is only a git-lfs pointer"
        case .damaged: "\(subject) is damaged: \(detail)"
        case .unreadable: "\(subject) was not examined: \(detail)"
        }
    }

    fileprivate var remedy: String {
        let copy = "download it again, or run glm-agent weights --from NODE with a node that has it"
        return switch (kind, part) {
        case (.pointer, _): "run git lfs pull in the directory of the weights"
        case (.unreadable, _): "make the file readable"
        case (.missing, .tokenizer): copy + "; or name another directory with --tokenizer-path"
        case (.missing, .quantization): copy + "; unquantised weights need no --quantization"
        default: copy
        }
    }
}
