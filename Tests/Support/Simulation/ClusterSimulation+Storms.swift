// Crashes at critical moments: at a write, right after a vote, or right after an election. Raft writes to disk before
// it sends messages because of these moments. A change of the deployment in the middle of a launch is such a moment
// too. Faults at random times rarely hit them.

import Base
import ClusterState
import Consensus
import Node
import Planning
import WireProtocol

extension ClusterSimulation {
    mutating func crashAtWrite(_ index: Int) {
        hosts[index].crashesAtWrite = false
        crash(index, within: .milliseconds(25), for: .milliseconds(300))
    }

    mutating func crashNewLeader(_ index: Int) {
        // Crashes the new leader before its first message, or after only some nodes have received it.
        let longest: Duration = generator.chance(0.5) ? .milliseconds(40) : .milliseconds(1200)
        crash(index, within: longest, for: .milliseconds(2500))
    }

    /// Looks for a vote in the sent messages, not on the disk, to detect a vote that was not written.
    mutating func crashAfterVote(_ index: Int, _ actions: [NodeAction]) {
        let hasVoted = actions.contains { action in
            guard case .send(let frame, _) = action else { return false }
            return PromiseWatch.isVote(frame)
        }
        if hasVoted { crash(index, within: .milliseconds(30), for: .milliseconds(30)) }
    }

    /// An operator applies another deployment while a host prepares a shard. The leader ends that generation one commit
    /// later, so a node knows the new deployment without this end only for milliseconds.
    /// - Returns: how long the preparation takes. Nil if no change is due.
    mutating func changeDuringPreparation(on index: Int) -> Duration? {
        guard changesAtLaunch, now < faultsBegin + configuration.faultPeriod / 2,
            var new = machines[index]?.state.deployment
        else { return nil }
        changesAtLaunch = false
        new.modelPath = "/models/glm-5.1-\(now.nanoseconds)"
        after(.zero) { [new] in $0.ask(index, .propose(.apply(new))) }
        return generator.duration(in: .milliseconds(5)...(.milliseconds(50)))
    }

    private mutating func crash(_ index: Int, within longest: Duration, for pause: Duration) {
        guard hosts[index].isAgentUp, !configuration.survivors.contains(index) else { return }
        let delay = generator.duration(in: .zero...longest)
        let restartsAfter = generator.duration(in: .milliseconds(2)...pause)
        crash(index, after: delay, for: restartsAfter)
    }

    /// Crashes the running agent after the delay, unless the faults have ended. It starts again after the pause.
    mutating func crash(_ index: Int, after delay: Duration, for pause: Duration) {
        after(delay, on: index) {
            guard $0.faultsOn else { return }
            $0.crashAgent(index)
            $0.startAgent(index, after: pause)
        }
    }
}
