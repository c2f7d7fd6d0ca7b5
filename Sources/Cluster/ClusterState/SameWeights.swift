// Groups that serve together must have loaded the same weights. Otherwise decode continues from the cache of another
// model, and nothing fails. Groups with another path belong to another revision, and `canPair` keeps them apart.

public import Base
import Planning

extension ReplicatedState {
    /// The instances beside which a group may not start with these weights. Empty if one of them has the same: groups
    /// that were adopted with different weights must not keep each other from every repair.
    public func instances(withOtherWeightsThan identity: String?, beside group: GroupName) -> [Instance] {
        guard let identity, let path: String = deployment?.modelPath else { return [] }
        let others: [Instance] = running.filter {
            $0.name != group && $0.weights != nil && deployment(ofRevision: $0.revision)?.modelPath == path
        }
        return others.contains { $0.weights == identity } ? [] : others
    }
}
