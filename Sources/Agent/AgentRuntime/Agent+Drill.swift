// Fault injection for drills, ordered by an operator. The target is a shard of this agent, identified by the processes
// that its shim reported, or this agent itself. Nothing else is ever affected.

import Base
import ClusterState
import ControlAPI
import Engines
import EventLoop
import Glibc
import Node
import WireProtocol

extension Agent {
    /// The delay before the agent is killed or stopped, so that the answer can be sent first.
    private static let goodbye = Duration.milliseconds(300)

    func inject(_ fault: InjectedFault, completion: @escaping (PeerAnswer) -> Void) {
        switch fault {
        case .killShard(let shard): signal(shard, SIGKILL, fault, completion)
        case .freezeShard(let shard): signal(shard, SIGSTOP, fault, completion)
        case .thawShard(let shard): signal(shard, SIGCONT, fault, completion)
        case .killAgent:
            log(.warning, "an operator has ordered a drill: this agent is killed")
            completion(.outcome(at: loop.wallTime + Self.goodbye, processes: [getpid()]))
            later { _ = kill(getpid(), SIGKILL) }
        case .freezeAgent(let seconds):
            log(.warning, "an operator has ordered a drill: this agent is frozen for \(seconds) s")
            completion(.outcome(at: loop.wallTime + Self.goodbye, processes: [getpid()]))
            // The whole agent runs on this thread, so it stops for this time and then continues.
            later { _ = sleep(UInt32(seconds)) }
        }
    }

    private func later(_ body: @escaping () -> Void) {
        drillTimer = loop.after(Self.goodbye) { [weak self] in
            self?.drillTimer = nil
            body()
        }
    }

    private func signal(
        _ shard: ShardID, _ number: Int32, _ fault: InjectedFault,
        _ completion: @escaping (PeerAnswer) -> Void
    ) {
        guard let shards else {
            return completion(.refused(.stopping))
        }
        log(.warning, "an operator has ordered a drill: \(fault.word) \(shard)")
        let wall = loop.wallTime
        shards.inject(shard, signal: number) { outcome in
            completion(
                outcome.isEmpty
                    ? .refused(.noEngine(shard, on: self.own.node))
                    : .outcome(at: wall, processes: outcome))
        }
    }
}

extension PeerAnswer {
    fileprivate static func outcome(at time: WallTime, processes: [Int32]) -> PeerAnswer {
        .document(of: InjectionAnswer(injectedAt: time, processes: processes))
    }
}
