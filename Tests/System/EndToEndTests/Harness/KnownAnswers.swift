// The answers that a deployment must give. Their sizes come from the published command lines, as `glm-agent render`
// prints them. Their addresses come from the committed plan.

import Base
import RehearsalEngine

let knownPrompt = "every rank has its place"
let knownLength = 6

struct KnownAnswers {
    /// One answer for each choice of groups that the router has.
    let all: [String]

    /// The expected answers for the current plan of the cluster.
    /// Groups named by `without` are left out because they do not serve.
    init(_ cluster: TestCluster, on node: TestNode, without: [String] = []) throws {
        let names = cluster.nodes.prefix(cluster.settings.topology.nodeCount).map(\.address)
        let render = try cluster.begin([
            "render", cluster.settings.topology.rawValue, "--nodes", names.joined(separator: ","),
            "--interface", "lo", "--model", ClusterSettings.modelPath, "--json",
        ])
        try cluster.check(render.exitCode() == 0, "render: \(render.errorOutput)")
        let shards = try JSONValue(parsing: render.output).elements("shards")
        let (code, text) = try cluster.ask(node, ["plan", "--json"])
        try cluster.check(code == 0, "plan: \(text)")
        var prefills: [WorldShape?] = []
        var writers: [WorldShape] = []
        for group in try JSONValue(parsing: text).elements("groups")
        where !["router", "store"].contains(group.text("role")) && !without.contains(group.text("name")) {
            let addresses = group.elements("ranks").map { $0.text("address") }
            let shard = shards.first {
                $0.text("role") == group.text("role") && $0.number("node_rank") == 0
            }
            let argv = shard?.elements("argv").compactMap(\.stringValue) ?? []
            let shape = try WorldShape(EngineArguments(command: argv), nodes: addresses)
            if shape.role == .prefill { prefills.append(shape) } else { writers.append(shape) }
        }
        try cluster.check(!writers.isEmpty, "the plan has nothing that writes: \(text)")
        all = (prefills.isEmpty ? [nil] : prefills).flatMap { prefill in
            writers.map {
                KnownAnswer.expected(prompt: knownPrompt, maxTokens: knownLength, prefill: prefill, decodeOrMixed: $0)
            }
        }
    }
}
