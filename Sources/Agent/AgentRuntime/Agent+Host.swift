// What the agent does on its own host: ports, launches, probes and logs.

import Ascend
import Base
import Consensus
import Engines
import EventLoop
import Glibc
import Host
import Node
import Planning
import Profiles
import Supervision
import WireProtocol

extension Agent {
    func checkPorts(_ shard: ShardID, _ endpoints: [Endpoint]) {
        prepareEnvironment { [weak self] in
            self?.tune {
                self?.examiner.listeners.letGo(of: endpoints)
                self?.ports.conflicts(endpoints) { conflicts in
                    let text = conflicts.map(\.description).joined(separator: "; ")
                    self?.give(.shard(shard, .portsChecked(conflict: text.isEmpty ? nil : text)))
                }
            }
        }
    }

    func launch(_ shard: ShardID, _ spec: LaunchSpec, _ engine: EngineKind) {
        // A doctor may have started to listen on the ports after they were checked.
        examiner.listeners.letGo()
        shards?.grace = machine.policy.timing.stopGrace
        shards?.launch(
            shard, spec, engine, of: machine.consensus.participants.cluster, base: base(for: spec),
            root: configuration.root)
    }

    /// The container in which SGLang is installed; nil if it is on the host.
    var container: Container? {
        engine.image.map { Container($0, root: configuration.root) }
    }

    func inherit(_ launch: ShardLaunch) {
        give(
            .inherited(
                launch.shard, by: launch.cluster, isBuiltInRouter: launch.isBuiltInRouter))
    }

    /// How long a launch waits for the version of the installed SGLang.
    private static let sglangLimit = Duration.seconds(30)

    /// Finds the version of SGLang for the engine's Python, in the environment of the launch.
    func findSGLang(_ shard: ShardID, _ spec: LaunchSpec) {
        findSGLang(of: spec) { [weak self] in self?.give(.sglangFound(shard, $0)) }
    }

    func findSGLang(of spec: LaunchSpec, completion: @escaping (SGLangFinding) -> Void) {
        let (environment, source) = beginning(of: spec)
        SGLangFinder(loop, environment: environment, in: container).find(
            python: spec.argv.first ?? "python3", source: source, within: Self.sglangLimit
        ) { answer in
            switch answer {
            case .success(let text): completion(SGLangFinding(answer: text))
            case .failure(let failure): completion(.unknown("\(failure)"))
            }
        }
    }

    /// The initial environment of an engine, and the scripts that must still be sourced.
    func beginning(of spec: LaunchSpec) -> (environment: [String: String], source: [String]) {
        guard let base = base(for: spec) else { return (environment, spec.source) }
        return (base.byName, [])
    }

    /// Finds out which router is installed, in the environment of the router's launch.
    func findRouter(_ shard: ShardID, _ spec: LaunchSpec) {
        guard let python = spec.routerPython, let own = RouterProgram(command: spec.argv) else {
            fatalError("\(shard) is asked for its router, and is started by \(spec.words.open)")
        }
        let others = SGLang.known.routers.filter { $0.name != own.name }.map {
            ($0.name, $0.isModule)
        }
        let routers = [(own.isModule ? own.name : spec.argv[0], own.isModule)] + others
        SGLangFinder(loop, environment: environment, in: container).findRouter(
            among: routers, python: python, source: spec.source, within: Self.sglangLimit
        ) { [weak self] answer in
            let finding: RouterFinding =
                switch answer {
                case .success(let name?):
                    .installed(name.contains("/") ? [name] : [python, "-m", name])
                case .success(nil): .missing
                case .failure(let failure): .unknown("\(failure)")
                }
            self?.give(.routerFound(shard, finding))
        }
    }

    /// The host settings that this node's planned shards require.
    func wantedSettings() -> [HostSetting] {
        HostSetting.wanted(by: shardsOfPlan(), engine: engine)
    }

    /// The settings that differ. This runs on another thread, as the kernel's files may take long on a host with
    /// hundreds of processors.
    func findTuningDifferences(completion: @escaping ([HostDifference]) -> Void) {
        runTuning({ [tuning] in tuning.differences(from: $0) }, completion: completion)
    }

    /// Compares the host's settings with the required ones, or changes them, for a new or an adopted engine.
    func tune(completion: @escaping () -> Void) {
        switch configuration.hostTuning {
        case .off: completion()
        case .check:
            findTuningDifferences { [weak self] differences in
                self?.note(
                    .tuning, differences.map { .untuned(setting: $0.description, wasTried: false) })
                completion()
            }
        case .apply:
            runTuning({ [tuning] in tuning.apply($0) }) { [weak self] failed in
                self?.note(.tuning, failed.map { .untuned(setting: "\($0)", wasTried: true) })
                completion()
            }
        }
    }

    private func runTuning(
        _ work: @escaping @Sendable ([HostSetting]) -> [HostDifference],
        completion: @escaping ([HostDifference]) -> Void
    ) {
        let wanted = wantedSettings()
        tuningQueue.compute({ work(wanted) }, then: completion)
    }

    // MARK: - Probes

    /// Probes an engine. A prefill group is ready only when its bootstrap server knows all ranks too.
    func probe(_ target: ProbeTarget, completion: @escaping (ProbeResult) -> Void) {
        func ask(_ first: ProbeQuestion, then second: (ProbeQuestion, Endpoint)? = nil) {
            probes.probe(first, target.http) { [weak self] result in
                guard result == .answers, let second else { return completion(result) }
                self?.probes.probe(second.0, second.1, completion: completion)
            }
        }
        switch (target.role, target.kind) {
        case (.store, _):
            // Only the connection is checked, as a transfer store has its own protocol.
            ports.dial(target.http, within: .seconds(5)) { failure in
                completion(failure.map { .unreachable("\($0)") } ?? .answers)
            }
        case (.router, .readiness): ask(.router)
        case (.router, .liveness): ask(.routerLiveness, then: (.routerWorkers, target.http))
        case (_, .readiness): ask(.readiness, then: target.bootstrap.map { (.bootstrap, $0) })
        case (_, .liveness): ask(.liveness)
        }
    }

    // MARK: - Shards that do not end

    /// Reports a shard whose processes do not end. The shard does not count as ended, because its processes may hold
    /// dies and ports. But its group learns of the failure now.
    func lingers(_ shard: ShardID, _ processIDs: [Int32]) {
        give(.shard(shard, .lingers(processIDs: processIDs)))
        noteLingering(shard, processIDs)
    }

    func noteLingering(_ shard: ShardID, _ processIDs: [Int32]?) {
        lingering[shard] = processIDs
        note(
            .processes,
            lingering.sorted { $0.key < $1.key }.map { .unkillable($0, processIDs: $1) })
    }

    func logUnknown(_ shard: ShardID) {
        log(
            .warning,
            "it is unknown whether \(shard) still runs, because its processes or files cannot be read. "
                + "Until this is known, it counts as running")
    }

    private static func named(_ processIDs: [Int32]) -> String {
        let numbers = processIDs.map(String.init).joined(separator: ", ")
        return processIDs.count == 1 ? "process \(numbers)" : "processes \(numbers)"
    }

    // MARK: - Logs

    func logChanged(_ shard: ShardID, _ account: LogAccount) {
        give(.logFound(shard, account.findings))
        if let progress = account.progress { give(.shard(shard, .progressed(progress))) }
    }

    /// Notes which logs cannot be read. Supervision continues without them but knows less.
    func noteLogs(of shard: ShardID, _ trouble: String?) {
        logTroubles[shard] = trouble
        note(
            .logs,
            logTroubles.keys.sorted().compactMap { shard in
                logTroubles[shard].map { .unreadableLogs(shard, error: $0) }
            })
    }

    func readLog(
        _ name: String, lastLines: Int, from: UInt64?, completion: @escaping (PeerAnswer) -> Void
    ) {
        guard let shard = ShardID(directoryName: name) else {
            completion(.refused(.neverStarted(shard: name)))
            return
        }
        let reader = LogReader(state: configuration.stateDirectory, shard: shard)
        logFiles.run(
            { () throws(UVError) in try reader.piece(lastLines: lastLines, from: from) },
            completion: { result in
                switch result {
                case .success(let piece): completion(.log(text: piece.text, next: piece.next))
                case .failure(let error) where error.code == -ENOENT && from != nil:
                    // A reader that continues from an offset waits for the log to appear.
                    completion(.log(text: "", next: 0))
                case .failure(let error) where error.code == -ENOENT:
                    completion(.refused(.neverStarted(shard: name)))
                case .failure(let error):
                    completion(.refused(.unreadableLog(shard, error: "\(error)")))
                }
            })
    }
}

extension HostSetting {
    /// The host settings that the shards require, without duplicates.
    static func wanted(by shards: [ShardOfPlan], engine: EngineKind) -> [HostSetting] {
        var wanted: [HostSetting] = []
        for spec in shards.map(\.spec) {
            let sysctl = spec.host.sysctl.map { HostSetting.sysctl(name: $0.name, value: $0.value) }
            let governor = spec.host.governor.map { [HostSetting.governor($0)] } ?? []
            wanted += (sysctl + governor).filter { !wanted.contains($0) }
        }
        let ports = PortSet(shards.flatMap(\.reservedPorts))
        // HCCL uses most of these ports. So they matter only for engines with NPUs, or if the profile sets other host
        // settings.
        guard engine.isSGLang || !wanted.isEmpty, !ports.isEmpty else { return wanted }
        return wanted + [.reservedPorts(ports)]
    }
}
