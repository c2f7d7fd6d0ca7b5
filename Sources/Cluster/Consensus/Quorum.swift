// Majorities of voters. Any two majorities of the same voters share a voter. So do two majorities of voter sets that
// differ in one voter. Raft's safety rests on that.

public import Base

/// The voters, and the size of a majority.
public struct Quorum: Hashable, Sendable {
    /// Sorted by name. Empty only on a node that waits to join a cluster.
    public let voters: [NodeID]

    /// - Parameter voters: Duplicate names count once.
    public init(voters: [NodeID]) {
        self.voters = Set(voters).sorted()
    }

    /// The number of voters in a majority: 2 of 3, 3 of 4, 3 of 5, 4 of 6.
    public var size: Int { voters.count / 2 + 1 }

    public func contains(_ node: NodeID) -> Bool {
        voters.contains(node)
    }

    /// The largest value that a majority of the voters has reached. There must be at least one voter.
    func reachedByMajority<Value: Comparable>(_ value: (NodeID) -> Value) -> Value {
        invariant(!voters.isEmpty, "a majority of no voters was asked for")
        return voters.map(value).sorted(by: >)[size - 1]
    }

}
