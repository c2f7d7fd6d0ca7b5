// The file that `apply` and `plan --diff` take: a whole agent.yaml, or only the settings of the deployment.

import Base
public import Host
public import Planning
public import YAML

/// The deployment in a file.
public struct DeploymentFile: Sendable {
    public let deployment: Deployment
    /// Nil if the file names no cluster.
    public let cluster: String?
    /// The settings in the file that belong to a node. `apply` does not change them.
    public let nodeSettings: [String]
    public let root: HostRoot
    public let warnings: [Diagnostic]

    /// Reads a file, and the files that it names. A hidden secret in the file keeps the value that it has in the
    /// deployment in force. Only then is `inForce` called.
    /// - Throws: a ``ConfigurationError`` with all errors of the file, or the error of `inForce`.
    public init(_ path: String, ifMissing advice: String, inForce: () throws -> Deployment) throws {
        let text = try AgentConfiguration.text(of: path, ifMissing: advice)
        var document = try YAMLNode(parsing: text, file: path)
        if !document.hiddenValues.isEmpty { document = document.unmasked(from: try inForce().file) }
        let known = DeploymentReader.fields + ["cluster"]
        nodeSettings = (document.members ?? []).map(\.name).filter {
            ConfigurationReader.fields.contains($0) && !known.contains($0)
        }
        let log = DiagnosticLog()
        let top = YAMLReader(document, log: log)
        if nodeSettings.isEmpty {
            let fields = top.fields(ConfigurationReader.fields)
            let reader = DeploymentReader(root: top, read: readConfigurationFile)
            cluster = fields?["cluster"]?.string()
            deployment = try log.result(fields.flatMap { reader.deployment($0, nodes: nil) })
            root = HostRoot("/")
        } else {
            let reader = ConfigurationReader(
                root: top, needsSecret: false, read: readConfigurationFile)
            let whole = try log.result(reader.configuration())
            (deployment, cluster, root) = (whole.deployment, whole.cluster, whole.root)
        }
        warnings = log.warnings
    }
}
