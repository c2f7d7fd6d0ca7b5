// Compares the launch of a running group before and after a change of the deployment. A group whose launch stays the
// same is not restarted.

import Ascend
import Base
import ClusterState
import Planning
import Profiles

/// Tells for each group that runs with an older deployment whether the agreed deployment would launch it with the same
/// commands.
struct LaunchComparison: Sendable {
    private struct Answer: Sendable {
        let generation: Generation
        let serial: UInt64
        let isSame: Bool
    }

    /// The network interface of this node. It is part of the commands.
    private let interface: String
    /// The version of the installed SGLang when it was last checked.
    private var sglang: Version?
    private var answers: [GroupName: Answer] = [:]

    init(interface: String) {
        self.interface = interface
    }

    /// Compares each generation once with each deployment.
    mutating func update(_ state: ReplicatedState, sglang: Version?) {
        self.sglang = sglang
        // This runs in most steps. A search by index copies no record.
        for index in state.groups.indices
        where state.groups[index].revision != state.revision {
            let record = state.groups[index]
            guard record.phase == .running, isSame(record, state) == nil else { continue }
            answers[record.name] = Answer(
                generation: record.generation, serial: state.revision,
                isSame: launchesSame(record, state))
        }
    }

    /// Whether the agreed deployment would launch a running generation exactly as it runs now. Nil if this was not
    /// compared.
    func isSame(_ record: GroupRecord, _ state: ReplicatedState) -> Bool? {
        guard let answer = answers[record.name], answer.generation == record.generation,
            answer.serial == state.revision
        else { return nil }
        return answer.isSame
    }

    /// Whether every rank would get exactly the same command and environment.
    private mutating func launchesSame(_ record: GroupRecord, _ state: ReplicatedState) -> Bool {
        guard let group = record.launched, let new = state.deployment,
            let old = state.deployment(ofRevision: record.revision),
            let before = try? specs(of: group, record.generation, old),
            let after = try? specs(of: group, record.generation, new)
        else { return false }
        return old.engine == new.engine && before == after
    }

    /// The launch specification of every rank of a group, with the interface of this node.
    mutating func specs(
        of group: PlannedGroup, _ generation: Generation, _ deployment: Deployment
    ) throws -> [LaunchSpec] {
        let profile = deployment.profile
        guard profile.hasCommand(for: group) else { return [] }
        let launched = group.launched(in: generation, of: profile)
        return try group.ranks.indices.map { rank in
            var spec = try LaunchSpec.make(
                profile: profile, modelPath: deployment.modelPath, group: launched,
                rank: NodeRank(rank), interface: interface,
                sglang: deployment.engine.isSGLang ? sglang : nil)
            if case .command(let prefix) = deployment.engine { spec.argv = prefix + spec.argv }
            if let image = deployment.engine.image { spec.argv = image.words + spec.argv }
            return spec
        }
    }
}
