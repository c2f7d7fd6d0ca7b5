// The scheduler of rank 0, which computes sequences on all ranks. Several sequences can be in progress, because each
// waits for the network at every layer.

import Base
import EventLoop

final class Inference {
    private struct Run {
        var sequence: ToySequence
        let requestID: String
        let onToken: (ToySequence?) -> Void
        var nextToken: LoopTimer?
        var deadline: LoopTimer?
    }

    private static let healthCheck = "HEALTH_CHECK"

    private let loop: Loop
    private let fabric: ForwardFabric
    private let settings: EngineSettings
    private var runs: [Int: Run] = [:]
    private var lastRun = 0
    /// The number of generated tokens, without the first token of each sequence.
    private(set) var decodeSteps = 0

    init(_ loop: Loop, _ fabric: ForwardFabric, _ settings: EngineSettings) {
        self.loop = loop
        self.fabric = fabric
        self.settings = settings
    }

    /// A health check needs no decode step, so it is never part of the running batch.
    var runningCount: Int { runs.values.count { $0.requestID != Self.healthCheck } }

    /// Starts a sequence and returns the number of the run. `onToken` gets the sequence after every token, or nil if it
    /// was aborted.
    func start(
        _ sequence: ToySequence, requestID: String, onToken: @escaping (ToySequence?) -> Void
    ) -> Int {
        lastRun += 1
        runs[lastRun] = Run(sequence: sequence, requestID: requestID, onToken: onToken)
        advance(lastRun)
        return lastRun
    }

    func abort(_ run: Int) { runs.removeValue(forKey: run)?.onToken(nil) }

    /// Aborts the runs of one request, or all runs if `requestID` is nil.
    func abort(requestID: String?) {
        for run in runs.keys.sorted() where requestID == nil || runs[run]?.requestID == requestID {
            abort(run)
        }
    }

    /// Generates one token on all ranks, for a health check. `completion` gets true if the token came in time.
    func probe(within limit: Duration, completion: @escaping (Bool) -> Void) {
        let sequence = ToySequence(prompt: "health", tokenLimit: 1)
        let run = start(sequence, requestID: Self.healthCheck) { completion($0 != nil) }
        runs[run]?.deadline = loop.after(limit) { [weak self] in self?.abort(run) }
    }

    private func advance(_ number: Int) {
        guard let work = runs[number]?.sequence.work(in: fabric.shape) else { return }
        fabric.scatter(.layer, work) { [weak self] outputs in
            guard let self, var run = runs[number] else { return }
            let isToken = run.sequence.finishLayer(outputs)
            let tokenInterval = settings.tokenInterval + settings.batchTime * (runs.count - 1)
            if isToken, tokenInterval > .zero {
                run.nextToken = loop.after(tokenInterval) { [weak self] in self?.advance(number) }
            } else {
                loop.soon { [weak self] in self?.advance(number) }
            }
            runs[number] = run.sequence.isComplete ? nil : run
            guard isToken else { return }
            if run.sequence.tokens.count > 1 { decodeSteps += 1 }
            run.onToken(run.sequence)
        }
    }
}
