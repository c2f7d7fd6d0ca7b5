// The examination of the nodes of a file, as `doctor FILE` and `apply` show it.

import AgentRuntime
import Base
import Doctor
import Fleet
import Node
import Planning
import Shell

extension Invocation {
    func examine(
        _ nodes: [RemoteNode], of file: ClusterFile, silent: [LoginFailure], hasPreflight: Bool
    ) throws -> ClusterExamination {
        console.complain("examining \(counted(nodes.count, "node")) through ssh")
        return try FleetDoctor(file, on: nodes, silent: silent, lock)
            .examine(with: programFiles(in: arguments.positionals.dropFirst()), hasPreflight: hasPreflight)
    }

    /// Prints what would block the first launch.
    /// - Returns: whether something would still block it after the end of the scripts.
    @discardableResult
    func showObstacles(to plan: FleetPlan, on nodes: [RemoteNode], hasPreflight: Bool) throws -> Bool {
        let examination = FileExamination(plan.file.deployment, on: plan.file.whole.nodes)
        guard examination.hasGate else { return false }
        let found = try examine(nodes, of: plan.file, silent: plan.facts.silent, hasPreflight: hasPreflight)
        console.warn(found.gate(accepting: []).softwareRisks)
        let obstacles = examination.obstacles(in: found)
        console.show(ObstacleView(obstacles: obstacles, path: plan.file.path, hasPreflight: hasPreflight).text)
        return !obstacles.allSatisfy(\.mayEndWithEngine)
    }
}

private func answerDoctor(_ invocation: Invocation) throws -> ExitCode {
    try answerQuestions(on: invocation.console)
    return .success
}

extension CommandSpec {
    static let examineNode = CommandSpec(
        name: "examine", run: answerDoctor, summary: "answer the questions of `doctor FILE` on a node")
}
