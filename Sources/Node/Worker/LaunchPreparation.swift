// From a wanted shard to its command. The agent prepares the host and answers once, with the software that is
// installed. An engine gets its arguments for the SGLang of its node, and a router for the router of its node.

import Ascend
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import Supervision

extension Worker {
    /// The command of the router whose arguments the rehearsal router accepts.
    private static let rehearsedRouter = ["python3", "-m", "sglang_router.launch_router"]

    mutating func prepare(_ shard: ShardID) {
        guard let (group, deployment) = launchable(shard) else { return }
        let profile = deployment.profile
        let spec = LaunchSpec.make(
            profile: profile, modelPath: deployment.modelPath, group: group, rank: shard.rank,
            interface: configuration.interface)
        let ports = PortMap(profile: profile, group: group, rank: shard.rank, generation: shard.generation)
        let request = LaunchRequest(
            spec: spec, engine: deployment.engine, endpoints: ports.mustBeFree,
            keyFile: group.role == .router ? profile.routerKeyFile : nil)
        actions.append(.prepare(shard, request))
    }

    mutating func prepared(_ shard: ShardID, _ result: PreparationResult) {
        guard shards[shard]?.report.state == .waiting else { return }
        switch result {
        case .portsInUse(let ports):
            for port in ports.prefix(1) {
                drive(shard, .prepared(obstacle: .portInUse(port.endpoint, port.reason)))
            }
        case .noKey(let error): drive(shard, .prepared(obstacle: .noKey(error)))
        case .ready(let software): launch(shard, with: software)
        }
    }

    private mutating func launch(_ shard: ShardID, with software: InstalledSoftware) {
        guard let (group, deployment) = launchable(shard) else { return }
        guard !software.lacksRouter else {
            return drive(shard, .prepared(obstacle: .softwareChanged))
        }
        if let version = software.version { log(.info, "SGLang \(version) is installed here") }
        // A node that knows nothing about its SGLang probably has that of the other ranks.
        let agreed = software.sglang == nil ? nil : state.instance(shard.id)?.sglang
        var software = software
        if software.dialect == nil, let agreed { software.sglang = .known(agreed.description) }
        if let doubt = software.doubt { log(.warning, "\(shard): \(doubt)") }
        let isRehearsal = deployment.engine == .rehearsal
        let router = isRehearsal && group.role == .router ? Self.rehearsedRouter : software.router?.value
        do throws(DialectRefusal) {
            var profile = deployment.profile.withPorts(of: group)
            if let router { profile = try profile.withRouter(router) }
            var spec = try LaunchSpec.make(
                profile: profile, modelPath: deployment.modelPath, group: group, rank: shard.rank,
                interface: configuration.interface, sglang: software.dialect,
                workers: state.instance(shard.id)?.workers ?? [])
            if software.breaksWithMetrics == true, profile.addsMetrics(to: group.role) {
                spec.argv.removeAll { $0 == Profile.metricsFlag }
                log(.warning, "\(shard) is launched without \(Profile.metricsFlag), which breaks the installed SGLang")
            }
            if isRehearsal { spec.selectRehearsedVersion(of: profile) }
            if group.role == .router, let address = deployment.endpoint?.address {
                spec.floatingAddress = address
                if group.http.port != address.port { spec.routerPort = group.http.port }
            }
            if let program = software.sglang.map({ "SGLang \($0.value ?? "without a version")" })
                ?? software.router?.value?.joined(separator: " "), !spec.translations.isEmpty
            {
                let changes = spec.translations.map(\.summary).joined(separator: "; ")
                log(.info, "\(shard) is launched with arguments translated for \(program): \(changes)")
            }
            drive(shard, .prepared(obstacle: nil))
            actions.append(.launch(shard, spec, deployment.engine))
        } catch {
            drive(shard, .refused(.untranslatable(error)))
        }
    }

    /// What a shard is launched from. Nil if it can no longer be launched, and then the shard fails. The next
    /// generation may already be agreed before this node may act on it, and a waiting shard would block it.
    private mutating func launchable(_ shard: ShardID) -> (Assignment, Deployment)? {
        guard let group = launchedGroup(of: shard),
            let instance = state.instance(shard.id),
            let deployment = deployment(ofRevision: instance.revision),
            deployment.profile.hasCommand(for: group)
        else {
            drive(shard, .refused(checked?.refusal.map { .notAllowed($0) } ?? .superseded))
            return nil
        }
        return (group.launched(in: shard.generation, of: deployment.profile), deployment)
    }
}
