// `glm-agent inventory`: shows the inventory of this node without an agent. Only one process at a time calls npu-smi,
// as its lock is valid for the whole host.

import Ascend
import Base
import EventLoop
import Host
import Node
import Shell

func showInventory(_ invocation: Invocation) throws -> ExitCode {
    if let node = invocation.arguments.positional(0) { return try showReported(node, invocation) }
    let root = try invocation.hostRoot()
    let loop = try Loop()
    let collector = InventoryCollector(loop, root: root, environment: currentEnvironment())
    defer { withExtendedLifetime(collector) {} }
    let found: NodeInventory = try loop.result { finish in
        collector.collect(InventoryRequest(weights: invocation.arguments[.model])) { finish($0) }
    }
    struct Summary: Encodable { let digest: InventoryDigest }
    let document = JSONValue(merging: found, Summary(digest: found.digest))
    return invocation.show(document) { InventoryView(inventory: found, screen: $0).text }
}

/// Shows the inventory that a node last sent to the leader.
private func showReported(_ node: String, _ invocation: Invocation) throws -> ExitCode {
    let control = invocation.control
    let answer: InventoryAnswer = try control.get(controlPath("/v1/inventory", ["node": node]))
    let inventory = try control.reading { try NodeInventory(json: answer.inventory) }
    return invocation.show(answer) {
        "\(node), as reported to the leader at \(answer.reportedAt):\n\n"
            + InventoryView(inventory: inventory, screen: $0).text
    }
}
