// The files that `apply` takes and that `deployment` prints, and the changes that the history shows.

import Base
import EventLoop
import Glibc
import Planning
import Profiles
import Testing
import YAML

@testable import AgentRuntime

@Suite struct DeploymentFileTests {
    private static let name = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms"
    private static let mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
    private static let smallest = "profile: \(name)\nmodel_path: /w\n"
    private static let secrets = """
        engine: {command: [run, --token=first]}
        overrides:
          environment: {HF_TOKEN: second, CACHE: "redis://me:third@host"}
          router: {arguments: {--api-key: fourth}}

        """

    private func read(_ text: String, inForce: Deployment? = nil) throws -> DeploymentFile {
        let path = "/tmp/glm-deployment-\(UInt64.random(in: 0...UInt64.max)).yaml"
        try Files.replace(path, with: Array(text.utf8))
        defer { unlink(path) }
        return try DeploymentFile(path, ifMissing: "") { inForce }
    }

    private func changes(_ new: String, from old: String = "") throws -> [String] {
        try read(Self.smallest + new).deployment.changes(from: read(Self.smallest + old).deployment)
            .map { "\($0.setting): \($0.old ?? "-") > \($0.new ?? "-")" }
    }

    @Test func `a change to another profile names its overrides`() throws {
        let other = "profile: glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms\nmodel_path: /w\n"
        let changes = try read(other + "overrides: {environment: {RISKY: '1'}}").deployment
            .changes(from: read(Self.smallest).deployment).map(\.setting)
        #expect(changes.first == "profile" && changes.contains { $0.hasSuffix(".RISKY") }, "\(changes)")
        #expect(!changes.contains { $0.contains("arguments") }, "\(changes)")
    }

    @Test(arguments: ProfileCatalog.names)
    func `a published deployment is printed as its name and its weights`(name: String) throws {
        let text = "profile: \(name)\nmodel_path: /w\n"
        let deployment = try read(text).deployment
        let router = deployment.profile.router == nil ? "" : "router: smg\n"
        #expect(deployment.file.text == text + router + "api_key_file: none\nparsers: glm\n")
    }

    @Test(arguments: [
        "groups: {prefill: 3, router: 2}", "groups: {router: 0}", "engine: rehearsal",
        "groups: {router: 0}\noverrides: {router: {port: 7000}}",
        "engine: {image: 'a:1', docker_options: [], mounts: [/b]}", secrets,
        "overrides: {source: [], arguments: {--served-model-name: mine}}",
        "timing: {load_limit: 2h, stop_grace: 1500ms, canary_interval: off, restart_budget: 9}",
        "launch_gate: {accept: [{check: 8, node: a, die: 5}, {check: 13}]}\npreflight: off",
        "launch_gate: off", "endpoint: 10.0.0.100:8000", "endpoint: balancer\ngroups: {router: 1}",
        "api_key_file: /k", "tls_cert_file: c\ntls_key_file: /k\napi_key_file: k\nfallback: [\(mixed)]",
        "parsers: profile", "fallback_return: manual", "fallback: [\(mixed)]\n" + secrets,
        "fallback: [{profile: ours, extends: [\(mixed)]}]\noverrides: {source: []}",
    ])
    func `the printed file has the same deployment, and names the profile`(settings: String) throws {
        let deployment = try read(Self.smallest + settings).deployment
        #expect(try read(deployment.file.text).deployment == deployment)
        #expect(deployment.file["profile"]?.scalarText == Self.name)
        #expect(try Deployment(json: deployment.json) == deployment)
    }

    @Test func `an override for all roles is printed once`() throws {
        let file = try read(Self.smallest + "overrides: {arguments: {--served-model-name: mine}}").deployment.file
        #expect(file["overrides"]?.members?.map(\.name) == ["arguments"])
    }

    @Test(arguments: ["arguments: {--port: 9999}", "router: {arguments: {--port: 9999}}"])
    func `a port that the agent would not know is refused`(overrides: String) {
        #expect(throws: ConfigurationError.self) {
            try read(Self.smallest + "overrides: {\(overrides)}")
        }
    }

    @Test func `an own profile is printed in full`() throws {
        let own = "profile: {profile: ours, extends: [\(Self.name)], model: other}\nmodel_path: /w"
        let deployment = try read(own).deployment
        #expect(deployment.file["profile"]?["roles"]?["decode"] != nil)
        #expect(try read(deployment.file.text).deployment == deployment)
    }

    @Test func `a hidden secret keeps the value that is in force, and is an error elsewhere`() throws {
        let deployment = try read(Self.smallest + Self.secrets).deployment
        let text = deployment.file.masked().text
        for secret in ["first", "second", "third", "fourth"] { #expect(!text.contains(secret)) }
        #expect(try read(text, inForce: deployment).deployment == deployment)
        #expect(throws: ConfigurationError.self) {
            try read(text.replacing("HF_TOKEN", with: "OUR_TOKEN"), inForce: deployment)
        }
    }

    @Test func `a whole file has the same deployment, and its other settings too`() throws {
        let nodes = "cluster: glm\nnodes: [10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4]\npeer_port: 7\n"
        let whole = try read(nodes + Self.smallest)
        #expect(whole.whole?.peerPort == 7 && whole.cluster == "glm")
        #expect(try whole.deployment == read(Self.smallest).deployment)
    }

    @Test(arguments: ["firewall: off", "peer_port: 7"])
    func `a setting of the nodes in a file without nodes is named`(line: String) {
        let error = #expect(throws: ConfigurationError.self) { try read(Self.smallest + line) }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains("\(line.prefix { $0 != ":" }): this is a setting of the nodes"), "\(text)")
    }

    @Test func `each change is named with its old and its new value`() throws {
        let new = """
            groups: {prefill: 2}
            timing: {stable_view: 1m}
            overrides: {roles: {decode: {environment: {OURS: 1}}}}
            """
        #expect(
            try changes(new) == [
                "groups.prefill: 1 > 2", "timing.stable_view: 15s > 1m",
                "roles.decode.environment.OURS: - > 1",
            ])
    }

    @Test func `a manual return is a change, and the default is not written`() throws {
        let (auto, manual) = ("fallback_return: auto", "fallback_return: manual")
        #expect(try changes(manual) == ["fallback_return: - > manual"])
        #expect(try changes(auto, from: manual) == ["fallback_return: manual > -"])
        let policy = try read(Self.smallest + auto).deployment.policy
        #expect(policy.returnsFromFallback)
        #expect(!policy.json.compact.contains("fallback_return"))
    }

    @Test func `a changed secret is a change, and its values are hidden`() throws {
        #expect(
            try changes(Self.secrets.replacing("fourth", with: "fifth"), from: Self.secrets)
                == ["router.arguments.--api-key: <secret> > <secret>"])
    }
}
