// The number of groups of each role: the setting `groups`. A profile has the published numbers.

public import Base
public import YAML

extension Profile {
    /// The roles that have a count, in the order of the plan. The count of the router may be 0.
    public var counts: [(role: Role, groups: Int)] {
        roles.map { ($0.role, $0.groups) } + [(.router, router?.groups ?? 0)]
    }

    /// The number of groups of a role. 0 if the profile lacks the role.
    public func groups(of role: Role) -> Int {
        guard role != .store else { return store?.process == .standalone ? 1 : 0 }
        return counts.first { $0.role == role }?.groups ?? 0
    }

    /// This profile with other numbers of groups. A role that the profile lacks is ignored, except the router.
    public func scaled(to counts: [Role: Int]) -> Profile {
        var scaled = self
        for (index, role) in roles.enumerated() {
            scaled.roles[index].groups = counts[role.role] ?? role.groups
        }
        if scaled.roles != roles { scaled.cards = scaled.cardsInUse }
        if let routers = counts[.router] {
            scaled.router = routers == 0 ? nil : router ?? standardRouter
            scaled.router?.groups = routers
        }
        if scaled.router == nil { scaled.deviations.removeAll { $0.place.role == .router } }
        return scaled
    }

    /// The numbers of the setting `groups`. Errors go to the reader's log.
    public func counts(in reader: YAMLReader) -> [Role: Int] {
        let fields = reader.fields(counts.map(\.role.rawValue))
        var wanted: [Role: Int] = [:]
        for (role, _) in counts {
            wanted[role] = fields?[role.rawValue]?.integer(in: (role == .router ? 0 : 1)...256)
        }
        return wanted
    }

    /// The router for a profile that has none. It has the policy of the published routers, and their port or the next
    /// free one.
    var standardRouter: RouterProfile {
        let workers =
            role(.mixed) == nil
            ? "--pd-disaggregation --prefill {prefill_url} {bootstrap_port} --decode {decode_url}"
            : "--worker-urls {mixed_url}"
        let rest = " --host {router_host} --port {router_port} --policy round_robin"
        return RouterProfile(
            command: ["python3", "-m", "sglang_router.launch_router"], host: "{address}",
            port: freePort(from: 6688), metricsPort: 29000,
            arguments: Argument.list((workers + rest).words)
        )
    }
}
