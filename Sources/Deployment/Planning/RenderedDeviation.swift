// A deviation as a rendered plan shows it. The profile contains templates. An operator who compares a script with the
// publication needs the actual value.

import Base
import Profiles

struct RenderedDeviation {
    let profile: Profile
    let specs: [LaunchSpec]
    let benchmark: [String]?

    /// The deviation with the value of the first affected shard. If other shards have other values, the reason mentions
    /// it.
    func shown(_ deviation: Deviation) -> Deviation {
        let values = values(at: deviation.place)
        guard let first = values.first else { return deviation }
        var shown = deviation
        shown.ours = first ?? deviation.ours
        if values.contains(where: { $0 != first }), let master = specs.first(where: { $0.role == deviation.place.role })
        {
            shown.why += " (This is the value of \(master.group) rank \(master.rank); it differs "
            shown.why += "between the shards.)"
        }
        return shown
    }

    /// The value in each affected command. Nil if the deviation is not about a value.
    private func values(at place: Deviation.Place) -> [String?] {
        let name = place.name
        if place.role == nil {
            let argument = profile.benchmark?.arguments.first { $0.flag == name }
            return benchmark.map { [value(of: argument, in: $0)] } ?? []
        }
        return specs.filter { $0.role == place.role }.map { spec in
            if place.kind == .environment {
                return spec.environment[name] ?? Deviation.absent
            }
            return value(of: argument(name, of: spec.role), in: spec.argv)
        }
    }

    private func argument(_ flag: String, of role: Role) -> Argument? {
        let arguments =
            role == .router
            ? profile.router?.arguments : profile.role(role).map { profile.arguments(of: $0) }
        return arguments?.first { $0.flag == flag }
    }

    /// The values after the flag, for each occurrence of the flag. Nil for a flag without values.
    private func value(of argument: Argument?, in argv: [String]) -> String? {
        guard let argument else { return Deviation.absent }
        guard !argument.values.isEmpty else { return nil }
        let places = argv.indices.filter { argv[$0] == argument.flag }
        return places.map { place in
            argv[(place + 1)...].prefix(argument.values.count).joined(separator: " ")
        }
        .joined(separator: ", ")
    }
}
