// Deliberate bugs in the environment of a node. Tests use them to show that the invariants find each one.

/// Faulty behaviour of the agent program, the disk or the host. The node machine itself is correct.
enum PlantedBug: String, CaseIterable {
    /// The disk is empty after a restart.
    case losesDisk
    /// After a restart, the disk has the term of a vote but not the vote.
    case losesVote
    /// After a restart, the last log entry is missing, and nothing detects it.
    case losesLastEntry
    /// After a restart, the last log entry is replaced by another one. A real disk format would detect this by its
    /// checksum.
    case corruptsEntry
    /// The agent restarts with the disk of another node.
    case copiesDisk
    /// The store confirms a write before the flush.
    case confirmsBeforeFlush
    /// A stop is confirmed although the engine continues to run. Its ports seem to be free.
    case stopIsNoStop
    /// The host does not remember that a shard has ended.
    case forgetsEndedShards
    /// Engines end together with their agent.
    case enginesDieWithAgent
    /// After a restart, the agent starts the shards that ran before, without reading newer commands.
    case startsBeforeCatchingUp
    /// The probe of a hanging engine succeeds.
    case wedgedEnginePasses
}
