// The preflight check: SGLang on each node parses the engine's command before the engine starts to load for half an
// hour. It takes as long as the import of SGLang, so it runs only on request. An accepted command is not checked again
// for the same version and environment.

import Ascend
import Base
import Doctor
import Engines
import EventLoop
import Host
import Node
import Planning
import Profiles
import WireProtocol

extension Agent {
    /// SGLang also imports PyTorch and the vendor's libraries.
    private static let preflightLimit = Duration.seconds(120)

    /// Checks the planned commands of this node, or of one group, with the installed SGLang.
    func answerPreflight(
        launchOf group: GroupName?, completion: @escaping (PeerAnswer) -> Void
    ) {
        let engines = { (shards: [ShardOfPlan]) in
            shards.filter { $0.spec.role.isEngine && (group == nil || $0.spec.group == group) }
        }
        let tell = { (commands: [ReadCommand]) in
            completion(.document(of: commands))
        }
        guard engine.isSGLang, let first = engines(shardsOfPlan()).first else {
            return loop.soon { tell([]) }
        }
        prepareEnvironment { [weak self] in
            self?.findSGLang(of: first.spec) { finding in
                guard let self else { return }
                var version: Version?
                if case .version(let found) = finding { version = found }
                let shards = engines(self.shardsOfPlan(sglang: version))
                if let refusal = finding.refusal {
                    return tell(shards.map { ReadCommand($0.name, .known(refusal)) })
                }
                shards.gatherInTurn(
                    { shard, done in self.read(shard, version) { done(ReadCommand(shard.name, $0)) }
                    },
                    then: tell)
            }
        }
    }

    private func read(
        _ shard: ShardOfPlan, _ version: Version?, completion: @escaping (Fact<String?>) -> Void
    ) {
        if let refusal = shard.refusal { return completion(.known(refusal)) }
        var (environment, source) = beginning(of: shard.spec)
        for name in shard.spec.removed { environment[name] = nil }
        for variable in shard.spec.environment { environment[variable.name] = variable.value }
        let words = environment.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        let key =
            [version?.description ?? "", engine.image?.name ?? ""] + source + words
            + shard.spec.argv
        if version != nil, understood.contains(key) { return completion(.known(nil)) }
        var container = container
        container?.options += shard.spec.environment.map { "--env=\($0.name)" }
        container?.shareExisting(shard.spec.argv.dropFirst())
        SGLangFinder(loop, environment: environment, in: container).preflight(
            shard.spec.words.open, source: source, within: Self.preflightLimit
        ) { [weak self] refusal in
            if refusal == .known(nil) { self?.understood.insert(key) }
            completion(refusal)
        }
    }
}
