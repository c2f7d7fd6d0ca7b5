// A deployment as the settings of a file: to print it, and to tell how two deployments differ.

import Ascend
import Base
import Profiles
public import YAML

/// A setting that differs between two deployments. Secrets are hidden.
public struct SettingChange: Codable, Hashable, Sendable {
    /// For example `timing.stable_view` or `roles.decode.arguments.--tp-size`.
    public let setting: String
    /// Nil if that deployment does not have the setting.
    public let old, new: String?
}

extension Deployment {
    /// The settings of a file with exactly this deployment. Default values are left out. A published profile appears
    /// as its name with overrides. Any other profile appears in full.
    public var file: YAMLNode {
        var file = YAMLNode([:]).setting(["profile"], to: profile.node)
        var standard = Deployment(profile: profile, modelPath: "", engine: .sglang)
        if let published = try? ProfileCatalog.profile(named: profile.name),
            let overrides = profile.overrides(of: published.scaled(to: counts))
        {
            standard.profile = published
            file = file.setting(["profile"], to: YAMLNode(.string(profile.name)))
                .setting(["overrides"], to: overrides.members == [] ? nil : overrides)
        }
        return settings.changes(from: standard.settings).reduce(file) {
            $0.setting($1.path, to: $1.new)
        }
    }

    /// What differs from `old`. Another profile counts as one change.
    public func changes(from old: Deployment) -> [SettingChange] {
        guard self != old else { return [] }
        let before = old.profile.scaled(to: counts)
        let inProfile = profile.name == before.name ? profile.changes(from: before) : []
        let changes = settings.changes(from: old.settings) + inProfile
        // With the same name, the entries have only another order.
        let whole = SettingChange(setting: "profile", old: old.profile.name, new: profile.name)
        return (inProfile.isEmpty && profile != before ? [whole] : [])
            + changes.map { change in
                let name = change.path.last ?? ""
                return SettingChange(
                    setting: change.path.joined(separator: "."),
                    old: change.old?.masked(name).line, new: change.new?.masked(name).line)
            }
    }

    private var counts: [Role: Int] {
        profile.counts.reduce(into: [:]) { $0[$1.role] = $1.groups }
    }

    /// All settings except the profile and its overrides.
    private var settings: YAMLNode {
        let groups = profile.counts.map { JSONValue.Member($0.role.rawValue, JSONValue($0.groups)) }
        let own: [JSONValue.Member] = [
            .init("groups", .object(groups)), .init("model_path", .string(modelPath)),
            .init("engine", engine.setting),
        ]
        return YAMLNode(.object(own + (policy.settings.objectValue ?? [])))
    }
}

extension EngineKind {
    fileprivate var setting: JSONValue {
        guard let members = json.objectValue else { return json }
        return .object(
            members.filter { $0.value != .null && ($0.name != "mounts" || $0.value != []) })
    }
}

// MARK: - Secrets

extension YAMLNode {
    /// This tree with ``hiddenSecret`` in place of each secret. `name` is the name of the field that has the tree.
    public func masked(_ name: String = "") -> YAMLNode {
        func text(_ text: String) -> YAMLNode { YAMLNode(.string(text)) }
        switch content {
        case .map(let members):
            let masked = members.map {
                YAMLMember($0.name, at: $0.location, $0.value.masked($0.name))
            }
            return YAMLNode(.map(masked), at: location)
        case .list(let elements):
            let words = elements.compactMap(\.scalarText)
            guard words.count == elements.count, !name.isSecretName, words.masked != words else {
                return YAMLNode(.list(elements.map { $0.masked(name) }), at: location)
            }
            return YAMLNode(.list(words.masked.map(text)), at: location)
        case .scalar(let scalar):
            let isSecret = name.isSecretName && !isNull && boolean == nil
            return isSecret || scalar.text.hasURLWithPassword ? text(hiddenSecret) : self
        }
    }

    /// This tree with the secrets of `original`, wherever it hides them as ``masked(_:)`` does.
    public func unmasked(_ name: String = "", from original: YAMLNode?) -> YAMLNode {
        guard let original else { return self }
        guard let members else {
            return line.contains(hiddenSecret) && line == original.masked(name).line
                ? original : self
        }
        let unmasked = members.map {
            YAMLMember(
                $0.name, at: $0.location, $0.value.unmasked($0.name, from: original[$0.name]))
        }
        return YAMLNode(.map(unmasked), at: location)
    }

    /// The value on one line, for people.
    fileprivate var line: String {
        switch content {
        case .scalar(let scalar): scalar.text
        case .list(let nodes): "[\(nodes.map(\.line).joined(separator: ", "))]"
        case .map(let members):
            "{\(members.map { "\($0.name): \($0.value.line)" }.joined(separator: ", "))}"
        }
    }
}
