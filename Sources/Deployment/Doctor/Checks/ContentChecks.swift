// Parts of the checks 11 and 12: what is wrong with a model on one node, whatever the other nodes have.

import Ascend
import Base

extension NodeExamination {
    /// Nil if the engine loads its model from another place.
    fileprivate var contents: ModelContents? {
        guard let digest = inventory.weights.value, model?.path ?? digest.path == digest.path else { return nil }
        return digest.contents
    }

    var verdict: ModelVerdict? {
        guard let contents, let path: String = inventory.weights.value?.path else { return nil }
        return ModelVerdict(of: contents, at: path, for: model ?? ModelOptions(), isCustomCommand: engine == .command)
    }

    var defects: [FileDefect] { verdict?.defects ?? [] }
}

extension Checker {
    /// Part of check 12.
    mutating func checkContents() {
        for (node, found) in answered {
            let problems: [ModelProblem] = found.verdict?.problems ?? []
            for problem in problems { report(problem.severity, node, problem.evidence, remedy: problem.remedy) }
            if let digest: WeightsDigest = found.inventory.weights.value, digest.files.isEmpty, problems.isEmpty {
                report(.error, node, "\(digest.path) is empty", remedy: "copy the weights there")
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
