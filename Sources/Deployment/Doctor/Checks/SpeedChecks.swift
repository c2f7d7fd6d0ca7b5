// Check 16: the speed of the nodes. A group is as fast as its slowest node. This check runs only on request, because it
// slows down running engines. It compares each node with the median, because the correct speed of a machine is unknown.

import Ascend
import Base

extension Checker {
    mutating func checkSpeed() -> String {
        guard !cluster.speeds.isEmpty else {
            report(.info, nil, "not asked", remedy: "run it with --stress")
            return ""
        }
        let measures = cluster.speeds.compactMap { speed in
            known(speed.fact, on: speed.node).map { (node: speed.node, measure: $0) }
        }
        compareSpeeds(
            "one thread", "million steps/s",
            measures.map { ($0.node, $0.measure.millionStepsPerSecond) })
        compareSpeeds(
            "memory", "MB/s", measures.map { ($0.node, $0.measure.memoryMegabytesPerSecond) })
        report(.info, nil, "only processors and memory were measured, not the dies")
        return ""
    }

    private mutating func compareSpeeds(
        _ subject: String, _ unit: String, _ values: [(node: NodeID, value: Int)]
    ) {
        let sorted = values.map(\.value).sorted()
        guard let slowest = sorted.first, let fastest = sorted.last else { return }
        // For an even number of nodes this is the higher middle value. So with two nodes, the slower one is reported.
        let middle = sorted[sorted.count / 2]
        report(.ok, nil, "\(subject): \(slowest) to \(fastest) \(unit)")
        for (node, value) in values where Double(value) * 5 < Double(middle) * 4 {
            report(
                .warning, node,
                "\(subject): \(value) \(unit), while the median of all nodes is \(middle)",
                remedy:
                    "check the governor, the temperature, missing memory (dmidecode -t memory) and "
                    + "other processes on the node (top)")
        }
    }
}
