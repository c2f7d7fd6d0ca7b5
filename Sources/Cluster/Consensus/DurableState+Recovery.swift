// Recovery after a majority of the voters is lost for good. Raft cannot commit anything in this case, and must not try.
// An operator can tell a surviving node to continue alone with the log that it has. Entries that this node lacks are
// lost. If the lost majority comes back, there are two clusters with two numbers. So only one explicit command does
// this, after a clear warning.

public import Base

extension DurableState {
    /// The number of terms to skip. The lost nodes may have used some terms after they last reached this node. The skip
    /// keeps their entries apart from new ones.
    static let skippedTerms: UInt64 = 1 << 20

    /// The state with which this node becomes the only voter of its cluster.
    ///
    /// Once the node starts, its whole log counts as committed, including entries that no majority had. `commands` are
    /// appended to inform the application. The cluster gets a new number.
    public func recovered(
        asOnlyVoter node: NodeID, on disk: DiskID?, of cluster: ClusterNumber, commands: [[UInt8]] = []
    ) -> DurableState {
        guard let participants = Participants(voters: [node], disks: disk.map { [node: $0] }, cluster: cluster)
        else { return self }
        var state = self
        let term = Term(hardState.term.value + Self.skippedTerms)
        // The node votes for itself, so nobody else can be elected in that term.
        state.hardState = HardState(term: term, votedFor: node)
        state.entries.append(LogEntry(index: lastIndex.next, term: term, payload: .participants(participants)))
        for command in commands {
            state.entries.append(LogEntry(index: state.lastIndex.next, term: term, payload: .command(command)))
        }
        return state
    }

    /// The participants by this state's log; nil if the log has none.
    public var participants: Participants? {
        RaftLog(snapshot: snapshot, entries: entries).participants?.participants
    }
}
