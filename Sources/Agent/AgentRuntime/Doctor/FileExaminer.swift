// The node's side of a `FileExamination`. It needs no agent, no secret and no state directory.

public import Base
import ClusterState
import Doctor
public import EventLoop
import Host
public import Node
import Planning
import Profiles
import WireProtocol

/// Answers questions about this host for the deployment of a file.
public final class FileExaminer {
    private let file: FileExamination
    private let own: ConfiguredNode
    private let interface: String
    private let stateDirectory: String
    private let examiner: NodeExaminer
    private let software: EngineSoftware
    private let preflights: Preflights

    /// - Throws: why this host is no node of the file.
    public init(_ loop: Loop, _ configuration: AgentConfiguration, environment: [String: String]) throws {
        (own, interface) = try configuration.findOwnNode(on: .current())
        file = FileExamination(configuration.deployment.with(configuration.setup), on: configuration.nodes)
        stateDirectory = configuration.stateDirectory
        examiner = NodeExaminer(loop, root: configuration.root, environment: environment)
        examiner.knowsLaunches = false
        software = EngineSoftware(
            loop, configuration, environment: environment, scripts: examiner.engines,
            notes: AgentNotes(of: own.node) { _ in })
        preflights = Preflights(software, examiner)
    }

    /// The ports that `facts` opens stay open for the `reach` of the other nodes.
    public func answer(_ question: FileQuestion, completion: @escaping (JSONValue) -> Void) {
        let plan = file.hostPlan(of: own.node, interface: interface, dialect: software.dialect)
        switch question {
        case .facts:
            examiner.examine({ plan }, at: own.address, stateDirectory: stateDirectory) {
                var found = $0
                found.interface = plan.interface
                completion(found.json)
            }
        case .reach(let dials, let pings):
            examiner.reach(dials, pings, from: own) { completion($0.json) }
        case .software:
            examiner.listeners.release()
            software.find(for: plan) { completion($0.json) }
        case .preflight: preflights.run(plan) { completion($0.json) }
        }
    }
}
