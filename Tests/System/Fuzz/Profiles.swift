// Configuration files and profiles, through validation, planning and rendering.

import Base
import Planning
import Profiles
import YAML

@testable import AgentRuntime

extension FuzzTarget {
    static let yaml = FuzzTarget(
        name: "yaml",
        decoders: [
            FuzzedDecoder("agent.yaml", texts: validConfigurations, read: readConfiguration),
            FuzzedDecoder(
                "profile",
                texts: {
                    try ProfileCatalog.names.compactMap(ProfileCatalog.text)
                        + ProfileCatalog.published.prefix(3).map(\.yaml)
                        + [Repository.text("Tests/System/Page/profile.yaml")]
                }, read: readProfile),
        ])
}

/// The reference file, and the same with each of its optional parts.
private func validConfigurations() -> [String] {
    let required = ConfigurationReference.text.split(separator: "\n").filter { !$0.hasPrefix("#") }
    let text = required.joined(separator: "\n") + "\n"
    return [text] + ConfigurationReference.parts.map { text + $0.lines.joined(separator: "\n") }
}

private func readConfiguration(_ text: String) throws {
    let secret = ConfigurationFile(bytes: Array(repeating: 0x61, count: 32), mode: 0o600)
    let configuration = try AgentConfiguration.parse(text, file: "agent.yaml") { _ in secret }
    _ = configuration.settings
    _ = configuration.nodes.first.map(configuration.listeningEndpoints)
    try render(configuration.profile)
}

func readProfile(_ text: String) throws {
    try render(Profile.parse(text, file: "profile.yaml", suspicions: DiagnosticLog()))
}

private func render(_ profile: Profile) throws {
    _ = (profile.json, profile.yaml, profile.decodeHeartbeatTimeout)
    let nodes = (1...8).map {
        Candidate(node: NodeID("n\($0)"), address: "10.0.0.\($0)")
    }
    let plan = try profile.plan(on: nodes)
    for group in plan.groups {
        _ = PortMap(profile: profile, group: group, rank: .master, generation: Generation(2))
    }
    _ = plan.service.map { profile.benchmarkDeviations(modelPath: "/w", service: $0) }
    for version in [nil, Version.newestDialect] {
        _ = try? RenderedPlan(profile: profile, modelPath: "/w", plan: plan, sglang: version) { _ in
            "eth0"
        }
    }
}
