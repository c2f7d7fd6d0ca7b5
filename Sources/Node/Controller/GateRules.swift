// When the launch gate examines the nodes of a group, and for what. `GateRunner` runs the examinations.

import Ascend
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import Supervision
import WireProtocol

/// The rules of the launch gate.
struct GateRules: ClusterReader {
    let cluster: ClusterKnowledge

    /// How often the gate examines nodes while it waits for the end of the scripts.
    private static let scriptsInterval = Duration.seconds(30)

    func scope(of group: Assignment) -> DoctorRound.Scope? {
        var scope = state.deployment?.gateScope(of: group)
        scope?.sparesFabricWhile = skipsQuietTime ? [.running] : [.running, .ended]
        return scope
    }

    /// `start` tells that the scripts end on purpose. An old order says nothing about their next restart.
    var skipsQuietTime: Bool {
        cluster.startOrderedAt.map { now - $0 < ScriptWatch.quietTime } ?? false
    }

    /// Whether the group waits for a handover that has begun. That needs no operator.
    func isTakingOver(_ gate: LaunchGate?) -> Bool {
        gate?.scripts == .ended || gate?.scripts == .running && skipsQuietTime
    }

    var accepted: [AcceptedFinding] {
        view.policy.acceptedFindings
    }

    func subject(of group: Assignment) -> LaunchGate.Subject {
        let record = state.record(of: group.name)
        return LaunchGate.Subject(
            group: group, generation: record.generation, deployment: state.revision,
            isRunning: record.hasCurrent || !state.occupants(of: group).isEmpty)
    }

    /// The first examinations follow quickly, because a driver frees memory within seconds.
    func nextExamination(of gate: LaunchGate, expires: Bool) -> Instant? {
        guard let obstacles = gate.obstacles else { return now }
        guard obstacles.isEmpty else {
            if gate.scripts != nil, !skipsQuietTime { return gate.foundAt + Self.scriptsInterval }
            return gate.foundAt + min(configuration.gateInterval, .seconds(gate.examinations))
        }
        return expires ? gate.foundAt + configuration.gateAge * 2 / 3 : nil
    }

    /// The ports of serving groups that the ranks of this group will connect to: the transfer store and, for a decode
    /// group, the bootstrap server of every prefill group.
    func servedPorts(neededBy group: Assignment, conditions: Conditions) -> [DialTarget] {
        (state.plan?.groups ?? []).flatMap { planned -> [DialTarget] in
            guard planned.name != group.name,
                conditions[planned.name]?.condition == .ready,
                let other = state.latest(of: planned.name)?.assignment,
                let node = other.ranks.first?.node
            else { return [] }
            // A store that will move does not listen at its new address yet.
            let hasStore = other.name == state.plan?.storeOwner && other == planned && state.sharesStore
            let bootstrap = group.role == .decode ? other.bootstrap : nil
            return [hasStore ? group.store : nil, bootstrap].compactMap { $0 }
                .map { DialTarget(node: node, endpoint: $0) }
        }
    }

}

extension Policy {
    var acceptedFindings: [AcceptedFinding] {
        if case .check(let accepted, _) = launchGate { accepted } else { [] }
    }
}

extension Deployment {
    /// Only SGLang needs dies, and only the operator knows what a custom command needs. Other groups notice a port
    /// conflict when they start. The installed software is always examined, because the commands depend on it.
    func gateScope(of group: Assignment) -> DoctorRound.Scope? {
        var examinesHosts = false
        if case .check(_, let always) = policy.launchGate, group.role.isEngine {
            examinesHosts = engine.isSGLang || always && engine != .rehearsal
        }
        guard examinesHosts || engine.isSGLang && group.role != .store else { return nil }
        return DoctorRound.Scope(group: group.name, examinesHosts: examinesHosts, hasPreflight: policy.hasPreflight)
    }

    /// A finding if the group's command cannot be translated for the installed SGLang or router.
    func unsupportedSettings(of group: Assignment, for software: InstalledSoftware?) -> [GateFinding] {
        do {
            if let role = profile.role(group.role) {
                _ = try profile.translated(role, into: software?.dialect)
            } else if group.role == .router, let router = software?.router?.value {
                _ = try profile.withRouter(router)
            }
            return []
        } catch {
            let remedy =
                group.role == .router
                ? "pip install sglang-router==0.3.2, or use an image that has it"
                : "install a version of SGLang that the profile supports"

            return [
                GateFinding(.blocks, .versions, node: nil, evidence: "\(error)", remedy: remedy)
            ]
        }
    }
}
