// The child processes of SGLang. Ours only have their titles. While one is stopped, the main process holds back the
// work that would pass through it.

/// Holds actions back while it is closed, and then runs them in their order.
final class Gate {
    var isOpen = true {
        didSet { while isOpen, !held.isEmpty { held.removeFirst()() } }
    }
    private var held: [() -> Void] = []

    func pass(_ action: @escaping () -> Void) {
        if isOpen, held.isEmpty { action() } else { held.append(action) }
    }
}

/// The gates of one node, in the order in which a request passes them.
final class ChildProcesses {
    static let controllerTitle = "sglang::data_parallel_controller"
    static let detokenizerTitle = "sglang::detokenizer"

    let controller = Gate()
    let schedulers = Gate()
    let detokenizer = Gate()

    /// The titles of the children that are stopped.
    var stopped: Set<String> = [] { didSet { setGates() } }
    /// Whether the schedulers wait although they are not stopped.
    var isStalled = false { didSet { setGates() } }

    private func setGates() {
        controller.isOpen = !stopped.contains(Self.controllerTitle)
        schedulers.isOpen = !isStalled && stopped.isSubset(of: [Self.controllerTitle, Self.detokenizerTitle])
        detokenizer.isOpen = !stopped.contains(Self.detokenizerTitle)
    }

    static func titles(for arguments: EngineArguments) -> [String] {
        arguments.schedulerTitles + (arguments.usesDataParallelAttention ? [controllerTitle] : [])
            + (arguments.nodeRank == 0 ? [detokenizerTitle] : [])
    }
}
