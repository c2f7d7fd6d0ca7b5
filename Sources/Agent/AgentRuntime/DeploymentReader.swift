// Reads and checks the settings of the deployment in a file.

import Ascend
import Base
import Planning
import Profiles
import YAML

/// Reads the deployment of one document.
struct DeploymentReader: SettingsReader {
    let root: YAMLReader
    let read: (String) throws(FileReadError) -> ConfigurationFile

    static let fields =
        ["engine", "profile", "profile_file", "model_path", "groups", "overrides"] + Policy.fields

    /// The deployment; nil if an error was reported. `nodes` is nil if the file lists none.
    func deployment(_ fields: YAMLFields, nodes: [NodeID]?) -> Deployment? {
        for value in root.node.hiddenValues {
            root.log.report(
                "a value is hidden; print the file again with --with-secrets", at: value.location)
        }
        let profile = self.profile(fields)
        let engine = fields["engine"].flatMap(self.engine) ?? .sglang
        let modelPath = fields.required("model_path").flatMap(absolutePath)
        let policy = Policy(fields, nodes: nodes)
        guard let profile, let modelPath else { return nil }
        return Deployment(profile: profile, modelPath: modelPath, engine: engine, policy: policy)
    }

    private func engine(_ reader: YAMLReader) -> EngineKind? {
        guard reader.node.members != nil else {
            return reader.choice(of: ["sglang", "rehearsal"]).map {
                $0 == "sglang" ? .sglang : .rehearsal
            }
        }
        guard let fields = reader.fields(["command", "image", "docker_options", "mounts"]) else {
            return nil
        }
        guard let command = fields["command"] else { return image(fields).map { .container($0) } }
        if reader.node.members?.count != 1 {
            reader.report("expected either command or image, not both")
        }
        guard let words = command.strings(of: "words of a command") else { return nil }
        guard !words.isEmpty else {
            command.report("expected at least one word")
            return nil
        }
        return .command(words)
    }

    private func image(_ fields: YAMLFields) -> ContainerImage? {
        let name = fields.required("image").flatMap { reader in
            parse(reader, "the name of an image") {
                $0.isEmpty || $0.hasPrefix("-") || $0.contains(" ") ? nil : $0
            }
        }
        let options = fields["docker_options"]?.strings(of: "options of docker run")
        let mounts = fields["mounts"]?.list(of: "paths")?.compactMap(absolutePath) ?? []
        return name.map { ContainerImage(name: $0, dockerOptions: options, mounts: mounts) }
    }

    private func profile(_ fields: YAMLFields) -> Profile? {
        let overrides = fields["overrides"].map { ProfileOverrides($0) } ?? ProfileOverrides.none
        let profile: Profile?
        switch (fields["profile"], fields["profile_file"]) {
        case (let named?, nil) where named.node.members == nil: profile = published(named)
        case (let whole?, nil):
            profile = collecting { () throws(ConfigurationError) in
                try Profile.parse(whole.node, suspicions: root.log)
            }
        case (nil, let file?): profile = ownProfile(file)
        case (_?, let file?):
            file.report("expected either profile or profile_file, not both")
            return nil
        case (nil, nil):
            root.report("expected the field \"profile\" (a published name) or \"profile_file\"")
            return nil
        }
        guard var profile else { return nil }
        let counts = fields["groups"].map(profile.counts(in:)) ?? [:]
        // Overrides for the router are valid even while its number is 0.
        profile = profile.scaled(to: counts.mapValues { max($0, 1) })
        guard let overrides else {
            // Report the other errors in the overrides too.
            if let reader = fields["overrides"] {
                let rest = ProfileOverrides(judgeableOf: reader, for: profile)
                _ = collecting { () throws(ConfigurationError) in try profile.applying(rest) }
            }
            return nil
        }
        return collecting { () throws(ConfigurationError) in
            try profile.applying(overrides, suspicions: root.log).scaled(to: counts)
        }
    }

    private func published(_ reader: YAMLReader) -> Profile? {
        guard let name = reader.string(expected: "the name of a published profile") else {
            return nil
        }
        do throws(UnknownProfile) {
            return try ProfileCatalog.profile(named: name)
        } catch {
            reader.report("\(error)")
            return nil
        }
    }

    private func ownProfile(_ reader: YAMLReader) -> Profile? {
        guard let path = path(reader), let file = contents(of: path, for: reader) else {
            return nil
        }
        return collecting { () throws(ConfigurationError) in
            try Profile.parse(
                String(decoding: file.bytes, as: UTF8.self), file: path, suspicions: root.log)
        }
    }

    /// The result of `make`; nil if it fails. Its errors are added to the log.
    private func collecting<Value>(
        _ make: () throws(ConfigurationError) -> Value
    ) -> Value? {
        do throws(ConfigurationError) {
            return try make()
        } catch {
            for diagnostic in error.diagnostics {
                root.log.report(
                    diagnostic.message, at: diagnostic.location, field: diagnostic.field)
            }
            return nil
        }
    }
}

extension YAMLNode {
    /// The values in which a secret was replaced for people.
    var hiddenValues: [YAMLNode] {
        if let text = scalarText { return text.contains(hiddenSecret) ? [self] : [] }
        return (elements ?? members?.map(\.value) ?? []).flatMap(\.hiddenValues)
    }
}
