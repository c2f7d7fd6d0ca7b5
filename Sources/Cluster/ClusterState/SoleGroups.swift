// Warnings about outages. A request needs one group of every role. If a role has only one group, no request is answered
// from the end of that group until its next generation has loaded, which takes up to half an hour. Operators see this
// warning before they order such a restart.

public import Base
import Planning

extension [GroupName] {
    /// A warning about the outage if these groups restart; nil if every role keeps another running group.
    public func outage(restarting: [GroupName]) -> String? {
        outage(
            ending: restarting, one: "while it restarts and loads",
            several: "while one restarts and loads")
    }

    /// A warning about the outage if these groups stop and start again later.
    func outage(stopping: [GroupName]) -> String? {
        outage(
            ending: stopping, one: "until it serves again", several: "until they serve again")
    }

    private func outage(ending: [GroupName], one: String, several: String) -> String? {
        let sole = filter { group in
            guard let role = group.engineRole, ending.contains(group) else { return false }
            return !self.contains { $0 != group && $0.engineRole == role }
        }
        guard let first = sole.first, let role = first.engineRole else { return nil }
        let outage = "no request is answered"
        guard sole.count > 1 else {
            return "\(first) is the only \(role.rawValue) group that runs: \(outage) \(one)"
        }
        let names = sole.map(\.name).joined(separator: " and ")
        return "\(names) are the only groups of their roles that run: \(outage) \(several)"
    }
}

extension ReplicatedState {
    /// What users notice if an operator restarts this group; nil if other groups answer or the group does not run.
    public func outage(restarting name: GroupName) -> String? {
        guard record(of: name).phase == .running else { return nil }
        if name.isRouter { return "no request is answered while the router restarts" }
        return outage(restarting: [name])
    }

    /// What users notice if an operator stops this group; nil if other groups answer or the group does not run.
    public func outage(stopping name: GroupName) -> String? {
        guard record(of: name).phase == .running else { return nil }
        return name.isRouter
            ? "no request is answered without the router" : running.outage(stopping: [name])
    }

    /// What users notice if these groups and all groups that share their stores restart.
    func outage(restarting names: [GroupName]) -> String? {
        running.outage(restarting: names + names.flatMap { sharers(ofStoreIn: $0) })
    }

    /// The planned groups that run.
    var running: [GroupName] {
        (plan?.groups ?? []).map(\.name).filter { record(of: $0).phase == .running }
    }
}

extension GroupName {
    /// The role at the beginning of the name; nil if the group runs no engine.
    fileprivate var engineRole: Role? {
        guard let role = Role(rawValue: String(name.prefix { $0 != "-" })), role.isEngine else {
            return nil
        }
        return role
    }

    fileprivate var isRouter: Bool { name == Role.router.rawValue }
}
