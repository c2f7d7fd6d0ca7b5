// The output of `glm-agent render`: what would run on which node, as data and as scripts.

public import Base
public import Profiles

/// A plan with its launch specs.
public struct RenderedPlan: Hashable, Sendable {
    /// Protocols/planning.md specifies the format, under "Rendered plan".
    public let json: JSONValue
    /// One complete bash script for every node with a shard, in the order of the ranks.
    public let scripts: [NodeScript]
    /// The script for the router alone. Nil if there is no router.
    public let routerScript: NodeScript?
    /// The deviations from the publication, with the actual values of the scripts.
    public let deviations: [Deviation]

    public struct NodeScript: Hashable, Sendable {
        public let node: NodeID
        public let text: String
    }

    /// Warnings for the operator, one sentence each.
    public let warnings: [String]

    /// Renders a plan.
    ///
    /// - Parameters:
    ///   - profile: the profile that the plan was made for.
    ///   - modelPath: the directory of the weights.
    ///   - plan: the plan to render.
    ///   - sglang: the installed version. If it is nil, the profile is used without translation.
    ///   - interface: the network interface of a node's address.
    /// - Throws: the settings of the profile that this version does not support.
    public init(
        profile: Profile, modelPath: String, plan: Plan, sglang: Version? = nil,
        interface: (NodeID) -> String
    ) throws(DialectRefusal) {
        var profile = profile
        if let sglang { profile = try profile.withRouter(of: sglang).withBenchmark(of: sglang) }
        var specs: [LaunchSpec] = []
        for group in plan.groups {
            specs += try group.ranks.indices.map { rank throws(DialectRefusal) in
                try LaunchSpec.make(
                    profile: profile, modelPath: modelPath, group: group, rank: NodeRank(rank),
                    interface: interface(group.ranks[rank].node), sglang: sglang)
            }
        }
        warnings =
            [sglang.flatMap(profile.dialectWarning)].compactMap { $0 } + profile.portWarnings
            + profile.routerWarnings
        let translations = specs.flatMap { spec in
            spec.translations.map { RoleTranslation(role: spec.role, translation: $0) }
        }
        let router = specs.first { $0.role == .router }
        let benchmark = plan.benchmarkArguments(profile: profile, modelPath: modelPath)
        let rendering = RenderedDeviation(profile: profile, specs: specs, benchmark: benchmark)
        deviations = profile.deviations.map(rendering.shown)
        json = [
            "profile": profile.name.json, "topology": profile.topology.json,
            "shards": .array(specs.filter { $0.role != .router }.map(\.rendered)),
            "router": router.map { ["argv": $0.argv.json] } ?? .null,
            "benchmark": benchmark.map { ["argv": $0.json] } ?? .null,
            "deviations": deviations.json, "translations": translations.uniqued.json,
            "warnings": warnings.json,
        ]
        func script(_ node: NodeID, _ specs: [LaunchSpec]) -> NodeScript {
            let script = ShellScript(profile: profile.name, node: node, specs: specs)
            return NodeScript(node: node, text: script.text)
        }
        scripts = specs.map(\.node).uniqued.map { node in
            script(node, specs.filter { $0.node == node })
        }
        routerScript = router.map { script($0.node, [$0]) }
    }
}

/// What was translated for a role.
private struct RoleTranslation: Encodable, Hashable {
    let role: Role
    let translation: Translation
}

extension LaunchSpec {
    /// One element of `shards`.
    fileprivate var rendered: JSONValue {
        [
            "node": node.json, "group": group.json, "role": role.json, "node_rank": rank.json,
            "environment": VariableMembers(wrappedValue: environment).json, "unset": unset.json,
            "source": source.json, "argv": argv.json, "host": host.json,
        ]
    }
}
