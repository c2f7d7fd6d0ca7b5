// Samples of log findings.

import ClusterState
import Base
import Consensus
import Diagnosis
import WireProtocol

extension Sample {
    private static let shard = ShardID(group: GroupName("prefill-0"), generation: Generation(3), rank: NodeRank(1))

    static let findings: [Sample] = [
        Sample("findings of a node whose shards are well", .findings(NodeLogReport(node: NodeID("n"), shards: []))),
        Sample(
            "findings",
            .findings(
                NodeLogReport(
                    node: NodeID("node-2"),
                    shards: [
                        ShardLogReport(shard: shard, findings: []),
                        ShardLogReport(
                            shard: shard,
                            findings: [
                                LogFinding(
                                    kind: "EI0015", line: "Failed to connect agent[17,18,]",
                                    time: TimeSpan(
                                        earliest: 1_795_547_128_119_000,
                                        latest: 1_795_547_128_119_999), worldRank: 0, die: 0,
                                    accused: Accused(worldRanks: [17, 18], nodeRank: 1, die: 1),
                                    context: LogContext(
                                        phase: .weights, message: ["a"], frames: ["b"], origin: "c",
                                        nearby: ["d"], host: ["e"]), position: 7, count: 2),
                                LogFinding(
                                    kind: "heartbeat-lost", line: "显存不足",
                                    time: TimeSpan(earliest: .min, latest: .max),
                                    accused: Accused(worldRanks: [], nodeRank: nil, address: "10.0.0.1", die: 3)
                                ),
                                LogFinding(
                                    kind: "of-tomorrow", line: "",
                                    time: TimeSpan(earliest: 0, latest: 0), worldRank: largestCount,
                                    die: largestCount),
                            ]),
                    ]))),
    ]
}

extension Sample {
    private static func told(_ document: JSONValue, at time: Int64) -> Sample {
        Sample(
            "inventory \(document == .null ? "without a word" : "of a node")",
            .inventory(
                SentInventory(
                    node: NodeID("node-1"), time: WallTime(millisecondsSinceEpoch: time),
                    document: Document(document))))
    }

    static let inventory: [Sample] = [
        told(["hostname": "节点-1", "dies": [-1, .number(0.5), true]], at: 1_795_547_128_120),
        told(.null, at: .min),
        Sample("request for what a node told the leader", .request(RequestID(7), .inventory(NodeID("node-3")))),
        Sample("request for a preview", .request(RequestID(8), .preview([.stop(nil)]))),
        Sample("request to confirm what is agreed", .request(RequestID(8), .confirm)),
        Sample("answer: confirmed", .answer(RequestID(8), .confirmed(LogIndex(4711)))),
    ]
}
