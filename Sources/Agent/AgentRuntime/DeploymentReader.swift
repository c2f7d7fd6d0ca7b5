// Reads and checks the settings of the deployment in a file.

import Ascend
import Base
import ClusterState
import Planning
import Profiles
import YAML

/// Reads the deployment of one document.
struct DeploymentReader: SettingsReader {
    let root: YAMLReader
    let read: (String) throws(FileReadError) -> ConfigurationFile

    /// Whether GLM's parsers and smg come without their settings.
    var addsDefaults: Bool = true

    static let fields =
        [
            "engine", "profile", "profile_file", "model_path", "groups", "overrides", "endpoint",
            "api_key_file", "tls_cert_file", "tls_key_file", "parsers", "fallback", "router", "session_affinity",
            "model_names",
        ] + EngineSetup.fields + Policy.fields

    /// The deployment; nil if an error was reported. `nodes` is nil if the file lists none.
    func deployment(_ fields: YAMLFields, nodes: [ConfiguredNode]?, agentPorts: [UInt16] = []) -> Deployment? {
        for value in root.node.hiddenValues {
            root.log.report("a value is hidden; print the file again with --with-secrets", at: value.location)
        }
        let endpoint = fields["endpoint"].flatMap { self.endpoint($0, nodes ?? [], agentPorts) }
        let keyFile = fields["api_key_file"].flatMap(self.keyFile)
        let tls: TLSFiles? = tlsFiles(fields)
        let overrides = fields["overrides"].map { ProfileOverrides($0) } ?? ProfileOverrides.none
        let hasParsers: Bool =
            fields["parsers"].map { $0.choice(of: ["glm", "profile"]) == "glm" }
            ?? (addsDefaults && fields["profile"]?.node.scalarText != nil)
        let parsed = { (base: Profile?) in hasParsers ? base.flatMap(withParsers) : base }
        let profile = parsed(base(fields)).flatMap { base -> Profile? in
            let base = base.behind(endpoint, keyFile: keyFile, tls: tls, nodes: nodes?.count)
            return fits(base, endpoint, fields) ? adjusted(base, by: overrides, fields) : nil
        }
        let engine = fields["engine"].flatMap(self.engine) ?? .sglang
        let modelPath = fields.required("model_path").flatMap(absolutePath)
        let policy = Policy(fields, nodes: nodes?.map(\.node))
        let setup: EngineSetup = setup(fields)
        guard let profile, let overrides, let modelPath, fits(profile, endpoint, fields) else {
            return nil
        }
        var deployment = Deployment(profile: profile, modelPath: modelPath, engine: engine, policy: policy)
        deployment.endpoint = endpoint
        deployment.setup = setup
        deployment.fallbacks = (fields["fallback"]?.list(of: "profiles", atMost: 16) ?? []).compactMap { reader in
            parsed(namedOrWhole(reader)).flatMap { fallback($0, of: profile, overrides, reader) }
        }
        for fallback in deployment.fallbacks { _ = fits(fallback, endpoint, fields) }
        deployment.routing = routing(of: deployment, fields)
        if let keyFile, let reader = fields["api_key_file"] {
            checkKey(keyFile, of: deployment, reader)
        }
        if let tls, let reader: YAMLReader = fields["tls_cert_file"] { check(tls, of: deployment, reader) }
        return deployment
    }

    // MARK: - The entry

    private func endpoint(_ reader: YAMLReader, _ nodes: [ConfiguredNode], _ agentPorts: [UInt16]) -> ServiceEndpoint? {
        let expected =
            "a free IPv4 address of the nodes' network, but not of loopback, with a port (10.0.0.100:6688); "
            + "balancer; or balancer:PORT"
        guard let endpoint = parse(reader, expected, ServiceEndpoint.init(scalar:)) else {
            return nil
        }
        if let node = nodes.first(where: { $0.address == endpoint.address?.host }) {
            reader.report("this is the address of \(node.node); choose an address of the same network that no host has")
        } else if endpoint.address != nil, nodes.contains(where: { $0.address.contains(":") }) {
            reader.report("an address can float only between nodes with IPv4 addresses; write balancer")
        } else if ([7600, 7601] + agentPorts.map(Int.init)).contains(endpoint.port) {
            reader.report("port \(endpoint.port) belongs to the agent; choose another port, such as 6688")
        } else {
            return endpoint
        }
        return nil
    }

    /// Reports a profile that clients could not reach at the endpoint.
    private func fits(_ profile: Profile, _ endpoint: ServiceEndpoint?, _ fields: YAMLFields) -> Bool {
        guard let error = endpoint?.validationError(for: profile) else { return true }
        fields["endpoint"]?.report(error)
        return false
    }

    private func keyFile(_ reader: YAMLReader) -> String? {
        if let word: String = reader.node.scalarText, word != Deployment.noKeyFile,
            [Deployment.noKeyFile, "off", "no", "false"].contains(word.lowercased())
        {
            reader.report("to serve without a key, write `\(Deployment.noKeyFile)`; for a file, write ./\(word)")
            return nil
        }
        checkExpansion(reader)
        return parse(
            reader, "a path without braces, or \(Deployment.noKeyFile)", unless: Deployment.noKeyFile, pathOnNodes)
    }

    /// The path is a part of the deployment, so it must not depend on the machine that reads the file.
    private func pathOnNodes(_ path: String) -> String? {
        path.isEmpty || path.contains("{")
            ? nil : path.hasPrefix("/") ? path : "\(AgentConfiguration.directory)/\(path)"
    }

    private func tlsFiles(_ fields: YAMLFields) -> TLSFiles? {
        guard fields["tls_cert_file"] ?? fields["tls_key_file"] != nil else { return nil }
        for field in ["tls_cert_file", "tls_key_file"] { fields[field].map(checkExpansion) }
        let paths: [String] = ["tls_cert_file", "tls_key_file"].compactMap { field in
            fields.required(field).flatMap { parse($0, "a path without braces", pathOnNodes) }
        }
        return paths.count == 2 ? TLSFiles(certificate: paths[0], key: paths[1]) : nil
    }

    private func check(_ tls: TLSFiles, of deployment: Deployment, _ reader: YAMLReader) {
        if deployment.profiles.contains(where: { $0.tls != tls }) {
            reader.report("each profile needs a router with this certificate; check groups.router and overrides")
        } else if deployment.routing == nil,
            deployment.profiles.contains(where: { $0.routerProgram?.refuses(TLSFiles.certificateFlag) == true })
        {
            reader.report("the router of this profile has no TLS; write `router: smg`, or let a proxy do it")
        }
    }

    /// Whether the document says `api_key_file: none`.
    var givesUpKey: Bool { root.node["api_key_file"]?.scalarText == Deployment.noKeyFile }

    /// The error for a deployment that is submitted without a key, and without saying so. It is not reported here,
    /// because the agents of a cluster that already runs must start with such a file.
    func keyError(of deployment: Deployment) -> Diagnostic? {
        guard !givesUpKey, let message: String = deployment.missingKey else { return nil }
        let place: SourceLocation = (root.node["api_key_file"] ?? root.node).location
        return Diagnostic(location: place, field: "api_key_file", message: message)
    }

    private func checkKey(_ file: String, of deployment: Deployment, _ reader: YAMLReader) {
        let routers = deployment.profiles.compactMap(\.router)
        guard deployment.profile.router != nil else {
            return reader.report("the key needs a router; set groups.router to 1 or more")
        }
        if deployment.profiles.contains(where: { $0.routerKeyFile != file }) {
            reader.report("the router has another --api-key; remove it from overrides and from the profile")
        } else if deployment.routing == nil,
            routers.contains(where: { RouterProgram(command: $0.command)?.refuses("--api-key") == true })
        {
            reader.report("the router of this profile cannot demand a key; write `router: smg`, or let a proxy do it")
        }
    }

    /// SGLang's routers take every name of a model, so they need no `model_names`.
    private func routing(of deployment: Deployment, _ fields: YAMLFields) -> Routing? {
        let hasAffinity: Bool? = fields["session_affinity"]?.boolean()
        let written: [String] = (fields["model_names"]?.list(of: "names") ?? []).compactMap { entry in
            parse(entry, "the name of a model: up to 256 ASCII characters, with no space, = or brace, and no - first") {
                Routing.isModelName($0) ? $0 : nil
            }
        }
        let hasSMG: Bool =
            fields["router"].map { $0.choice(of: ["smg", "sglang"]) == "smg" }
            ?? (addsDefaults && deployment.hasSMGByDefault)
        guard hasSMG else {
            if hasAffinity == true { fields["session_affinity"]?.report("only smg has it; write `router: smg`") }
            return nil
        }
        for profile in deployment.profiles {
            guard let obstacle: String = profile.obstacleToSMG else { continue }
            fields["router"]?.report("\(profile.name) cannot use smg: \(obstacle)")
        }
        // A fallback must not change the names that clients can use.
        let served: [String] = deployment.profiles.map { $0.servedModel(at: deployment.modelPath) }.uniqued
        let names: [String] = (written + (served.count > 1 ? served.filter(Routing.isModelName) : [])).uniqued
        let routing: Routing? = Routing(hasAffinity: hasAffinity ?? true, modelNames: names)
        if routing == nil { (fields["model_names"] ?? root).report("expected at most \(Routing.nameLimit) names") }
        return routing
    }

    private func withParsers(_ base: Profile) -> Profile? {
        collecting { () throws(ConfigurationError) in try base.withParsers() }
    }

    /// Warns about each difference that clients would notice.
    private func fallback(_ base: Profile, of main: Profile, _ overrides: ProfileOverrides, _ reader: YAMLReader)
        -> Profile?
    {
        let made = collecting(in: "in the fallback \(base.name): ") { () throws(ConfigurationError) in
            try base.asFallback(of: main, overrides)
        }
        guard let fallback = made else { return nil }
        func warn(_ text: String) { root.log.report(text, at: reader.node.location, field: reader.field, as: .warning) }
        if fallback.servedModel != main.servedModel {
            warn(
                "the fallback serves the model name \(fallback.servedModel), but clients ask for \(main.servedModel); "
                    + "set --served-model-name in overrides.arguments")
        }
        if fallback.parsers != main.parsers {
            warn(
                "the fallback has other parsers than the profile, so it gives tool calls and reasoning in another "
                    + "form; write `parsers: glm`, or set the parsers only in overrides.arguments")
        }
        return fallback
    }

    // MARK: - The engine and the profile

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

    private func setup(_ fields: YAMLFields) -> EngineSetup {
        var setup: EngineSetup = EngineSetup()
        fields["python_environment"].map(checkExpansion)
        setup.pythonEnvironment = fields["python_environment"].flatMap {
            parse($0, "an absolute path without a colon or a brace") { EngineSetup.isEnvironmentPath($0) ? $0 : nil }
        }
        setup.inheritsEnvironment = fields["ascend_environment"]?.choice(of: ["source", "inherit"]) == "inherit"
        setup.interface = fields["interface"].flatMap {
            parse($0, "the name of a network interface, at most 15 characters") { $0.isInterfaceName ? $0 : nil }
        }
        return setup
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

    private func base(_ fields: YAMLFields) -> Profile? {
        switch (fields["profile"], fields["profile_file"]) {
        case (let written?, nil): return namedOrWhole(written)
        case (nil, let file?): return ownProfile(file)

        case (_?, let file?):
            file.report("expected either profile or profile_file, not both")
            return nil
        case (nil, nil):
            root.report("expected the field \"profile\" (a published name) or \"profile_file\"")
            return nil
        }
    }

    /// The profile with `groups` and `overrides`. `overrides` is nil if they have errors.
    private func adjusted(_ base: Profile, by overrides: ProfileOverrides?, _ fields: YAMLFields) -> Profile? {

        let counts = fields["groups"].map(base.counts(in:)) ?? [:]
        // Overrides for the router are valid even while its number is 0.
        let profile = base.scaled(to: counts.mapValues { max($0, 1) })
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

    private func namedOrWhole(_ reader: YAMLReader) -> Profile? {
        guard reader.node.members == nil else {
            return collecting { () throws(ConfigurationError) in
                try Profile.parse(reader.node, suspicions: root.log)
            }
        }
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
            try Profile.parse(String(yaml: file.bytes, file: path), file: path, suspicions: root.log)
        }
    }

    /// The result of `make`; nil if it fails. Its errors are added to the log.
    private func collecting<Value>(in context: String = "", _ make: () throws(ConfigurationError) -> Value) -> Value? {
        do throws(ConfigurationError) {
            return try make()
        } catch {
            for diagnostic in error.diagnostics {
                root.log.report(context + diagnostic.message, at: diagnostic.location, field: diagnostic.field)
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
