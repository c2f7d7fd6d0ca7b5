// The steps before the launch of a shard. Its ports must be free. The installed SGLang version is determined. The
// profile is translated for that version. For a router, the agent also checks which router is installed.
//
// These checks run before each launch, because another version may have been installed. A check that fails does not
// delay the launch: an engine then uses the last known SGLang version, and a router starts as the published one. If
// Python answers with something that is not a version, nothing is launched, because nobody knows which arguments that
// SGLang understands.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// A check before the launch of a shard.
enum LaunchQuestion: Hashable, Sendable {
    /// Which SGLang version is installed.
    case sglang
    /// Whether the published router is installed. The specification is the one that would start it.
    case router(LaunchSpec)
}

extension Worker {
    // MARK: - Ports

    mutating func checkPorts(of shard: ShardID) {
        guard let group = launchedGroup(of: shard) else { return }
        actions.append(.checkPorts(shard, ports(of: shard, group)))
    }

    /// The ports that this shard will bind on its own address. If the profile cannot be read, the launch reports the
    /// error.
    mutating func ports(of shard: ShardID, _ group: PlannedGroup) -> [Endpoint] {
        guard let profile = deployment?.profile else { return [] }
        return PortMap(
            profile: profile, group: group, rank: shard.rank, generation: shard.generation
        ).mustBeFree
    }

    // MARK: - The installed SGLang

    /// The ports of the shard are free. Starts the next check, or launches the shard if none is needed.
    mutating func prepareLaunch(of shard: ShardID) {
        prepare(shard) { worker, group, profile, deployment in
            guard deployment.engine.isSGLang, group.role.isEngine else {
                return try worker.launch(shard, of: group, profile, deployment)
            }
            let asWritten = LaunchSpec.make(
                profile: profile, modelPath: deployment.modelPath, group: group, rank: shard.rank,
                interface: worker.configuration.interface)
            worker.launchQuestions[shard] = .sglang
            worker.actions.append(.findSGLang(shard, asWritten))
        }
    }

    mutating func sglangFound(_ shard: ShardID, _ finding: SGLangFinding) {
        guard launchQuestions[shard] == .sglang else { return }
        launchQuestions[shard] = nil
        switch finding {
        case .version(let version):
            if sglang != version {
                log(.info, "SGLang \(version) is installed here")
            }
            sglang = version
        case .unreadable: break
        case .unknown(let why):
            let instead =
                sglang.map { "taken to be \($0), as before" }
                ?? "engines start with the profile as it is written"
            log(.warning, "the installed SGLang is not known (\(why)); \(instead)")
        }
        prepare(shard) { worker, group, profile, deployment in
            if let refusal = finding.refusal { return worker.drive(shard, .failed(refusal)) }
            try worker.launch(shard, of: group, profile, deployment)
        }
    }

    /// Continues the launch of a shard if it is still wanted. The next generation may already be agreed before this
    /// node may act on it. A shard that was never started could not be stopped, and would block all later shards.
    private mutating func prepare(
        _ shard: ShardID,
        _ next: (inout Worker, PlannedGroup, Profile, Deployment) throws -> Void
    ) {
        if let objection = checked?.objection { return drive(shard, .failed(objection)) }
        guard let group = launchedGroup(of: shard), let deployment else {
            return drive(shard, .failed("its generation was over before it could start"))
        }
        guard state.record(of: shard.group).revision == state.revision else {
            return drive(shard, .failed("the deployment it was launched with has been replaced"))
        }
        do {
            let profile = deployment.profile
            guard profile.hasCommand(for: group) else {
                return drive(shard, .failed("its profile has no command for \(group.name)"))
            }
            try next(
                &self, group.launched(in: shard.generation, of: profile), profile, deployment)
        } catch let refusal as DialectRefusal {
            drive(shard, .failed("\(refusal)"))
        } catch {
            drive(shard, .failed("its profile cannot be read: \(error)"))
        }
    }

    // MARK: - The translation

    private mutating func launch(
        _ shard: ShardID, of group: PlannedGroup, _ profile: Profile, _ deployment: Deployment
    ) throws {
        let isBuiltInRouter = group.role == .router && deployment.engine == .rehearsal
        let profile = isBuiltInRouter ? try profile.withRouter(Self.builtInRouterCommand) : profile
        var spec = try LaunchSpec.make(
            profile: profile, modelPath: deployment.modelPath, group: group, rank: shard.rank,
            interface: configuration.interface,
            sglang: deployment.engine.isSGLang ? sglang : nil)
        if deployment.engine == .rehearsal { spec.selectRehearsedVersion(of: profile) }
        if let sglang, group.role.isEngine {
            logTranslations(of: shard, spec, for: "SGLang \(sglang)")
        }
        guard deployment.engine.isSGLang, spec.routerPython != nil else {
            return actions.append(.launch(shard, spec, deployment.engine))
        }
        launchQuestions[shard] = .router(spec)
        actions.append(.findRouter(shard, spec))
    }

    private mutating func logTranslations(
        of shard: ShardID, _ spec: LaunchSpec, for program: String
    ) {
        guard !spec.translations.isEmpty else { return }
        let changes = spec.translations.map(\.summary).joined(separator: "; ")
        log(.info, "\(shard) is launched with arguments translated for \(program): \(changes)")
    }

    // MARK: - The installed router

    /// The command of the router whose arguments the built-in router accepts.
    private static let builtInRouterCommand = ["python3", "-m", "sglang_router.launch_router"]

    /// Launches the router of the profile, or else another installed one. The built-in router serves only if Python
    /// clearly reports that none is installed.
    mutating func routerFound(_ shard: ShardID, _ finding: RouterFinding) {
        guard case .router(let spec) = launchQuestions[shard] else { return }
        launchQuestions[shard] = nil
        func launchAsPublished(warning: String) {
            log(.warning, "router: \(warning)")
            actions.append(.launch(shard, spec, deployment?.engine ?? .sglang))
        }
        switch finding {
        case .installed(let command): launchRouter(shard, command, isBuiltIn: false)
        case .missing where deployment?.profile.routerKey != nil:
            launchAsPublished(
                warning: "none is installed, and the built-in router cannot check --api-key. "
                    + "Install sglang-router on this node")
        case .missing:
            runsBuiltIn(shard)
            launchRouter(shard, Self.builtInRouterCommand, isBuiltIn: true)
        case .unknown(let why):
            launchAsPublished(
                warning: "which router is installed could not be found out, so it is "
                    + "launched as published: \(why)")
        }
    }

    private mutating func launchRouter(_ shard: ShardID, _ command: [String], isBuiltIn: Bool) {
        prepare(shard) { worker, group, profile, deployment in
            let spec = LaunchSpec.make(
                profile: try profile.withRouter(command), modelPath: deployment.modelPath,
                group: group, rank: shard.rank, interface: worker.configuration.interface)
            worker.logTranslations(of: shard, spec, for: command.joined(separator: " "))
            worker.actions.append(.launch(shard, spec, isBuiltIn ? .rehearsal : deployment.engine))
        }
    }

    mutating func runsBuiltIn(_ shard: ShardID) {
        builtInRouter = shard
        log(.warning, NodeNote.builtInRouter.text(on: local))
    }

    // MARK: - Stop before the launch

    /// Stops a shard. A shard that was never launched is marked as stopped here. Otherwise it would block all later
    /// shards.
    mutating func stop(_ shard: ShardID, grace: Duration) {
        guard launchQuestions.removeValue(forKey: shard) != nil else {
            return actions.append(.stop(shard, grace: grace))
        }
        drive(shard, .stopped(.notStarted("stopped before it was started")))
    }
}
