// What a node answers to the operator's machine.

import AgentRuntime
import Ascend
import Base
import Doctor
import Host
import Planning

@testable import AgentCLI
@testable import Fleet
@testable import Shell

private let described = "640 1700000000 \(sha256("")) 636c75737465723a2061"
private let configuration = """
    cluster: test
    nodes: [{name: a, address: 127.0.0.1}, {name: b, address: 127.0.0.2}]
    secret_file: secret
    profile: glm-5.1-w4a8-16p-in3k5-out1k5-50ms
    model_path: /data/m
    """

extension FuzzTarget {
    static let nodeAnswers = FuzzTarget(
        name: "node-answers",
        decoders: [
            FuzzedDecoder(
                "survey",
                texts: {
                    [
                        "address=127.0.0.1\nport=22\nuser=root\nstarted=1\nconfiguration=\(described)\n"
                    ]
                }
            ) {
                let survey = try NodeSurvey($0, of: "a")
                for word in [survey[.address], survey[.port], survey[.user]] where !word.isEmpty {
                    precondition(shellQuoted(word) == word && !word.hasPrefix("-"), "\(word) would be an option of ssh")
                }
            },
            FuzzedDecoder("weights-list", texts: { [weights.json.compact] }) {
                let survey = try WeightsAnswers.survey($0, of: "a")
                let holder = WeightsHolder(name: "a", survey: survey)
                _ =
                    WeightsPlan(of: "/m", from: holder, to: [holder, WeightsHolder(name: "b", survey: weights)]).refusal
                _ = holder.problems(in: "/m", for: ModelOptions())
                for file in survey.files {
                    let parts = file.name.utf8.split(separator: UInt8(ascii: "/"))
                    precondition(!parts.contains { $0.elementsEqual("..".utf8) }, "\(file.name) leaves its directory")
                }
            },
            FuzzedDecoder(
                "node-lines",
                texts: {
                    [
                        "cordon a\nreplaced-key \(sha256(""))\n",
                        [FileChecksum(sha256: sha256(""), zeroBlocks: 1)].json.compact,
                        "ssh-ed25519 AAAA,",
                    ]
                }
            ) {
                precondition(ApplyRecord(ApplyRecord($0).file.text) == ApplyRecord($0))
                _ = (try? WeightsAnswers.checksums($0, count: 1, of: "a"), WeightsAnswers.hostKeys($0))
            },
            FuzzedDecoder("node-file", texts: { [configuration] }, read: planBeside),
        ])

    private static var weights: WeightsSurvey {
        var survey = WeightsSurvey()
        let file = WeightsDigest.File(name: "sub/a.bin", bytes: 5, fingerprint: "ab")
        survey.files = [WeightsSurvey.File(file, access: FileAccess(mode: 0o644, user: "root", group: "root"))]
        (survey.partialFiles, survey.engines) = ([file], ["ab", nil])
        return survey
    }

    /// Whatever node `a` has, node `b` gets the operator's text.
    private static func planBeside(_ text: String) throws {
        let own = ConfigurationText(configuration, origin: "agent.yaml")
        let survey = try NodeSurvey("address=\nunit=active", of: "a")
        let nodes = [("a", text), ("b", configuration)].map {
            NodeFacts($0, address: "", survey, files: [defaultConfiguration: NodeFile($1.utf8)])
        }
        let file = try ClusterFile(
            shared: SharedConfiguration(text: own), whole: AgentConfiguration(text: configuration, profile: []))
        let plan = try FleetPlan(file, FleetFacts(nodes: nodes), newSecret: NodeFile([]))
        let expected = try own.forNodes(allowing: []).lines.text
        precondition(plan.changes.last?.files[defaultConfiguration]?.text == expected)
        for change in plan.changes { _ = change.steps(version: "") }
    }
}
