// A rollout replaces the deployment of one group after the other. Until it ends, some groups still run an earlier
// deployment. Such a deployment is kept as long as a group runs it, to show the differences and to leave unchanged
// groups alone.

public import Planning
import Profiles

/// An earlier deployment.
public struct PastDeployment: Hashable, Sendable {
    public let serial: UInt64
    public let deployment: Deployment

}

/// The state of a rollout.
public struct Rollout: Hashable, Sendable {
    /// Sorted by serial. The last one directly precedes the current deployment and is always kept.
    public internal(set) var past: [PastDeployment] = []
    /// The deployments that operators have replaced since a configuration file was last followed, oldest first. A
    /// configuration file with one of them is outdated and is ignored.
    public internal(set) var setAside: [Deployment] = []
    /// The operator wants all groups to change at once.
    public internal(set) var isAtOnce = false

    /// The limit of `setAside`. Beyond it, the oldest and the newest deployments are kept. The oldest is most likely
    /// the one in the configuration files.
    static let setAsideLimit = 16

    mutating func setAside(_ old: Deployment, for new: Deployment) {
        setAside.removeAll { $0 == old || $0 == new }
        setAside.append(old)
        if setAside.count > Self.setAsideLimit { setAside.remove(at: 1) }
    }
}

extension ReplicatedState {
    /// The deployment with that serial, if it is current or still kept.
    public func deployment(ofSerial serial: UInt64) -> Deployment? {
        if serial == deploymentSerial { return deployment }
        return rollout.past.first { $0.serial == serial }?.deployment
    }

    mutating func deploy(
        _ command: Command, _ new: Deployment, isOrdered: Bool, atOnce: Bool
    ) -> CommandRefusal? {
        if new == deployment {
            // An operator who does not want to wait may change the remaining groups at once.
            guard isOrdered else { return .redundant }
            guard atOnce, !rollout.isAtOnce else { return nil }
            rollout.isAtOnce = true
            note(command, .hastened(profile: new.profile.name))
            return nil
        }
        if !isOrdered { rollout.setAside = [] }
        if let old = deployment {
            rollout.past.append(PastDeployment(serial: deploymentSerial, deployment: old))
            if isOrdered { rollout.setAside(old, for: new) }
        }
        deployment = new
        deploymentSerial += 1
        rollout.isAtOnce = atOnce
        forgetDeployments()
        reviveFailed()
        note(command, .deployed(profile: new.profile.name, isOrdered: isOrdered, atOnce: atOnce))
        return nil
    }

    /// Drops earlier deployments that no group runs, except the last one.
    mutating func forgetDeployments() {
        let inUse = Set(groups.filter { $0.phase == .running }.map(\.launchedSerial))
        let last = rollout.past.last?.serial
        rollout.past.removeAll { $0.serial != last && !inUse.contains($0.serial) }
    }
}
