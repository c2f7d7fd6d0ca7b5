// `/health` of rank 0. As in SGLang, it passes as soon as the HTTP server hears anything from the other processes.

import Base
import EventLoop

final class HealthCheck {
    private let loop: Loop
    private let children: ChildProcesses
    private let inference: Inference
    private let load: LoadModel
    private var waiting: [(limit: LoopTimer, completion: (Bool) -> Void)] = []

    init(_ loop: Loop, _ children: ChildProcesses, _ inference: Inference, _ load: LoadModel) {
        self.loop = loop
        self.children = children
        self.inference = inference
        self.load = load
    }

    /// The checks that wait at one time must have the same limit.
    func run(within limit: Duration, completion: @escaping (Bool) -> Void) {
        let timer = loop.after(limit) { [weak self] in self?.waiting.removeFirst().completion(false)
        }
        waiting.append((timer, completion))
        children.controller.pass { [weak self] in
            self?.load.betweenPasses { self?.loop.soon { self?.schedule() } }
        }
    }

    /// An output of any request has reached the HTTP server.
    func heardOutput() {
        while let (limit, completion) = waiting.popLast() {
            limit.cancel()
            completion(true)
        }
    }

    /// A busy scheduler only acknowledges the check after its next pass. That message does not pass the detokenizer.
    private func schedule() {
        guard !load.isBusy else { return load.betweenPasses { [weak self] in self?.heardOutput() } }
        let sequence = ToySequence(prompt: "health", tokenLimit: 1)
        _ = inference.start(sequence) { [weak self] _ in
            self?.children.detokenizer.pass { self?.heardOutput() }
        }
    }
}
