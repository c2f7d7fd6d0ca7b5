// The file that `apply` takes: a whole agent.yaml, or only the settings of the deployment. It is read on any machine.

import Base
import EventLoop
public import Planning
public import YAML

/// The deployment in a file.
public struct DeploymentFile: Sendable {
    public let path: String
    public let text: String
    public let deployment: Deployment
    /// Nil if the file names no cluster.
    public let cluster: String?
    /// Nil if the file has only a deployment.
    public let whole: AgentConfiguration?
    public let warnings: [Diagnostic]
    /// They forbid to apply or to render the file. Other commands still serve a cluster that runs with it.
    public let misreadings: [Diagnostic]
    /// See ``AgentConfiguration/keyError``.
    public let keyError: Diagnostic?

    /// The fields that a file without nodes leaves as they are.
    private let omittedSetup: [String]

    /// The deployment that the file orders in place of this one.
    public func deployment(replacing old: Deployment?) -> Deployment {
        deployment.with(deployment.setup?.taking(omittedSetup, from: old?.setup ?? EngineSetup()))
    }

    /// The fields of agent.yaml that are the deployment.
    public static let fields = DeploymentReader.fields

    /// Reads a file, and the files that it names. The path `-` means standard input. A hidden secret in the file keeps
    /// the value that it has in the cluster. Only then is `wanted` called.
    /// - Throws: a ``ConfigurationError`` with all errors of the file, or the error of `wanted`.
    public init(_ path: String, ifMissing advice: String, wanted: () throws -> Deployment?) throws {
        let isInput = ["-", "/dev/stdin"].contains(path)
        self.path = isInput ? "-" : path
        text =
            isInput
            ? try String(yaml: Files.readSettings("/dev/stdin"), file: "-")
            : try AgentConfiguration.text(of: path, ifMissing: advice)
        var document = try YAMLNode(parsing: text, file: self.path)
        if !document.hiddenValues.isEmpty, let known = try wanted() {
            document = document.unmasked(from: known.file)
        }
        let log = DiagnosticLog()
        let top = YAMLReader(document, log: log)
        top.checkTypedFields()
        let own: DeploymentReader = DeploymentReader(root: top, read: readConfigurationFile)
        let ofNodes = ConfigurationReader.fields.filter {
            !(Self.fields + ["cluster"]).contains($0)
        }
        if ofNodes.allSatisfy({ document[$0] == nil }) || document["nodes"] == nil && document["cluster"] == nil {
            for name in ofNodes {
                top[name]?.report(
                    "this is a setting of the nodes, and the file lists none. Write it in the whole agent.yaml")
            }
            let fields = top.fields(ConfigurationReader.fields)
            (cluster, whole) = (fields?["cluster"]?.string(), nil)
            deployment = try log.result(fields.flatMap { own.deployment($0, nodes: nil) })
            omittedSetup = EngineSetup.fields.filter { document[$0] == nil }
        } else {
            let reader = ConfigurationReader(root: top, needsSecret: false, read: readConfigurationFile)
            var read = try log.result(reader.configuration())
            read.take(text: text, of: top)
            omittedSetup = []
            (deployment, cluster, whole) = (read.deployment, read.cluster, read)
        }
        warnings = log.warnings.filter { !$0.isMisreading }
        misreadings = log.warnings.filter(\.isMisreading)
        keyError = own.keyError(of: deployment)
    }
}

extension AgentConfiguration {
    /// The configuration of another node, from the contents of its agent.yaml and its profile file.
    /// - Throws: all errors of these files.
    public init(text: String, file: String = directory + "/agent.yaml", profile: [UInt8]) throws(ConfigurationError) {
        self = try Self.parse(text, file: file, needsSecret: false) { _ in
            ConfigurationFile(bytes: profile, mode: 0o600)
        }
    }
}
