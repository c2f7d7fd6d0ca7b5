// `scale` changes only the numbers of groups. The state makes the new deployment, so a concurrent `apply` is not lost.

public import Base
public import Planning
import Profiles

/// The wanted number of groups of one role.
public struct RoleCount: Hashable, Sendable {
    public let role: Role
    public let groups: Int

    public static let range = 1...256

    public init(_ role: Role, groups: Int) {
        self.role = role
        self.groups = groups
    }
}

extension ReplicatedState {
    /// The deployment in force with these numbers. Nil before the first deployment.
    public func deployment(scaledTo counts: [RoleCount]) -> Deployment? {
        guard var scaled = deployment else { return nil }
        scaled.profile = scaled.profile.scaled(to: counts.reduce(into: [:]) { $0[$1.role] = $1.groups })
        return scaled
    }

    /// A fallback is not scaled, because it would then replace the deployment that the operator wants back.
    public func refusal(toScale counts: [RoleCount]) -> OrderRefusal? {
        if isFallback, let wanted = wantedRevision { return .fallbackRuns(wanted: wanted.number) }
        let roles = deployment?.profile.counts.map(\.role) ?? []
        guard let unknown = counts.first(where: { !roles.contains($0.role) }) else { return nil }
        return .unknownRole(unknown.role, known: roles)
    }

    mutating func scale(_ counts: [RoleCount], _ strategy: Strategy, _ stamp: Stamp) -> OrderRefusal? {
        if let refusal = refusal(toScale: counts) { return refusal }
        guard let scaled = deployment(scaledTo: counts) else { return .redundant }
        return deploy(scaled, strategy, stamp)
    }
}
