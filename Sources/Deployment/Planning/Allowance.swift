// A deployment decides which programs run on every node, as root. So each node limits it with its own configuration
// file. Without any setting, a deployment may use what the file's own deployment and the published profiles use.

import Ascend
public import Base
public import Profiles
import YAML

/// What a deployment may use on one node.
public struct Allowance: Sendable {
    /// One thing that a deployment uses.
    fileprivate struct Use: Hashable {
        let kind: AllowList
        let text: String
    }

    /// The deployment in the node's file.
    private let own: Deployment
    private let lists: [AllowList: [String]]

    public init(own: Deployment, lists: [AllowList: [String]] = [:]) {
        self.own = own
        self.lists = lists
    }

    /// Why the file of that node does not allow the deployment. Nil if it allows it.
    public func objection(to deployment: Deployment, on node: NodeID) -> Objection? {
        guard deployment != own else { return nil }
        var profiles: [Profile] = []
        for profile in deployment.profiles {
            do {
                profiles.append(
                    try Profile.parse(profile.yaml, file: profile.name, suspicions: DiagnosticLog())
                )
            } catch {
                return .invalidProfile(name: profile.name, error: "\(error)")
            }
        }
        if let error = deployment.endpointError {
            return .invalidProfile(name: deployment.profile.name, error: error)
        }
        let uses =
            deployment.engine.uses + profiles.flatMap { $0.uses(modelPath: deployment.modelPath) }

        // Other weights are usually in the same parent directory as the current ones.
        let parent = own.modelPath.split(separator: "/").dropLast()
        let weights = ([deployment.modelPath] + profiles.flatMap(\.paths).map(\.value)).filter {
            !parent.isEmpty && $0.split(separator: "/").dropLast() == parent
        }
        let directories = (lists[.directories] ?? []) + [own.modelPath] + weights
        guard let use = unknown(among: uses.filter { !isListed($0, directories) }).first
        else { return nil }
        return .unlisted(use.shownText, in: use.kind, on: node)
    }

    /// The uses that neither the file's own deployment nor a published profile has.
    private func unknown(among uses: [Use]) -> [Use] {
        let commands = SGLang.known.routers.map(\.command) + [StoreProfile.standardCommand]
        // The rehearsal engine stands for SGLang on the host.
        let engine = own.engine == .rehearsal ? .sglang : own.engine
        let common =
            engine.uses + commands.map(Use.program) + [
                .dockerOptions(own.engine.image?.dockerOptions)
            ]
        var unknown = uses.filter { !common.contains($0) }
        let profiles = own.profiles + ProfileCatalog.published
        for profile in profiles where !unknown.isEmpty {
            unknown.removeAll(where: Set(profile.uses(modelPath: own.modelPath)).contains)
        }
        return unknown
    }

    private func isListed(_ use: Use, _ directories: [String]) -> Bool {
        let list = lists[use.kind] ?? []
        switch use.kind {
        case .programs: return list.contains { "\(use.text) ".hasPrefix("\($0) ") }
        case .images: return list.contains(use.text)
        case .settings: return list.contains(use.shownText)
        case .directories:
            let parts = use.text.split(separator: "/")
            // `//` begins the host of a URL. A placeholder could expand to `..` and leave the directory.
            let isPlain =
                !use.text.hasPrefix("//") && !use.text.contains("{") && !parts.contains("..")
            return use.text.hasPrefix("/") && isPlain
                && directories.contains { parts.starts(with: $0.split(separator: "/")) }
        }
    }
}

extension Allowance.Use {
    fileprivate static func program(_ words: [String]) -> Self {
        Self(kind: .programs, text: words.joined(separator: " "))
    }

    fileprivate static func dockerOptions(_ options: [String]?) -> Self {
        Self(kind: .settings, text: "docker_options" + (options.map { "=\($0)" } ?? ""))
    }

    /// The paths in a value. A value may be a list of paths, or JSON.
    fileprivate static func paths(in value: String) -> [Self] {
        value.split { ":,;= \"'".contains($0) }.filter { $0.contains("/") }.map {
            Self(kind: .directories, text: String($0))
        }
    }

    /// The text without secrets. A setting is shown without its value.
    fileprivate var shownText: String {
        guard kind != .settings else { return String(text.prefix { $0 != "=" }) }
        // The rest of a URL may begin with a token.
        if text.hasPrefix("//"), let at = text.lastIndex(of: "@") {
            return "//\(hiddenSecret)\(text[at...])"
        }
        return text.split(separator: " ").map(String.init).masked.joined(separator: " ")
    }
}

extension EngineKind {
    fileprivate var uses: [Allowance.Use] {
        switch self {
        case .rehearsal: return []
        case .sglang: return [.program(["sglang"])]
        case .command(let words): return [.program(words)]
        case .container(let image):
            // Another tag of the same repository is an ordinary upgrade.
            var parts = image.name.split(separator: "/", omittingEmptySubsequences: false)
            parts[parts.count - 1] = parts[parts.count - 1].prefix { $0 != ":" && $0 != "@" }
            return [
                .init(kind: .images, text: parts.joined(separator: "/")),
                .dockerOptions(image.dockerOptions),
            ] + image.mounts.map { .init(kind: .directories, text: $0) }
        }
    }
}

extension Profile {
    /// Variables with these prefixes may have any value. Others can make a shell, Python or the loader run code.
    private static let variableFamilies = [
        "SGLANG_", "HCCL_", "ASCEND_", "GLOO_", "GLM_REHEARSAL_",
    ]

    fileprivate func uses(modelPath: String) -> [Allowance.Use] {
        let commands = [command, router?.command, store?.command].compactMap { $0 }
        let variables = roles.flatMap(environment(of:))
        // An inherited value is unknown here, so the paths that are made from it cannot be checked.
        let settings = variables.filter { variable in
            if variable.inherits { return true }
            return Int16(variable.value) == nil
                && !Self.variableFamilies.contains { variable.name.hasPrefix($0) }
        }.map { "\($0.name)=\($0.value)" }
        let arguments = roles.flatMap(arguments(of:)) + (router?.arguments ?? [])
        // A key in Base64 may contain slashes, but it is no path. A value that begins with a hyphen is another flag.
        let words = arguments.filter { !$0.isModelName }.flatMap {
            [$0.flag]
                + ($0.flag.isSecretName ? Array($0.values.drop { !$0.hasPrefix("-") }) : $0.values)
        }
        let open = variables.filter { !$0.name.isSecretName }
        let directories = directories(modelPath)
        let values = (open.map(\.value) + words + [router?.host ?? ""]).map { text in
            let template = Template(text)
            let others = template.placeholders.map { ($0, "{\($0)}") }
            return template.expanded(directories.merging(others) { path, _ in path })
        }
        var uses = (commands + source.map { [$0] }).map(Allowance.Use.program)
        uses += (settings + sysctl.map(\.name)).map { .init(kind: .settings, text: $0) }
        let files = [modelPath] + paths.map(\.value) + [routerKeyFile].compactMap { $0 }
        uses += files.map { .init(kind: .directories, text: $0) }
        return uses + values.flatMap(Allowance.Use.paths)
    }
}

extension Argument {
    /// Whether this only names the model, as in `zai/glm-5`. That looks like a path, but is none.
    fileprivate var isModelName: Bool {
        flag == "--served-model-name" && values.count == 1
            && values[0].split(separator: "/", omittingEmptySubsequences: false).allSatisfy {
                String($0).isSafeName
            }
    }
}
