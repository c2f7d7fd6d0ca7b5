// The parts of `why GROUP` and of `status` about loads: the phases of the last starts, and the weights on spares.

import Base
import Node
import Shell
import Supervision

extension StartComparison {
    /// A paragraph that follows other text. Empty if no start is known.
    func text(on screen: Screen) -> String {
        guard !nodes.isEmpty else { return "" }
        let titles = Self.phases.map { $0.uppercased() + "#" }
        var table = Table(titles: ["GEN#", "RANK#", "NODE"] + titles + ["TOTAL#", "END"])
        for start in nodes {
            let times = Self.phases.map(start.seconds(in:)) + [start.totalSeconds]
            var row = ["\(start.generation)", "\(start.rank)", start.node]
            row += times.map { $0.map { decimal($0, digits: 0) } ?? "-" }
            row.append(start.outcome?.rawValue ?? "loads")
            table.add(row: row)
        }
        let heading = screen.styled("THE LAST STARTS, IN SECONDS", .heading)
        return (["", heading] + screen.lines(table) + slow.map(\.text)).text
    }
}

extension StartComparison.SlowNode {
    fileprivate var text: String {
        let advice =
            phase == StartComparison.imports
            ? "Check its processor load and the disk with Python or the image."
            : "Its page cache may have been cold. If this repeats, check its disk or mount."
        return
            "\(node.printable) is much slower in generation \(generation): the \(phase.printable) took "
            + "\(decimal(seconds, digits: 0)) s there, and \(decimal(usualSeconds, digits: 0)) s "
            + "elsewhere. \(advice)"
    }
}

extension CachedWeights {
    /// The note below a spare.
    var text: String {
        if let error { return "the weights are not kept in the page cache: \(error)" }
        let size = { (bytes: Int) in decimal(Double(bytes) / Double(1 << 30), digits: 1) + " GiB" }
        guard fits else {
            return "the weights do not fit into the page cache: they have \(size(totalBytes)), "
                + "and the host and the agent's cgroup leave \(size(roomBytes))"
        }
        let part = cachedBytes.map { "\(Int(Double($0) * 100 / Double(max(1, totalBytes)))) %" }
        return "weights in the page cache: \(part ?? "an unknown part") of \(size(totalBytes))"
            + (part == nil ? "; the kernel tells it only to root and to the owner of the files" : "")
    }
}
