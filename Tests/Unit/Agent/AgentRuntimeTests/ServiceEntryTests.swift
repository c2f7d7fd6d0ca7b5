// The settings `endpoint`, `api_key_file` and `fallback`: what they make of a profile, and what they refuse.

import Base
import Planning
import Profiles
import Testing
import YAML

@testable import AgentRuntime

@Suite struct ServiceEntryTests {
    private static let pair = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms"
    private static let mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
    private static let all = "endpoint: 10.0.0.100:6688\napi_key_file: /k\nfallback: [\(mixed)]\n"

    private func parse(_ text: String, nodes: Int = 6) throws(ConfigurationError) -> AgentConfiguration {
        let addresses = (1...nodes).map { "10.0.0.\($0)" }.joined(separator: ", ")
        return try AgentConfiguration.parse(
            "cluster: glm\nnodes: [\(addresses)]\n\(text)", file: "agent.yaml", needsSecret: false,
            reading: readConfigurationFile)
    }

    private func read(_ settings: String, _ profile: String = pair) throws(ConfigurationError) -> Deployment {
        try parse("profile: \(profile)\nmodel_path: /w\n\(settings)").deployment
    }

    /// For example `2 on 0.0.0.0:6688, engines on 8000 8001`.
    private func entry(_ profile: Profile) -> String {
        let routers = profile.router.map { "\($0.groups) on \($0.host):\($0.port)" } ?? "none"
        return "\(routers), engines on " + profile.roles.map { "\($0.ports.http)" }.joined(separator: " ")
    }

    @Test(arguments: [
        (pair, "endpoint: 10.0.0.100:6688", "2 on 0.0.0.0:6688, engines on 8000 8001"),
        (pair, "endpoint: 10.0.0.100:8000", "2 on 0.0.0.0:8000, engines on 8002 8001"),
        (pair, "endpoint: balancer:29000", "2 on {address}:29000, engines on 8000 8001"),
        (pair, "endpoint: balancer\ngroups: {router: 3}", "3 on {address}:6688, engines on 8000 8001"),
        (pair, "api_key_file: /k", "1 on 127.0.0.1:6688, engines on 8000 8001"),
        (mixed, "", "none, engines on 6688"),
        (mixed, "endpoint: 10.0.0.100:6688", "2 on 0.0.0.0:6688, engines on 6689"),
        (mixed, "endpoint: 10.0.0.100:80", "2 on 0.0.0.0:80, engines on 6688"),
        (mixed, "api_key_file: /k", "1 on {address}:6688, engines on 6689"),
    ])
    func `the routers take the port of the clients, and the file is printed without overrides`(
        profile: String, settings: String, expected: String
    ) throws {
        let deployment = try read(settings, profile)
        #expect(entry(deployment.profile) == expected)
        #expect(deployment.file["overrides"] == nil)
        #expect(try parse(deployment.file.text).deployment == deployment)
    }

    @Test func `the metrics of the router leave the port of the endpoint`() throws {
        let router = try read("endpoint: balancer:29000").profile.router
        #expect(router?.metricsPort == 29001 && router?.arguments.number(["--prometheus-port"]) == 29001)
    }

    @Test func `a cluster of one node has one router`() throws {
        let own = """
            profile: {profile: one, model: m, hardware: h, cards: 1, command: [run],
              roles: {mixed: {groups: 1, nodes: 1, devices: 1, ports: {http: 6688}}}}
            model_path: /w
            endpoint: 10.0.0.100:6688
            """
        let deployment = try parse(own, nodes: 1).deployment
        #expect(deployment.profile.router?.groups == 1)
        #expect(try parse(deployment.file.text).deployment == deployment)
    }

    @Test(arguments: [
        ("endpoint: 127.0.0.9:6688", "a free IPv4 address"),
        ("endpoint: '[fd00::1]:6688'", "a free IPv4 address"),
        ("endpoint: 10.0.0.100", "with a port"),
        ("endpoint: 10.0.0.2:6688", "the address of 10.0.0.2"),
        ("endpoint: balancer:7000\npeer_port: 7000", "belongs to the agent"),
        ("endpoint: balancer:8998", "prefill-0 bootstrap uses port 8998"),
        ("endpoint: balancer\ngroups: {router: 0}", "needs a router"),
        (all + "overrides: {router: {port: 7000}}", "needs routers on 0.0.0.0:6688"),
        (all + "overrides: {router: {host: '{address}'}}", "needs routers on"),
        (all + "overrides: {router: {arguments: {--host: 127.0.0.1}}}", "needs routers on"),
        (all + "overrides: {router: {arguments: {--api-key: k}}}", "another --api-key"),
        ("api_key_file: /k\ngroups: {router: 0}", "needs a router"),
        ("api_key_file: \"{k}\"", "a path without braces"),
        ("fallback: [glm]", "glm"),
        (all + "overrides: {environment: {A: '{store}'}}", "in the fallback \(mixed)"),
    ])
    func `a setting that cannot work is refused`(settings: String, message: String) {
        let error = #expect(throws: ConfigurationError.self) { try read(settings) }
        #expect(error?.description.contains(message) == true, "\(error?.description ?? "")")
    }

    @Test func `a fallback gets the entry and the overrides that fit it`() throws {
        let deployment = try read(
            """
            fallback: [\(Self.mixed)]
            api_key_file: /k
            groups: {prefill: 2, router: 2}
            overrides:
              environment: {OURS: 1}
              arguments: {--disaggregation-transfer-backend: null}
              roles: {decode: {ports: {http: 9100}}}
              store: {port: 9200}
              router: {host: "{address}", arguments: {--policy: random, --prefill: ["{prefill_url}", none]}}
            """)
        let fallback = try #require(deployment.fallbacks.first)
        #expect(entry(fallback) == "2 on {address}:6688, engines on 6689")
        #expect(fallback.environment["OURS"] == "1" && fallback.routerKeyFile == "/k")
        #expect(fallback.router?.arguments.contains(Argument("--policy", ["random"])) == true)
        #expect(try parse(deployment.file.text).deployment == deployment)
    }

    @Test(arguments: [
        all, "fallback: [\(mixed), \(mixed)]\n",
        all + "overrides: {roles: {prefill: {environment: {A: 1}}, decode: {environment: {A: 1}}}}",
    ])
    func `a deployment prints and is allowed, also while its fallback runs`(settings: String) throws {
        let own = try read(settings)
        var running = own
        running.profile = running.fallbacks.removeFirst()
        for deployment in [own, running] {
            #expect(try parse(deployment.file.masked().text).deployment == deployment)
            #expect(try Deployment(json: deployment.json) == deployment)
            #expect(Allowance(own: own).refusal(to: deployment, on: NodeID("a")) == nil)
        }
    }

    @Test(arguments: [
        ("api_key_file: /etc/shadow", "/etc/shadow"),
        ("fallback: [{profile: ours, extends: [\(mixed)], command: [evil]}]", "evil"),
    ])
    func `a node objects to a key file or a fallback that its file does not allow`(
        settings: String, entry: String
    ) throws {
        let refusal = try Allowance(own: read("")).refusal(to: read(settings), on: NodeID("a"))
        #expect(refusal?.text.contains("`\(entry)`") == true)
    }

    @Test func `an order can choose a former deployment only while it runs or is a safe rollback`() throws {
        let (open, own) = (try read(""), try read("api_key_file: /k"))
        var old = own
        old.modelPath = "/elsewhere/weights"
        let allowance = Allowance(own: own, former: [open, old])
        func allowed(current: Deployment, rollbacks: [Deployment]) -> [Bool] {
            let orders = allowance.forOrders(current: [current], rollbacks: rollbacks)
            return [open, old].map { orders.refusal(to: $0, on: NodeID("a")) == nil }
        }
        #expect(allowed(current: open, rollbacks: []) == [true, false])
        #expect(allowed(current: own, rollbacks: [open, old]) == [false, true])
        #expect(allowed(current: own, rollbacks: []) == [false, false])
    }

    @Test func `an endpoint that the routers do not listen for cannot be decoded`() throws {
        var deployment = try read("")
        deployment.endpoint = .balancer(port: 6688)
        #expect(throws: (any Error).self) { try Deployment(json: deployment.json) }
    }

    @Test func `a fallback with another model name causes a warning`() throws {
        let own = "{profile: ours, extends: [\(Self.mixed)], roles: {mixed: {arguments: {--served-model-name: other}}}}"
        let warnings = try parse("profile: \(Self.pair)\nmodel_path: /w\nfallback: [\(own)]").warnings
        #expect(warnings.contains { $0.message.contains("the model name other") })
    }

    @Test(
        arguments: [
            ("", ["glm47", "glm47"], false), ("parsers: profile", [nil, nil], false),
            ("parsers: glm", ["glm47", "glm47"], false),
            ("overrides: {arguments: {--tool-call-parser: glm47}}", ["glm47", "glm47"], false),
            (
                "parsers: profile\noverrides: {roles: {decode: {arguments: {--tool-call-parser: glm47}}}}",
                ["glm47", nil], true
            ),
            (
                "parsers: glm\noverrides: {roles: {decode: {arguments: {--tool-call-parser: glm}}}}", ["glm", "glm47"],
                true
            ),
        ] as [(String, [String?], Bool)])
    func `a fallback has the parsers of the profile, or causes a warning`(
        settings: String, parsers: [String?], warns: Bool
    ) throws {
        let file = try parse("profile: \(Self.pair)\nmodel_path: /w\n\(Self.all)\(settings)")
        #expect(file.deployment.profiles.map { $0.parsers[1] } == parsers)
        #expect(file.warnings.contains { $0.message.contains("other parsers") } == warns)
        #expect(try parse(file.deployment.file.text).deployment == file.deployment)
    }

    @Test(arguments: ProfileCatalog.published.map(\.name))
    func `every role of a published profile gets the parsers`(name: String) throws {
        let profile = try read("parsers: glm", name).profile
        for role in profile.roles {
            let arguments = profile.arguments(of: role)
            #expect(
                arguments.value(["--tool-call-parser"]) == "glm47" && arguments.value(["--reasoning-parser"]) == "glm45"
            )
        }
    }

    @Test(arguments: [("0.5.12", true), ("0.5.23", true), ("1.0.1", false)])
    func `an SGLang before 1.0 cannot have a key with several tokenizer workers`(
        version: String, isRefused: Bool
    ) throws {
        let profile = try read("overrides: {arguments: {--api-key: k}}").profile
        let (decode, version) = (try #require(profile.role(.decode)), try #require(Version(version)))
        #expect(((try? profile.translated(decode, for: version)) == nil) == isRefused)
    }

    @Test func `a rendered script reads the key from its file`() throws {
        let profile = try read("api_key_file: /k").profile
        let plan = try profile.plan(on: (1...4).map { Candidate(node: NodeID("n\($0)"), address: "10.0.0.\($0)") })
        let rendered = try RenderedPlan(profile: profile, modelPath: "/w", plan: plan) { _ in "eth0"
        }
        for text in ["key_file=/k\n", "<\"$key_file\"", "--api-key \"$api_key\""] {
            #expect(rendered.routerScript?.text.contains(text) == true)
        }
    }

    @Test func `the changes name the endpoint, the key file and the fallback`() throws {
        #expect(
            try read(Self.all).changes(from: read("")).filter {
                !["retry", "grace", "--cb-"].contains(where: $0.setting.contains)
            }.map { "\($0.setting): \($0.new ?? "-")" }
                == [
                    "groups.router: 2", "endpoint: 10.0.0.100:6688", "fallback: [\(Self.mixed)]",
                    "router.host: 0.0.0.0", "router.arguments.--api-key: @/k",
                ])
    }
}
