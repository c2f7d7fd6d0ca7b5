// Merges a profile with its bases. `extends` names the bases. Each base is merged over the previous one, and the
// profile over all of them. This happens on the YAML tree, so the same rules apply to all fields and every value keeps
// its position: maps are merged by name, other values are replaced, `null` removes a field, and new names are appended.

import YAML

struct ProfileResolution {
    let log: DiagnosticLog
    /// Returns the text of a base. Nil if there is none with that name.
    var load: (String) -> String? = { _ in nil }
    /// For each inherited file, the entry of `extends` that brought it. The operator can only change their own file, so
    /// a message about an inherited value points there.
    var bases: [String: (name: String, location: SourceLocation)] = [:]
    /// The position of the `null` that removed a field, by the field's path.
    var removals: [String: SourceLocation] = [:]
    /// Whether the overlay was written for another profile. It may then refer to entries that the base lacks.
    var isForeign = false

    /// Fields that are never inherited.
    private static let ownFields = ["profile", "extends", "published", "summary"]

    /// Parses the document and adds everything that it inherits.
    private mutating func resolve(_ text: String, file: String, chain: [String]) -> YAMLNode? {
        do {
            return resolve(try YAMLNode(parsing: text, file: file), chain: chain)
        } catch {
            for error in error.diagnostics { log.report(error.message, at: error.location) }
            return nil
        }
    }

    /// Adds everything that the document inherits.
    mutating func resolve(_ document: YAMLNode, chain: [String] = []) -> YAMLNode? {
        let reader = YAMLReader(document, log: log)
        guard let members = document.members else {
            reader.reportExpected("a map with profile, extends, roles and other fields")
            return nil
        }
        var result: YAMLNode?
        if let extends = document["extends"] {
            let field = YAMLReader(extends, field: "extends", log: log)
            let named = field.list(of: "profile names") ?? []
            guard named.count <= 16 else {
                field.report("expected at most 16 profile names")
                return nil
            }
            for base in named {
                guard let node = resolve(base: base, chain: chain) else { return nil }
                result = merge(result, node, field: "")
            }
        }
        let own = YAMLNode(.map(members.filter { $0.name != "extends" }), at: document.location)
        return merge(result, own, field: "")
    }

    private mutating func resolve(base: YAMLReader, chain: [String]) -> YAMLNode? {
        guard let name = base.string(expected: "a profile name") else { return nil }
        guard !chain.contains(name) else {
            base.report("\"\(name)\" extends itself: \((chain + [name]).joined(separator: " > "))")
            return nil
        }
        guard let text = load(name) else {
            let nearest = suggestion(for: name, in: ProfileCatalog.names + ProfileCatalog.baseNames)
            base.report("unknown profile \"\(name)\"\(nearest)")
            return nil
        }
        bases["\(name).yaml"] = chain.first.flatMap { bases["\($0).yaml"] } ?? (name, base.node.location)
        let resolved = resolve(text, file: "\(name).yaml", chain: chain + [name])
        return resolved.map { node in
            let inherited = (node.members ?? []).filter { !Self.ownFields.contains($0.name) }
            return YAMLNode(.map(inherited), at: node.location)
        }
    }

    /// Merges `overlay` over `base`. Both are at the path `field`.
    mutating func merge(_ base: YAMLNode?, _ overlay: YAMLNode, field: String) -> YAMLNode {
        guard let changes = overlay.members else { return overlay }
        var members = base?.members ?? []
        for change in changes {
            let path = field.isEmpty ? change.name : "\(field).\(change.name)"
            let index = members.firstIndex { $0.name == change.name }
            if change.value.isNull {
                if let index {
                    members.remove(at: index)
                    removals[path] = change.location
                } else if !isForeign {
                    let nearest = suggestion(for: change.name, in: members.map(\.name))
                    let message = "null removes an inherited entry, but there is none with this name\(nearest)"
                    log.report(message, at: change.location, field: path)
                }
                continue
            }
            var (value, after) = (change.value, YAMLNode?.none)
            // An argument may define its position: `--ep-size: {value: 32, after: --dp-size}`.
            if value.members?.count == 2, change.name.hasPrefix("--"), let inner = value["value"],
                let anchor = value["after"]
            {
                let isAbsent = isForeign && !members.contains { $0.name == anchor.scalarText }
                (value, after) = (inner, isAbsent ? nil : anchor)
            }
            let merged = merge(index.map { members[$0].value }, value, field: path)
            let member = YAMLMember(change.name, at: change.location, merged)
            place(member, after: after, at: index, in: &members, field: path)
        }
        return YAMLNode(.map(members), at: overlay.location)
    }

    private func place(
        _ member: YAMLMember, after: YAMLNode?, at index: Int?, in members: inout [YAMLMember], field: String
    ) {
        guard let after else {
            if let index { members[index] = member } else { members.append(member) }
            return
        }
        if let index { members.remove(at: index) }
        let reader = YAMLReader(after, field: "\(field).after", log: log)
        guard let name = reader.string(expected: "a flag") else { return }
        guard let anchor = members.firstIndex(where: { $0.name == name }) else {
            reader.report("unknown flag\(suggestion(for: name, in: members.map(\.name)))")
            return
        }
        members.insert(member, at: anchor + 1)
    }
}
