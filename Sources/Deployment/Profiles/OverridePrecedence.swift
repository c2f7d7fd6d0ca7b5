// An override wins wherever the profile sets the value: in the common part, in a role, or under another name of the
// flag. An override for a role wins over a common override. An entry keeps its name and its position, so an override
// with the profile's own value changes no command.

import YAML

extension ProfileResolution {
    /// The fields that a profile has both for all roles and for each role.
    static let roleParts = ["environment", "arguments"]

    /// Merges overrides over a complete profile.
    mutating func override(_ base: YAMLNode, with overrides: YAMLNode) -> YAMLNode {
        var common = overrides.setting(["roles"], to: nil)
        let router = ["router", "arguments"]
        if let changes = common[router] {
            let spelled = changes.spelled(as: [base[router]], Spelling(CommandGrammar.routers))
            common = common.setting(router, to: spelled)
        }
        for part in Self.roleParts { common = common.reachingRoles(of: base, in: part) }
        var profile = merge(base, common, field: "")

        var own = overrides
        for role in overrides["roles"]?.members ?? [] {
            for part in Self.roleParts {
                let path = ["roles", role.name, part]
                guard let changes = own[path]?.spelled(as: [profile[path], profile[part]], .engine) else { continue }
                own = own.setting(path, to: changes)
                // The other roles keep a common entry that this role removes.
                if changes.members?.contains(where: {
                    $0.value.isNull && profile[part]?[$0.name] != nil
                }) == true {
                    profile = profile.movingIntoRoles(part)
                }
            }
        }
        let roles = own.members?.filter { $0.name == "roles" } ?? []
        return merge(profile, YAMLNode(.map(roles), at: overrides.location), field: "")
    }
}

/// Tells whether two names mean the same flag.
private struct Spelling {
    /// Each list has the names of one flag.
    private let flags: [[String]]

    static let engine: Spelling = {
        let renames = SGLang.known.releases.flatMap(\.rules).filter {
            $0.replacement.dropFirst() == ["*"] && $0.values == nil && $0.companion == nil
        }
        return Spelling(CommandGrammar.engines, renames.map { $0.names + $0.replacement.prefix(1) })
    }()

    init(_ grammars: [CommandGrammar], _ renamed: [[String]] = []) {
        flags = grammars.flatMap(\.arguments).map(\.names) + renamed
    }

    /// All names of a flag. A parser also accepts the beginning of a name, as in `--tp`.
    private func names(of name: String) -> Set<String> {
        let exact = flags.filter { $0.contains(name) }
        guard exact.isEmpty else { return Set(exact.joined()) }
        let longer = flags.filter { $0.contains { $0.hasPrefix(name) } }
        let isUnique = longer.allSatisfy { !Set($0).isDisjoint(with: longer[0]) }
        return Set([name] + (isUnique ? Array(longer.joined()) : []))
    }

    /// The name under which a map has this flag or variable. Nil if the map does not have it.
    func find(_ name: String, in map: YAMLNode?) -> String? {
        if map?[name] != nil { return name }
        guard name.hasPrefix("--") else { return nil }
        let own = names(of: name)
        return map?.members?.map(\.name).first { other in
            own.contains(other) || own.contains { $0.hasPrefix(other) } && !names(of: other).isDisjoint(with: own)
        }
    }
}

extension YAMLNode {
    /// This map with the names that the first of `maps` uses for the same flags.
    fileprivate func spelled(as maps: [YAMLNode?], _ spelling: Spelling) -> YAMLNode {
        guard let members else { return self }
        let spelled = members.map { member in
            let name = maps.compactMap { spelling.find(member.name, in: $0) }.first
            return YAMLMember(name ?? member.name, at: member.location, member.value)
        }
        return YAMLNode(.map(spelled), at: location)
    }

    /// These common overrides, repeated for each role of `base` that has its own value.
    fileprivate func reachingRoles(of base: YAMLNode, in part: String) -> YAMLNode {
        guard let changes = self[part], let members = changes.members else { return self }
        var result = setting([part], to: YAMLNode(.map([]), at: changes.location))
        let roles = base["roles"]?.members ?? []
        for change in members {
            let common = Spelling.engine.find(change.name, in: base[part])
            let own = roles.map { Spelling.engine.find(change.name, in: $0.value[part]) }
            // A new common entry would move the entry of a role to another position.
            let isOfRoles = common == nil && own.contains { $0 != nil }
            if !isOfRoles {
                result = result.setting([part, common ?? change.name], to: change.value, at: change.location)
            }
            for (role, name) in zip(roles, own)
            where name != nil || isOfRoles && !change.value.isNull {
                result = result.setting(
                    ["roles", role.name, part, name ?? change.name], to: change.value, at: change.location)
            }
        }
        return result
    }

    /// This profile with the common entries of a part in each role instead. The commands stay the same.
    func movingIntoRoles(_ part: String) -> YAMLNode {
        guard let common = self[part] else { return self }
        var profile = setting([part], to: nil)
        for role in self["roles"]?.members ?? [] {
            let merged = (role.value[part]?.members ?? []).reduce(common) {
                $0.setting([$1.name], to: $1.value, at: $1.location)
            }
            profile = profile.setting(["roles", role.name, part], to: merged)
        }
        return profile
    }
}
