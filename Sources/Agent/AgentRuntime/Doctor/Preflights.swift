// Keeps the results of the preflight. It takes as long as the import of SGLang, and the restart of a group must not
// wait for that. So it runs once for each installation and command, and a spare runs it before it is needed.

import Ascend
import Base
import Doctor
import EventLoop
import Host
import Node
import Planning
import Profiles

/// Runs the preflights of this node.
final class Preflights {

    private let software: EngineSoftware
    private let examiner: NodeExaminer
    private let results: SlowAnswers<Fact<[SoftwareFault]>>
    /// What `prepare` has last seen.
    private var prepared: [[AnyHashable]] = []
    /// When `prepare` tries again after an error. An error that has passed must not delay a failover.
    private var retryAt: Instant?
    private static let retryInterval = Duration.seconds(600)

    init(_ software: EngineSoftware, _ examiner: NodeExaminer) {
        self.software = software
        self.examiner = examiner
        results = SlowAnswers(examiner.loop) { faults, _ in faults.isFinal }
    }

    /// The results for the planned engines of this node.
    func run(_ plan: HostPlan, completion: @escaping ([ReadCommand]) -> Void) {
        let shards = plan.shards.filter { plan.engine.isSGLang && $0.spec.role.isEngine }
        shards.gatherInTurn(
            { [self] shard, done in
                if let refusal = shard.refusal {
                    return done(ReadCommand(shard.name, .known([SoftwareFault(.command, refusal)])))
                }
                run(shard.spec, plan.engine) { faults, age in
                    let others = faults.map { $0.filter { $0.step != .resolution } }
                    var command = ReadCommand(shard.name, others, ageSeconds: age)
                    command.misfits = faults.value?.filter { $0.step == .resolution }.compactMap {
                        plan.profiles.first?.misfit(found: $0.text)
                    }
                    done(command)
                }
            }, then: completion)
    }

    /// Gets the results that a later launch may need. `plan` translates the commands.
    func prepare(_ plan: @escaping ((LaunchSpec, EngineKind) -> Dialect?) -> HostPlan) {
        let wanted = plan { _, _ in nil }
        let keys = wanted.engines.map { key($0, wanted.engine) }
        guard wanted.hasPreflight, wanted.allowanceRefusal == nil,
            keys != prepared || retryAt.map({ $0 <= examiner.loop.now }) == true,
            let first = wanted.engines.first
        else { return }
        (prepared, retryAt) = (keys, nil)
        software.sourceScripts(of: first, wanted.engine) { [self] in
            software.find(for: first, wanted.engine) { [self] _ in
                let translated = plan(software.dialect)
                guard translated.allowanceRefusal == nil else { return }
                translated.engines.gatherInTurn(
                    { [self] (spec, done: @escaping (Int) -> Void) in
                        run(spec, translated.engine) { [self] faults, age in
                            if !faults.isFinal { retryAt = examiner.loop.now + Self.retryInterval }
                            done(age)
                        }
                    }, then: { _ in })
            }
        }
    }

    private func run(
        _ spec: LaunchSpec, _ engine: EngineKind,
        completion: @escaping (Fact<[SoftwareFault]>, _ ageSeconds: Int) -> Void
    ) {
        results.get(
            key(spec, engine), asking: { software.preflight(spec, engine, completion: $0) },
            completion: { [software] faults, age in
                if let found = faults.value { software.note(found, of: spec, engine) }
                completion(faults, age)
            })
    }

    private func key(_ spec: LaunchSpec, _ engine: EngineKind) -> [AnyHashable] {
        let words = Self.lasting(spec.argv + spec.environment.flatMap { [$0.name, $0.value] })
        return examiner.installation + [engine, spec.source, spec.removed, words]
    }

    /// Leaves out addresses, ports and the rank, because they differ between ranks and generations.
    static func lasting(_ words: [String]) -> [String] {
        zip([""] + words, words).compactMap { (name: String, word: String) -> String? in
            let isPlace =
                name.hasSuffix("-port") || name.hasSuffix("_PORT")
                || ["--node-rank", "NODE_RANK", "RANK"].contains(name)
            let bare = word.trimmingPrefix("tcp://")
            let isAddress =
                bare.allSatisfy { $0.isHexDigit || ".:[]".contains($0) }
                && (bare.count(where: { $0 == "." }) == 3 || bare.count(where: { $0 == ":" }) > 1)
            return isAddress || (isPlace && Int(word) != nil) ? nil : word
        }
    }
}

extension Fact<[SoftwareFault]> {
    /// Whether the result is known and blocks no launch.
    fileprivate var isFinal: Bool { value?.contains(where: \.step.blocksLaunch) == false }
}
