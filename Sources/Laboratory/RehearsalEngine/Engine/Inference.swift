// The scheduler of rank 0, which computes sequences on all ranks. Several sequences can be in progress, because each
// waits for the network at every layer.

import Base
import EventLoop

final class Inference {
    private struct Run {
        var sequence: ToySequence
        let onToken: (ToySequence) -> Void
        var nextToken: LoopTimer?
    }

    private let loop: Loop
    private let fabric: ForwardFabric
    private let settings: EngineSettings
    /// Each token after the first one passes it.
    private let steps: Gate
    private var runs: [Int: Run] = [:]
    private var lastRun = 0
    /// The weights that have replaced those of the start. They change every later token.
    var otherWeights: String?

    init(_ loop: Loop, _ fabric: ForwardFabric, _ settings: EngineSettings, steps: Gate) {
        self.steps = steps
        self.loop = loop
        self.fabric = fabric
        self.settings = settings
    }

    /// Starts a sequence and returns the number of the run. `onToken` gets the sequence after every token.
    func start(_ sequence: ToySequence, onToken: @escaping (ToySequence) -> Void) -> Int {
        lastRun += 1
        runs[lastRun] = Run(sequence: sequence, onToken: onToken)
        advance(lastRun)
        return lastRun
    }

    func abort(_ run: Int) { runs[run] = nil }

    private func advance(_ number: Int) {
        guard let work = runs[number]?.sequence.work(in: fabric.shape) else { return }
        fabric.scatter(.layer, work) { [weak self] outputs in
            guard let self, var run = runs[number] else { return }
            let change = otherWeights.map { Int32($0.utf8.fnv1a % 251) + 1 }
            let isToken = run.sequence.finishLayer(change.map { by in outputs.map { $0 &+ by } } ?? outputs)
            let tokenInterval = settings.tokenInterval + settings.batchTime * (runs.count - 1)
            if isToken, tokenInterval > .zero {
                run.nextToken = loop.after(tokenInterval) { [weak self] in self?.steps.pass { self?.advance(number) } }
            } else {
                loop.soon { [weak self] in self?.advance(number) }
            }
            runs[number] = run.sequence.isComplete ? nil : run
            if isToken { run.onToken(run.sequence) }
        }
    }
}
