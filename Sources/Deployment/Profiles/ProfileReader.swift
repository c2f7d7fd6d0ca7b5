// Converts the merged tree to a typed profile. Errors within a single field are reported here. ProfileValidation checks
// the relations between fields.

import Base
import YAML

extension YAMLReader {
    private static let profileFields = [
        "profile", "summary", "extends", "published", "model", "hardware", "cards",
        "devices_per_card", "quantization", "sglang", "command", "paths", "host", "unset",
        "source", "environment", "arguments", "roles", "store", "router", "benchmark",
        "deviations", "notes",
    ]
    static let roleNames = ["prefill", "decode", "mixed"]

    /// The profile. If a required field is missing or invalid, the log has an error and the result is nil.
    func profile() -> Profile? {
        guard let fields = fields(Self.profileFields) else { return nil }
        let name = fields.required("profile")?.readName()
        let model = fields.required("model")?.string()
        let hardware = fields.required("hardware")?.string()
        let cards = fields.required("cards")?.integer(in: 1...65536)
        let command = fields.required("command")?.readCommand()
        let roles = fields.required("roles")?.readRoles()
        let tuning = fields["host"]?.fields(["governor", "sysctl"])
        guard let name, let model, let hardware, let cards, let command, let roles else {
            return nil
        }
        return Profile(
            name: name, summary: fields["summary"]?.string(),
            published: fields["published"]?.readPublication(), model: model,
            hardware: hardware, cards: cards,
            devicesPerCard: fields["devices_per_card"]?.integer(in: 1...64) ?? 1,
            quantization: fields["quantization"]?.string(),
            sglang: fields["sglang"]?.readVersions(), command: command,
            paths: fields["paths"]?.readPaths() ?? [],
            sysctl: tuning?["sysctl"]?.readValues(of: "kernel settings") ?? [],
            governor: tuning?["governor"]?.string(),
            unset: fields["unset"]?.readUnset() ?? [],
            source: fields["source"]?.strings(of: "shell files") ?? [],
            environment: fields["environment"]?.readEnvironment() ?? [],
            arguments: fields["arguments"]?.readArguments() ?? [], roles: roles,
            store: fields["store"]?.readStore(),
            router: fields["router"]?.readRouter(),
            benchmark: fields["benchmark"]?.readBenchmark(),
            deviations: fields["deviations"]?.readDeviations() ?? [],
            notes: fields["notes"]?.readValues(of: "notes by topic") ?? [])
    }

    private func readName() -> String? {
        guard let name = string() else { return nil }
        let allowed = name.allSatisfy { $0.isNameCharacter && !$0.isUppercase || "-.".contains($0) }
        if allowed, name.count <= 128, name.first?.isPunctuation == false { return name }
        reportExpected("a name of lower-case letters, digits, \"-\", \".\" and \"_\"")
        return nil
    }

    private func readPublication() -> Publication? {
        let names = ["heading", "deploy_mode"]
        let fields = fields(names + ["category", "dataset", "tpot", "configuration", "date", "ttft"])
        let texts = names.compactMap { fields?.required($0)?.string() }
        guard texts.count == names.count else { return nil }
        for field in [fields?["tpot"], fields?["ttft"]] {
            guard let text = field?.string(), Publication.seconds(text) == nil else { continue }
            field?.reportExpected("a duration such as 50ms or 13.1s")
        }
        return Publication(
            heading: texts[0], category: fields?["category"]?.string(), deployMode: texts[1],
            dataset: fields?["dataset"]?.string(), tpot: fields?["tpot"]?.string(),
            configuration: fields?["configuration"]?.string(), date: fields?["date"]?.string(),
            ttft: fields?["ttft"]?.string())
    }

    /// The values of a map whose fields are all required texts.
    private func texts(_ names: [String]) -> [String]? {
        let fields = fields(names)
        let texts = names.compactMap { fields?.required($0)?.string() }
        return texts.count == names.count ? texts : nil
    }

    private func readVersions() -> VersionRange? {
        guard let text = string(), let range = VersionRange(text) else {
            reportExpected("version conditions such as \">=0.5.9 <0.5.20\"")
            return nil
        }
        return range
    }

    private func readCommand() -> [String]? {
        guard let words = strings(of: "words") else { return nil }
        if words.isEmpty { report("expected at least the program") }
        return words
    }

    private func readRoles() -> [RoleProfile]? {
        guard let fields = fields(Self.roleNames) else { return nil }
        var roles: [RoleProfile] = []
        for name in Self.roleNames {
            guard let role = Role(rawValue: name), let field = fields[name] else { continue }
            guard let profile = field.readRole(role) else { return nil }
            roles.append(profile)
        }
        return roles
    }

    private func readRole(_ role: Role) -> RoleProfile? {
        let names = ["groups", "nodes", "devices", "ports", "environment", "arguments"]
        guard let fields = fields(names) else { return nil }
        let groups = fields.required("groups")?.integer(in: 1...256)
        let nodes = fields.required("nodes")?.integer(in: 1...1024)
        let devices = fields.required("devices")?.readDevices()
        let ports = fields.required("ports")?.readPorts()
        let environment = fields["environment"]?.readEnvironment() ?? []
        let arguments = fields["arguments"]?.readArguments() ?? []
        guard let groups, let nodes, let devices, let ports else { return nil }
        guard groups * nodes <= 4096 else {
            report("expected at most 4096 nodes in all groups, found \(groups * nodes)")
            return nil
        }
        return RoleProfile(
            role: role, groups: groups, nodes: nodes, devices: devices, ports: ports,
            environment: environment, arguments: arguments)
    }

    private func readDevices() -> DeviceSelection? {
        guard case .list(let elements) = node.content else {
            return integer(in: 1...64).map { .count($0) }
        }
        guard let first = elements.first, case .list = first.content else {
            return readDeviceList().map { .list($0) }
        }
        let lists = (list(of: "device lists") ?? []).map { $0.readDeviceList() }

        let complete = lists.compactMap { $0 }
        guard complete.count == lists.count else { return nil }
        if Set(complete.map(\.count)).count > 1 {
            report("expected the same number of devices for every group")
        }
        return .perGroup(complete)
    }

    private func readDeviceList() -> [Int]? {
        guard let elements = list(of: "device numbers") else { return nil }
        let devices = elements.compactMap { $0.integer(in: 0...63) }
        guard devices.count == elements.count else { return nil }
        if devices.isEmpty || Set(devices).count != devices.count {
            report("expected device numbers, each once")
            return nil
        }
        return devices
    }

    private func readPorts() -> RolePorts? {
        guard let fields = fields(["http", "dist_init", "bootstrap", "step", "turns"]),
            let http = fields.required("http")?.port()
        else { return nil }
        return RolePorts(
            http: Int(http), distInit: fields["dist_init"]?.port().map(Int.init),
            bootstrap: fields["bootstrap"]?.port().map(Int.init),
            step: fields["step"]?.integer(in: 0...10000) ?? 0,
            turns: fields["turns"]?.integer(in: 1...64) ?? 1)
    }

    private func readStore() -> StoreProfile? {
        guard let fields = fields(["port", "process", "command"]), let port = fields.required("port")?.port()
        else { return nil }
        let names = StoreProfile.Process.allCases.map(\.rawValue)
        let process = fields["process"].map { $0.choice(of: names) } ?? names[0]
        guard let process = process.flatMap(StoreProfile.Process.init(rawValue:)) else {
            return nil
        }
        return StoreProfile(
            port: Int(port), process: process,
            command: fields["command"]?.readCommand() ?? StoreProfile.standardCommand)
    }

    private func readRouter() -> RouterProfile? {
        guard
            let fields = fields(["groups", "command", "host", "port", "metrics_port", "arguments"]),
            let command = fields.required("command")?.readCommand(),
            let host = fields.required("host")?.string(),
            let port = fields.required("port")?.port()
        else { return nil }
        return RouterProfile(
            groups: fields["groups"]?.integer(in: 1...256) ?? 1, command: command, host: host,
            port: Int(port),
            metricsPort: Int(fields["metrics_port"]?.port() ?? 29000),
            arguments: fields["arguments"]?.readArguments() ?? [])
    }

    private func readBenchmark() -> BenchmarkProfile? {
        guard let fields = fields(["command", "arguments"]), let command = fields.required("command")?.readCommand()
        else { return nil }
        return BenchmarkProfile(command: command, arguments: fields["arguments"]?.readArguments() ?? [])
    }

    private func readDeviations() -> [Deviation] {
        (entries(of: "deviations by their place") ?? []).compactMap { text, value in
            guard let place = Deviation.Place(scalar: text), place.kind != .command, place.role != .store else {
                value.report("expected a place such as \"prefill argument --host\"")
                return nil
            }
            guard let texts = value.texts(["published", "ours", "why"]) else { return nil }
            return Deviation(place: place, published: texts[0], ours: texts[1], why: texts[2])
        }
    }
}

// MARK: - Names and values

extension YAMLReader {
    private func readPaths() -> [NamedValue] {
        let paths = readValues(of: "directories")
        for path in paths where Template("{\(path.name)}").placeholders.isEmpty {
            report("expected lower-case names, found \"\(path.name)\"")
        }
        for path in paths where Placeholder.all.contains(path.name) {
            report("the placeholder \"\(path.name)\" already exists")
        }
        return paths
    }

    private func readEnvironment() -> [NamedValue] {
        let variables = readValues(of: "environment variables")
        checkEnvironment(variables.map(\.name))
        return variables
    }

    private func readUnset() -> [String] {
        let names = strings(of: "environment names") ?? []
        checkEnvironment(names)
        return names
    }

    private func checkEnvironment(_ names: [String]) {
        for name in names
        where name.first?.isNumber ?? true || !name.allSatisfy({ $0.isNameCharacter }) {
            report("expected an environment name, found \"\(name)\"")
        }
    }

    private func readValues(of what: String) -> [NamedValue] {
        (entries(of: what) ?? []).compactMap { name, value in
            value.readWord().map { NamedValue(name, $0) }
        }
    }

    private func readArguments() -> [Argument] {
        (entries(of: "arguments by their flag") ?? []).compactMap { flag, value in
            if !flag.hasPrefix("-") || flag.utf8.contains(where: " =".utf8.contains) {
                let shown = flag.split(separator: " ").map(String.init).masked.joined(separator: " ")
                value.report("expected a flag such as --tp-size, found \"\(shown)\"")
                return nil
            }
            if let stands = value.node.boolean {
                if stands { return Argument(flag, []) }
                value.report("expected a value, or true for a flag without a value; null removes a flag")
                return nil
            }
            guard case .list = value.node.content else {
                return value.readWord().map { Argument(flag, [$0]) }
            }
            let words = (value.list(of: "words") ?? []).compactMap { $0.readWord() }
            if words.isEmpty { value.report("expected at least one word") }
            return Argument(flag, words)
        }
    }

    /// A text that is valid as an argument or environment value.
    private func readWord() -> String? {
        guard let word = string() else { return nil }
        if word.utf8.contains(0) {
            report("expected a text without a NUL byte")
            return nil
        }
        return word
    }
}
