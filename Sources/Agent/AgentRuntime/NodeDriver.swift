// Runs the node machine on the loop's thread. Each input is one step. An input that arrives during a step waits for its
// turn, so the machine is never entered twice.

import Base
import Consensus
import EventLoop
import Membership
import Node
import WireProtocol

/// Owns the node machine, its timer, and the open requests of operators.
final class NodeDriver {
    let loop: Loop
    private(set) var machine: NodeMachine
    private(set) var isStopped = false
    /// Carries out an action of the machine.
    var onAction: (NodeAction) -> Void = { _ in }
    /// Called when no input is left.
    var onIdle: () -> Void = {}
    private var inbox: [NodeInput] = []
    private var isStepping = false
    private lazy var timer = LoopTimer(loop) { [weak self] in self?.give(.tick) }
    private var answers: [RequestID: (PeerAnswer) -> Void] = [:]
    private var lastRequest: UInt64 = 0

    init(_ loop: Loop, _ configuration: NodeConfiguration, restored: DurableState, disk: DiskID?) {
        self.loop = loop
        var entropy = SystemRandomNumberGenerator()
        machine = NodeMachine(
            configuration: configuration,
            incarnation: Incarnation(UInt64(max(0, loop.wallTime.millisecondsSinceEpoch))),
            restored: restored, disk: disk, seed: entropy.next(), at: loop.now, wall: loop.wallTime)
    }

    /// Gives an input to the node machine and has its actions carried out.
    func give(_ input: NodeInput) {
        guard !isStopped else { return }
        inbox.append(input)
        guard !isStepping else { return }
        isStepping = true
        var deadline: Instant?
        while !inbox.isEmpty {
            let next = inbox.removeFirst()
            var actions: [NodeAction] = []
            deadline = machine.step(next, at: loop.now, wall: loop.wallTime, into: &actions)
            for action in actions { onAction(action) }
        }
        isStepping = false
        if let deadline { timer.arm(at: deadline) }
        onIdle()
    }

    /// Tells the cluster that this node leaves. Later inputs are dropped.
    func stop() {
        give(.leave)
        isStopped = true
    }

    /// `completion` is called exactly once, by ``answer(_:with:)``.
    func operate(_ request: OperatorRequest, by name: String? = nil, completion: @escaping (PeerAnswer) -> Void) {
        guard !isStopped else { return completion(.refused(.stopping)) }
        lastRequest += 1
        answers[RequestID(lastRequest)] = completion
        give(.operate(RequestID(lastRequest), request, by: name))
    }

    func answer(_ id: RequestID, with answer: PeerAnswer) {
        answers.removeValue(forKey: id)?(answer)
    }

    /// How far that node's clock is ahead of this one's, as measured by membership; nil if unknown.
    func clockAhead(of node: NodeID) -> Duration? {
        node == machine.configuration.local ? .zero : machine.clockAhead(of: node, at: loop.now)
    }
}
