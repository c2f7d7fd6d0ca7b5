// `glm-agent doctor`: checks everything that may prevent a launch. It examines all nodes through the agent, or only
// this host without an agent. It changes nothing.

import AgentRuntime
import Ascend
import Base
import ControlAPI
import Doctor
import EventLoop
import Glibc
import Host

func examine(_ invocation: Invocation) throws -> ExitCode {
    let arguments = invocation.arguments
    let isLocal = arguments.has(.local) || arguments[.root] != nil || arguments[.model] != nil
    if isLocal, arguments.has(.preflight) {
        throw invocation.misuse(
            "--preflight needs the agents: without them, there is no plan to check")
    }
    // Closing the loop waits for a disk that hangs, so the diagnosis is printed first.
    let loop = try Loop()
    defer { loop.close() }
    let doctorReport = try isLocal ? examineHost(invocation, loop) : examineCluster(invocation)
    invocation.show(doctorReport) { DoctorView(doctorReport: doctorReport, screen: $0).text }
    // Dies that could not be examined count as an error. With --strict, warnings and unknown facts count too.
    let limit: Severity = arguments.has(.strict) ? .unknown : .error
    return !doctorReport.unexamined.isEmpty || doctorReport.worst >= limit ? .notReady : .success
}

private func examineCluster(_ invocation: Invocation) throws -> DoctorReport {
    let path = controlPath(
        "/v1/doctor", ["preflight": invocation.arguments.has(.preflight) ? "1" : "0"])
    return try invocation.control.last(path, onProgress: invocation.console.complain)
}

private func examineHost(_ invocation: Invocation, _ loop: Loop) throws -> DoctorReport {
    let root = try invocation.hostRoot()
    let examiner = NodeExaminer(loop, root: root, environment: currentEnvironment())
    let progress = loop.after(.seconds(2)) {
        invocation.console.complain("asking npu-smi and hccn_tool, one die after the other")
    }
    defer { progress.cancel() }
    let examined: ClusterExamination = try loop.result { finish in
        examiner.examine(weights: invocation.arguments[.model]) { found in
            let node = ExaminedNode(
                NodeID(found.inventory.hostName.or("this host")), .examined(found))
            finish(ClusterExamination(nodes: [node]))
        }
    }
    return DoctorReport(of: examined)
}
