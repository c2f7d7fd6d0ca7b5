// Groups that serve together must have loaded the same weights. Otherwise decode continues from the cache of another
// model, and nothing fails. Groups with another path belong to another revision, and `canPair` keeps them apart.

public import Base
import Planning

extension ReplicatedState {
    /// The running instances that have loaded known weights from the path of the deployment.
    public var instancesWithCurrentPath: [Instance] {
        running.filter { $0.weights != nil && deployment(ofRevision: $0.revision)?.modelPath == deployment?.modelPath }
    }

    /// The instances beside which a group may not start with these weights. Empty if one of them has the same: groups
    /// that were adopted with different weights must not keep each other from every repair.
    public func instances(withOtherWeightsThan identity: String?, beside group: GroupName) -> [Instance] {
        guard let identity else { return [] }
        let others: [Instance] = instancesWithCurrentPath.filter { $0.name != group }
        return others.contains { $0.weights == identity } ? [] : others
    }
}
