// Fault injection for drills, ordered by an operator. The target is a shard of this agent, identified by the processes
// that its shim reported, or this agent itself. Nothing else is ever affected.

import Base
import ControlAPI
import EventLoop
import Glibc
import Node
import WireProtocol

/// Carries out the faults of drills on this host.
final class FaultInjector {
    /// The delay before the agent is killed or stopped, so that the answer can be sent first.
    private static let answerTime = Duration.milliseconds(300)

    private let loop: Loop
    private let node: NodeID
    private let shards: ShardRunner
    private let log = AgentLog()
    private var timer: LoopTimer?

    init(_ loop: Loop, on node: NodeID, shards: ShardRunner) {
        self.loop = loop
        self.node = node
        self.shards = shards
    }

    func inject(_ fault: InjectedFault, completion: @escaping (PeerAnswer) -> Void) {
        switch fault {
        case .killShard(let shard): signal(shard, SIGKILL, fault, completion)
        case .freezeShard(let shard): signal(shard, SIGSTOP, fault, completion)
        case .thawShard(let shard): signal(shard, SIGCONT, fault, completion)
        case .killAgent:
            log(.warning, "an operator has ordered a drill: this agent is killed")
            afterAnswer(completion) { _ = kill(getpid(), SIGKILL) }
        case .freezeAgent(let seconds):
            log(.warning, "an operator has ordered a drill: this agent is frozen for \(seconds) s")
            // The whole agent runs on this thread, so it stops for this time and then continues.
            afterAnswer(completion) { _ = sleep(UInt32(seconds)) }
        }
    }

    private func afterAnswer(_ completion: (PeerAnswer) -> Void, _ body: @escaping () -> Void) {
        let answer = InjectionAnswer(injectedAt: loop.wallTime + Self.answerTime, processes: [getpid()])
        completion(.document(of: answer))
        timer = loop.after(Self.answerTime, body)
    }

    private func signal(
        _ shard: ShardID, _ number: Int32, _ fault: InjectedFault, _ completion: @escaping (PeerAnswer) -> Void
    ) {
        log(.warning, "an operator has ordered a drill: \(fault.word) \(shard)")
        let wall = loop.wallTime
        shards.signal(shard, number) { [node] processes in
            completion(
                processes.isEmpty
                    ? .refused(.noEngine(shard, on: node))
                    : .document(of: InjectionAnswer(injectedAt: wall, processes: processes)))
        }
    }
}
