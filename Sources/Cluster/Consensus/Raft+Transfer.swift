// Leadership transfer (thesis 3.10). The leader accepts no more proposals, sends its successor the rest of the log and
// tells it to campaign at once. The vote requests say that the leader wants this campaign, so the other nodes do not
// refuse them. If the successor does not win within an election timeout, the old leader continues.

import Base

/// A transfer in progress.
struct Transfer: Sendable {
    let target: NodeID
    let proposal: ProposalID
    let deadline: Instant
    var isCampaignRequested = false
}

extension Raft {
    mutating func transfer(to node: NodeID?, _ proposal: ProposalID, at now: Instant) {
        guard role == .leader else {
            notify(.refused(proposal, .notLeader(leader)))
            return
        }
        if let transfer {
            notify(.refused(proposal, .transferring(to: transfer.target)))
            return
        }
        guard let target = node ?? furthestVoter, target != local else {
            notify(.refused(proposal, .nobodyToTransferTo))
            return
        }
        guard quorum.contains(target) else {
            notify(.refused(proposal, .noVoter(target)))
            return
        }
        transfer = Transfer(
            target: target, proposal: proposal, deadline: now + configuration.electionTimeout.lowerBound)
        sendEntries(to: target, at: now)
        sendTimeoutNow()
    }

    /// The voter with the longest log, other than this node. Voters that may be on probation come last. Ties go by
    /// name.
    var furthestVoter: NodeID? {
        quorum.voters.filter { $0 != local }.max { worth($0) < worth($1) }
    }

    /// A voter on probation can hardly win, so it ranks lower.
    private func worth(_ node: NodeID) -> (Int, LogIndex) {
        (mayBeIntact(node) ? 1 : 0, progress[node]?.match ?? .zero)
    }

    /// Tells the successor to campaign once it has the whole log.
    mutating func sendTimeoutNow() {
        guard let transfer, !transfer.isCampaignRequested, progress[transfer.target]?.match == log.lastIndex
        else { return }
        self.transfer?.isCampaignRequested = true
        send(.timeoutNow, to: transfer.target)
    }

    mutating func giveUpTransfer(at now: Instant) {
        guard let transfer, now >= transfer.deadline else { return }
        self.transfer = nil
        notify(.refused(transfer.proposal, .transferTimedOut(transfer.target)))
    }
}
