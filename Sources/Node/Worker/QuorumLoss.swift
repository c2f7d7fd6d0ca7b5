// The option `isolation: stop-after`. Without it, a node that has lost contact with the majority keeps its engines
// running. With it, the node stops its engines once it has had no contact with a majority for the given time. An
// operator chooses this so that no engine serves for long outside the cluster's control.
//
// Contact has the meaning that Raft gives it: a majority answers this leader, or this node follows such a leader. When
// the node returns, it reports its ranks as ended for this reason, and the leader ends the generation.

import Base
import Supervision

extension Worker {
    /// Measures the time without contact, and stops the shards after the limit. After a start of the agent the time
    /// begins at zero, because the time before is not known.
    mutating func watchQuorum() {
        guard let limit = configuration.isolation else { return }
        guard !view.hasQuorum else {
            if quorumLoss?.hasStoppedAll == true {
                log(.info, "this node is in contact with a majority again")
            }
            quorumLoss = nil
            return
        }
        var loss = quorumLoss ?? QuorumLoss(since: now)
        if loss.since + limit <= now, !loss.hasStoppedAll {
            loss.hasStoppedAll = true
            log(
                .error,
                "no contact with a majority for \(limit.wholeSeconds): this node stops what it "
                    + "runs (isolation: stop-after)")
        }
        quorumLoss = loss
        if loss.hasStoppedAll { stopAll(loss, after: limit) }
    }

    /// Stops rank 0 first, as always. This node cannot know whether rank 0 on another node has ended. Therefore the
    /// other ranks wait for the longest time that rank 0 may need.
    private mutating func stopAll(_ loss: QuorumLoss, after limit: Duration) {
        let isOthersTurn = othersTurn(loss, limit) <= now
        for shard in shards.keys.sorted() where shard.rank == .master || isOthersTurn {
            switch shards[shard]?.report.state {
            case .stopping, .stopped, .exited, nil: continue
            case .waiting, .starting, .loading, .ready, .unresponsive: break
            }
            let why =
                "stopped by its own node, without contact to a majority for \(limit.wholeSeconds) "
                + "(isolation: stop-after)"
            drive(shard, .endAlone(why: why))
        }
    }

    private func othersTurn(_ loss: QuorumLoss, _ limit: Duration) -> Instant {
        loss.since + limit + configuration.supervision.stopGrace + Self.newsTime
    }

    /// When this node must act even if nothing happens.
    var quorumLossDeadline: Instant? {
        guard let limit = configuration.isolation, let quorumLoss else { return nil }
        guard quorumLoss.hasStoppedAll else { return quorumLoss.since + limit }
        let next = othersTurn(quorumLoss, limit)
        return next > now ? next : nil
    }
}
