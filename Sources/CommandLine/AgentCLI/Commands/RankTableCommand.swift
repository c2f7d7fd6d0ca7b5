// `glm-agent ranktable`: makes an HCCL rank table for engines that need one. SGLang does not.

import Ascend
import Base
import ControlAPI
import EventLoop
import Node
import Planning
import Profiles
import YAML

extension CommandSpec {
    static let rankTable = CommandSpec(
        name: "ranktable", run: showRankTable, summary: "write the HCCL rank table of a group",
        discussion: """
            MindIE, lmdeploy and programs that call HcclCommInitClusterInfo read this file. SGLang does not
            need it. The nodes and ranks come from the plan, the devices from the profile. The positions and
            addresses of the devices come from npu-smi and /etc/hccn.conf on the nodes. If something is
            missing, the command names it, and writes nothing.
            """,
        options: [.socket, .tableVersion, .tableFile], positionals: [.group],
        examples: [
            "glm-agent ranktable prefill-0 --output /data/hccl.json": "for a super pod",
            "glm-agent ranktable mixed-0 --version 1.0": "for servers without a super pod",
        ])
}

func showRankTable(_ invocation: Invocation) throws -> ExitCode {
    let version = try invocation.value(
        .tableVersion, "1.0 or 1.2", RankTable.Version.init(rawValue:))
    let control = invocation.control
    let profile = try control.deployment().profile
    let plan: PlanAnswer = try control.get("/v1/plan")
    let engines = plan.groups.filter(\.role.isEngine)
    let name = invocation.subject
    guard let group = engines.first(where: { $0.name.name == name }) else {
        let known = engines.map(\.name.name)
        throw CommandFailure(
            name == Role.router.rawValue
                ? "the router has no devices, so it has no rank table. The groups are: "
                    + known.joined(separator: ", ")
                : unknown("group", name, known: known),
            whatToDo: Advice.groups, exitCode: .usage)
    }
    let answer: InventoriesAnswer = try control.last(
        "/v1/inventory", onProgress: invocation.console.complain)
    let table = try RankTable(version ?? .superPods, of: group, in: profile, nodes: answer.nodes)
    guard let path = invocation.arguments[.tableFile] else {
        invocation.console.outRaw(table.json.pretty)
        return .success
    }
    do throws(UVError) {
        try Files.replace(path, with: Array(table.json.pretty.utf8), permissions: 0o644)
    } catch {
        throw CommandFailure(
            "\(path) cannot be written: \(error.message)\n"
                + "  --output takes a file in a directory that you may write to.")
    }
    let devices = table.servers.map(\.devices.count).reduce(0, +)
    invocation.console.out(
        "wrote \(path): version \(table.version.rawValue), \(counted(table.servers.count, "node")), "
            + counted(devices, "device"))
    return .success
}
