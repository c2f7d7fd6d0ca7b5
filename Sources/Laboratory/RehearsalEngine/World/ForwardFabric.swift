// Computes a layer on all nodes of a world. Rank 0 sends each token to the node that owns its position. That node sends
// it to the nodes of the stage and adds up the results. A collective operation needs every rank, so every node gets a
// request even if it has nothing to compute. One hanging node therefore stops all others.

/// The part of this node in every forward pass.
final class ForwardFabric {
    typealias Completion = ([Activation]) -> Void

    let shape: WorldShape
    /// Whether the process still runs but neither computes nor answers.
    var isWedged = false
    /// Called if work is refused, because the configurations of the nodes contradict each other.
    var onRefusal: (String) -> Void = { _ in }

    private let nodeRank: Int
    private let schedulers: Gate
    private let marks: [UInt64]
    private let send: (RankFrame, _ rank: Int) -> Void
    private var isClosed = false
    private var lastTag: UInt32 = 0
    private var waiting: [UInt32: (count: Int, completion: Completion)] = [:]
    /// The work that has met `isWedged`. It holds its requests open, because a dropped one would get an error.
    private var stuck: [Completion] = []

    init(
        _ shape: WorldShape, nodeRank: Int, marksAnswers: Bool, schedulers: Gate,
        send: @escaping (RankFrame, Int) -> Void
    ) {
        self.shape = shape
        self.nodeRank = nodeRank
        self.send = send
        self.schedulers = schedulers
        marks = shape.marks.map { marksAnswers ? $0 : 0 }
    }

    /// Forgets the work that waits. It holds the requests, and they hold this fabric.
    func close() {
        isClosed = true
        waiting = [:]
        stuck = []
    }

    /// A collective operation without work. `completion` is called when all nodes have taken part.
    func synchronize(completion: @escaping () -> Void) {
        var missing = shape.nodes.count
        for node in shape.nodes.indices {
            ask(node, .experts, []) { _ in
                missing -= 1
                if missing == 0 { completion() }
            }
        }
    }

    /// Lets all nodes of the stage do their part of the work. `completion` gets the outputs in the order of the work.
    /// It is never called if a rank does not answer.
    func scatter(_ kind: RankFrame.Kind, _ work: [DeviceWork], completion: @escaping Completion) {
        guard let layer = work.first?.layer else { return completion([]) }
        let parts = Dictionary(grouping: work.indices) { shape.node(ofDevice: work[$0].device) }
        let nodes = shape.nodes(ofLayer: layer).filter { kind == .experts || parts[$0] != nil }
        var outputs = [Activation](repeating: .zero, count: work.count)
        var missing = nodes.count
        for node in nodes {
            let indices = parts[node] ?? []
            ask(node, kind, indices.map { work[$0] }) { results in
                for (index, result) in zip(indices, results) { outputs[index] = result }
                missing -= 1
                if missing == 0 { completion(outputs) }
            }
        }
    }

    func receive(_ frame: RankFrame, from rank: Int) {
        guard let work = frame.work else {
            return onRefusal("node rank \(rank) sent a tensor that cannot be read")
        }
        guard frame.kind == .outputs else {
            return compute(frame.kind, work) { [send] outputs in
                send(RankFrame(.outputs, tag: frame.tag, outputs.map { DeviceWork(value: $0) }), rank)
            }
        }
        guard let request = waiting.removeValue(forKey: frame.tag), request.count == work.count else {
            return onRefusal("the results of node rank \(rank) do not match its tokens")
        }
        request.completion(work.map(\.value))
    }

    private func ask(_ rank: Int, _ kind: RankFrame.Kind, _ work: [DeviceWork], completion: @escaping Completion) {
        guard !isClosed else { return }
        guard rank != nodeRank else { return compute(kind, work, completion: completion) }
        lastTag &+= 1
        waiting[lastTag] = (work.count, completion)
        send(RankFrame(kind, tag: lastTag, work), rank)
    }

    private func compute(_ kind: RankFrame.Kind, _ work: [DeviceWork], completion: @escaping Completion) {
        guard !isWedged else { return stuck.append(completion) }
        guard schedulers.isOpen else {
            return schedulers.pass { [weak self] in
                self?.compute(kind, work, completion: completion)
            }
        }
        if let device = work.first(where: { shape.node(ofDevice: $0.device) != nodeRank })?.device {
            return onRefusal("device rank \(device) was asked of node rank \(nodeRank), which does not hold it")
        }
        guard kind == .layer else { return completion(work.map { $0.expertOutput(marks) }) }
        let choices = work.map { ToyModel.route($0.value, layer: $0.layer) }
        let calls = zip(work, choices).flatMap { token, own in
            own.map { token.forExpert($0, in: shape) }
        }
        scatter(.experts, calls) { [marks] results in
            let outputs = work.enumerated().map { index, token in
                let own = results.dropFirst(index * ToyModel.expertsPerToken).prefix(ToyModel.expertsPerToken)
                return ToyModel.combine(token.value, choices[index], Array(own), owner: marks[token.device])
            }
            completion(outputs)
        }
    }
}
