// What a command knows about the nodes before it plans, and whether they belong to the cluster of the file.

import AgentRuntime
import Base
import ClusterState
import Membership
import Node
import Planning
import Profiles
import YAML

/// The operator's agent.yaml, with the files that it names.
struct ClusterFile {
    let shared: SharedConfiguration
    let whole: AgentConfiguration

    var path: String { shared.text.origin }
    var deployment: Deployment { whole.deployment }

    func error(_ field: String, _ message: String) -> ConfigurationError {
        ConfigurationError([whole.diagnostic(field, message)])
    }
}

/// A node that answers.
struct NodeFacts {
    let name: String
    let address: String
    let survey: NodeSurvey
    /// By their paths: agent.yaml, the files that it names, and those that the command may write.
    let files: [String: NodeFile]
    /// Nil if it has no agent.yaml.
    let present: SharedConfiguration?
    /// What its files allow. Nil if they have a mistake.
    let allowance: Allowance?
    /// Nil if it was not asked.
    var health: RemoteNode.Health?
    /// The files of the program that it should get.
    var program: [String: NodeFile] = [:]

    init(_ name: String, address: String, _ survey: NodeSurvey, files: [String: NodeFile]) {
        self.name = name
        self.address = address
        self.survey = survey
        self.files = files
        present = files[defaultConfiguration].map { file in
            let text = ConfigurationText(file.text, origin: "\(name):\(defaultConfiguration)")
            return SharedConfiguration(text: text, named: text.namedPaths.compactMapValues { files[$0] })
        }
        allowance = present?.allowance
    }

    var record: ApplyRecord { ApplyRecord(files[ApplyRecord.path]?.text ?? "") }

    /// Nil if its files have a mistake.
    var fingerprint: FileFingerprint? { allowance?.deployments.first.flatMap { present?.fingerprint(with: $0) } }

    /// Whether a file has changed after the agent has read it.
    func isEdited(_ path: String) -> Bool { Int(survey[.started]).map { hasChanged(path, after: $0) } ?? false }

    /// `seconds` count from 1970. A time in the future says nothing about an edit.
    func hasChanged(_ path: String, after seconds: Int) -> Bool {
        guard let time = files[path]?.changed else { return false }
        return time > seconds && time <= (Int(survey[.now]) ?? time) &+ 60
    }
}

/// The cluster as one of its agents tells it.
struct AgreedCluster {
    var status: ClusterStatus
    var state: ReplicatedState
    var revoked: [NodeID] = []
    var removed: [NodeID] = []
    /// False if the asked agent or the leader is older than 2.2.
    var keepsHistory = true

    var hasLaunchedEngine: Bool {
        state.groups.contains { $0.name.role?.isEngine == true && $0.generation != .none }
    }

    func isAlive(_ node: String) -> Bool {
        status.members.contains { $0.node == node && $0.state == .alive }
    }
}

/// All input of a ``FleetPlan`` besides the file.
struct FleetFacts {
    var nodes: [NodeFacts]
    /// The other nodes of the file.
    var silent: [LoginFailure] = []
    /// Nil if no agent knows an agreed cluster.
    var cluster: AgreedCluster?
    /// What the nodes allowed before this command has started their stopped agents.
    var earlierAllowances: [String: Allowance] = [:]

    var installed: [NodeFacts] { nodes.filter { $0.present != nil } }

    subscript(name: String) -> NodeFacts? { nodes.first { $0.name == name } }

    /// The word of one node must not decide for another one, so this needs two witnesses.
    func confirm(_ holds: (NodeFacts) -> Bool) -> Bool {
        installed.count(where: holds) >= (nodes.count == 1 ? 1 : 2)
    }

    /// Whether a plan for `other` is still right.
    func hasSameBasis(as other: FleetFacts) -> Bool {
        func checksums(_ facts: FleetFacts) -> [[String: String]] {
            facts.nodes.map { $0.files.mapValues(\.checksum) }
        }
        guard nodes.map(\.name) == other.nodes.map(\.name), checksums(self) == checksums(other) else { return false }
        return cluster?.state.revision == other.cluster?.state.revision
            && cluster?.state.fileChanges == other.cluster?.state.fileChanges
            && cluster?.state.roster.nodes == other.cluster?.state.roster.nodes
    }

    // MARK: - Identity

    /// Refuses nodes of another cluster. A file without `cluster_id` is told apart by the secret and by the roster.
    /// - Returns: the secret of the cluster. Nil if nobody has it.
    @discardableResult func checkIdentity(_ wanted: SharedConfiguration) throws -> NodeFile? {
        for node in nodes {
            if let sign = node.present?.text.signOfOtherCluster(than: wanted.text) {
                throw CommandFailure(otherCluster: [node.name], sign, exitCode: .usage)
            }
        }
        let secrets = nodes.flatMap { node in
            // The new file may name another secret file than the present one.
            let path = wanted.text.adapted(to: node.present?.text).namedPaths["secret_file"]
            let files = [node.present?.secret, path.flatMap { node.files[$0] }].compactMap { $0 }
            return files.filter { !$0.isJoinToken }.map { (node: node.name, file: $0) }
        }
        let commonest = secrets.grouped(by: \.file.key).max { $0.members.count < $1.members.count }
        let secret = wanted.secret ?? commonest?.members.first?.file
        let others = secrets.filter { $0.file.key != secret?.key }.map(\.node).uniqued
        guard others.isEmpty else {
            let reference = wanted.secret == nil ? "on the other nodes" : "beside \(wanted.text.origin)"
            throw CommandFailure(
                otherCluster: others, "the secret is different on \(others.joined(separator: ", ")) than \(reference)")
        }
        for node in nodes where node.health?.hasMajority == true {
            guard let cluster, !cluster.state.roster.contains(NodeID(node.name)) else { continue }
            throw CommandFailure(
                otherCluster: [node.name], "it has a leader, and \(cluster.status.node) does not know it")
        }
        return secret
    }
}

extension ConfigurationText {
    /// Why this text of a node is not of the cluster of the operator's file. A node without an ID takes that of the
    /// file.
    func signOfOtherCluster(than file: ConfigurationText) -> String? {
        for field in ["cluster", "cluster_id"] {
            guard let own = scalar(field), own != file.scalar(field) else { continue }
            return "it has `\(field): \(own.printable)`, and \(file.origin) has \(file.scalar(field) ?? "no such line")"
        }
        return nil
    }
}

extension CommandFailure {
    init(otherCluster nodes: [String], _ sign: String, exitCode: ExitCode = .failure) {
        self.init(
            "\(nodes.joined(separator: ", ")) \(nodes.count == 1 ? "belongs" : "belong") to another cluster: \(sign)",
            whatToDo:
                """
                Nothing was changed there. Check that the file is the right one, and the newest. \
                To move a node, first remove it with the file of its own cluster.
                """,
            exitCode: exitCode)
    }
}

extension [RemoteNode] {
    /// Reads the files of all nodes at the same time. `wanted` is the operator's file.
    func facts(
        for wanted: ConfigurationText?, in cluster: AgreedCluster? = nil,
        program: (RemoteNode) throws -> [String: NodeFile] = { _ in [:] }
    ) throws -> [NodeFacts] {
        let asked = try map { node in
            let program = try program(node)
            let texts = [node.configurationText, wanted?.adapted(to: node.configurationText)].compactMap { $0 }
            let paths: [String] =
                ([ApplyRecord.path] + texts.flatMap { [$0.identityPath] + $0.namedPaths.values } + program.keys).uniqued
            let isStranger = cluster?.state.roster.contains(NodeID(node.name)) == false
            let asksHealth = isStranger || !node.survey.isStarted
            return (
                node: node, program: program, paths: paths,
                job: try node.start(["describe"] + paths, asksHealth ? ["health"] : [])
            )
        }
        return try zip(asked, asked.map(\.job).values()).map { asked, output in
            let node = asked.node
            let lines = output.split(separator: "\n")
            var files: [String: NodeFile] = [:]
            for (path, line) in zip(asked.paths, lines) {
                files[path] = try NodeFile(described: line, by: node.name)
            }
            files[defaultConfiguration] = node.survey.configuration
            var facts = NodeFacts(node.name, address: node.address, node.survey, files: files)
            facts.health = lines.dropFirst(asked.paths.count).first.flatMap { Int($0) }.flatMap(RemoteNode.Health.init)
            facts.program = asked.program
            return facts
        }
    }

    /// Refuses nodes that are not of the cluster of this file.
    func checkIdentity(_ file: ConfigurationText, in cluster: AgreedCluster? = nil) throws {
        try FleetFacts(nodes: facts(for: file, in: cluster), cluster: cluster).checkIdentity(
            SharedConfiguration(local: file))
    }
}
