// Warnings about outages. A request needs one group of every role. If a role has only one group, no request is answered
// from the end of that group until its next generation has loaded, which takes up to half an hour. Operators see this
// warning before they order such a restart.

import Profiles
public import Base
import Planning

/// No request is answered, because groups end that are the only running ones of their roles.
public struct Outage: Codable, Hashable, Sendable {
    public let groups: [GroupName]
    /// Whether the groups stop and start again later. Otherwise they restart.
    public let isStop: Bool
}

extension [GroupName] {
    /// The outage if these groups end; nil if every role keeps another running group.
    public func outage(ending: [GroupName], isStop: Bool = false) -> Outage? {
        let sole = filter { group in
            guard let role = group.role, role.isEngine, ending.contains(group) else { return false }
            return !self.contains { $0 != group && $0.role == role }
        }
        return sole.isEmpty ? nil : Outage(groups: sole, isStop: isStop)
    }
}

extension ReplicatedState {
    /// What users notice if an operator restarts this group; nil if other groups answer or the group does not run.
    public func outage(restarting name: GroupName) -> Outage? {
        guard record(of: name).phase == .running else { return nil }
        if name.role == .router { return outage(ofRouter: name, isStop: false) }
        return outage(restarting: [name])
    }

    /// What users notice if an operator stops this group; nil if other groups answer or the group does not run.
    public func outage(stopping name: GroupName) -> Outage? {
        guard record(of: name).phase == .running else { return nil }
        return name.role == .router
            ? outage(ofRouter: name, isStop: true) : running.outage(ending: [name], isStop: true)
    }

    /// What users notice if these groups and all groups that share their stores restart.
    func outage(restarting names: [GroupName]) -> Outage? {
        running.outage(ending: names + names.flatMap { sharers(ofStoreIn: $0) })
    }

    private func outage(ofRouter name: GroupName, isStop: Bool) -> Outage? {
        running.contains { $0.role == .router && $0 != name }
            ? nil : Outage(groups: [name], isStop: isStop)
    }

    /// The wanted groups that run.
    var running: [GroupName] {
        (plan?.names ?? []).filter { record(of: $0).phase == .running }
    }
}
