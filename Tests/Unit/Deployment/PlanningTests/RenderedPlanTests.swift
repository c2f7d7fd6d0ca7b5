import Base
import Planning
import Profiles
import Testing

@Suite struct RenderedPlanTests {
    private func rendered(_ name: String) throws -> RenderedPlan {
        let profile = try ProfileCatalog.profile(named: name)
        let count = profile.groupShapes.map(\.nodes).reduce(0, +)
        return try RenderedPlan(
            profile: profile, modelPath: "/weights", plan: try plan(profile, nodes(count + 1)),
            interface: { "eth-\($0)" })
    }

    @Test func `the rendered JSON has the published fields`() throws {
        let json = try rendered("glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms").json
        let names = json.objectValue?.map(\.name)
        #expect(
            names == [
                "profile", "topology", "shards", "router", "benchmark", "deviations",
                "translations", "warnings", "misfit",
            ])
        #expect(json["translations"] == .array([]))
        #expect(json["topology"] == "2P1D")
        let shards = json["shards"]?.arrayValue ?? []
        #expect(shards.count == 6)
        #expect(
            shards[0].objectValue?.map(\.name) == [
                "node", "group", "role", "node_rank", "environment", "unset", "source", "argv",
                "host",
            ])
        #expect(shards[3]["node"] == "n4")
        #expect(shards[3]["group"] == "prefill-1")
        #expect(shards[3]["node_rank"] == 1)
        #expect(shards[3]["environment"]?["HCCL_SOCKET_IFNAME"] == "=eth-n4")
        #expect(shards[3]["host"]?["sysctl"]?["vm.swappiness"] == "0")
        #expect(shards[3]["host"]?["governor"] == "performance")
        #expect(json["router"]?["argv"]?[2] == "sglang_router.launch_router")
        #expect(json["benchmark"]?["argv"]?[2] == "sglang.bench_serving")
        let places = json["deviations"]?.arrayValue?.map { $0["where"]?.stringValue ?? "" }
        #expect(places?.contains("router argument --prefill") == true)
        #expect(try JSONValue(parsing: json.pretty) == json)
    }

    @Test func `a mixed deployment has no router, and a spare node has no script`() throws {
        let rendered = try rendered("glm-5.1-w4a8-16p-in3k5-out1k5-50ms")
        #expect(rendered.json["router"] == .null)
        #expect(rendered.json["topology"] == "mixed")
        #expect(rendered.scripts.map(\.node.name) == ["n1", "n2"])
    }

    @Test func `scripts and JSON show each translated argument`() throws {
        let profile = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
        let made = try plan(profile, nodes(4))
        let version = try #require(Version("0.5.23"))
        let rendered = try RenderedPlan(
            profile: profile, modelPath: "/weights", plan: made, sglang: version, interface: { _ in "eth0" })
        let told = rendered.json["translations"]?.arrayValue ?? []
        let graphs = try #require(told.first { $0["flag"] == "--cuda-graph-bs" })
        #expect(graphs.objectValue?.map(\.name) == ["role", "flag", "action", "replacement", "why"])
        #expect(graphs["role"] == "decode")
        #expect(graphs["action"] == "ambiguous")
        #expect(graphs["replacement"] == "--cuda-graph-bs-decode 1 2 3")
        let last = rendered.scripts.last?.text ?? ""
        #expect(last.contains("# --cuda-graph-bs: ambiguous, now --cuda-graph-bs-decode 1 2 3\n"))
        #expect(
            rendered.warnings == [
                "transfer store uses port 24670, which may be taken: from 15000 to 25000, MemFabric "
                    + "chooses random ports for the devices"
            ])
    }

    @Test(arguments: ["0.5.9", "0.5.12.post1", "0.5.19"])
    func `nothing is translated for SGLang versions that the profile supports`(text: String) throws {
        let version = try #require(Version(text))
        for name in ProfileCatalog.firstPage {
            let profile = try ProfileCatalog.profile(named: name)
            let count = profile.groupShapes.map(\.nodes).reduce(0, +)
            let translated = try RenderedPlan(
                profile: profile, modelPath: "/weights", plan: try plan(profile, nodes(count + 1)),
                sglang: version, interface: { "eth-\($0)" })
            let plain = try rendered(name)
            #expect(translated.json == plain.json && translated.scripts == plain.scripts)
        }
    }

    @Test(arguments: ProfileCatalog.names)
    func `a build without a release tag gets the profile as it is written`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        let count = profile.groupShapes.map(\.nodes).reduce(0, +)
        let untagged = try RenderedPlan(
            profile: profile, modelPath: "/weights", plan: try plan(profile, nodes(count + 1)),
            sglang: Version("0.0.0.dev7+gabc1234"), interface: { "eth-\($0)" })
        #expect(try untagged.scripts == rendered(name).scripts)
        #expect(untagged.warnings.first?.contains("names no release") == true)
    }

    @Test func `each deviation shows the value that is in the script`() throws {
        let rendered = try rendered("glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms")
        let shown = Dictionary(uniqueKeysWithValues: rendered.deviations.map { ($0.place.description, $0) })
        let prefill = try #require(shown["prefill environment SGLANG_HOST_IP"])
        #expect(prefill.ours == "10.0.0.1")
        #expect(prefill.why.hasSuffix("(This is the value of prefill-0 rank 0; it differs between the shards.)"))
        let router = try #require(shown["router argument --prefill"])
        #expect(router.ours == "http://10.0.0.1:8000 8998, http://10.0.0.3:8000 8999")
        #expect(!router.why.contains("This is the value"))
        let json = rendered.json["deviations"]?.arrayValue ?? []
        #expect(json.map { $0["ours"]?.stringValue } == rendered.deviations.map(\.ours))
    }

    @Test(arguments: ProfileCatalog.names)
    func `no deviation shows a placeholder`(name: String) throws {
        for deviation in try rendered(name).deviations {
            #expect(Template(deviation.ours).placeholders.isEmpty, "\(deviation.place)")
        }
    }

    @Test func `a deviation that concerns no single value keeps its own text`() throws {
        let rendered = try rendered("glm-5.1-w4a8-1p1d-48p-in65k-out1k5-prefix100-33ms")
        let twice = rendered.deviations.first { $0.place.name == "--enable-dp-attention" }
        #expect(twice?.ours == "given once")
    }

    @Test func `the router has its own script`() throws {
        let rendered = try rendered(ProfileCatalog.names[0])
        let script = try #require(rendered.routerScript)
        #expect(script.node == NodeID("n1"))
        #expect(script.text.contains("sglang_router.launch_router"))
        #expect(!script.text.contains("sglang.launch_server"))
        #expect(try self.rendered("glm-5.1-w4a8-16p-in3k5-out1k5-50ms").routerScript == nil)
    }

    @Test func `the example in the format's documentation can be planned and launched`() throws {
        let profile = try Profile.parse(try #require(example()), file: "Protocols/profile.md")
        #expect(profile.topology == "3P1D")
        let made = try plan(profile, nodes(5))
        #expect(told(made) == "prefill-0: n1; prefill-1: n2; prefill-2: n3; decode-0: n4 n5; router: n1")
        func argv(_ group: String) -> [String] {
            LaunchSpec.make(
                profile: profile, modelPath: "/w", plan: made, group: GroupName(group), rank: .master, interface: "eth0"
            ).argv
        }
        #expect(
            argv("decode-0").suffix(2) == [
                "--speculative-draft-model-path", "/weights/glm-5.1-draft",
            ])
        #expect(argv("prefill-2").last == "--enable-cache-report")
        #expect(!argv("prefill-2").contains("--deepep-mode"))
        #expect(argv("router").drop { $0 != "--policy" }.dropFirst().first == "cache_aware")
        #expect(argv("router").filter { $0 == "--prefill" }.count == 3)
    }

    @Test func `a group on some devices of a single node needs no dist-init address`() throws {
        let profile = try Profile.parse(
            """
            profile: four-cards
            extends: [glm-5.1-w4a8]
            cards: 4
            roles:
              mixed:
                groups: 1
                nodes: 1
                devices: [8, 9, 10, 11, 12, 13, 14, 15]
                ports: {http: 30000}
                environment: {ASCEND_RT_VISIBLE_DEVICES: "{devices}"}
                arguments: {--host: "{address}", --port: "{http_port}", --tp: 8}
            """, file: "four.yaml")
        let made = try plan(profile, nodes(1))
        #expect(made.groups.map(\.distInit) == [nil])
        #expect(made.service == Endpoint(host: "10.0.0.1", port: 30000))
        let spec = LaunchSpec.make(
            profile: profile, modelPath: "/w", plan: made, group: GroupName("mixed-0"),
            rank: .master, interface: "eth0")
        #expect(
            spec.argv.dropFirst(3) == [
                "--enable-metrics", "--host", "10.0.0.1", "--port", "30000", "--tp", "8",
            ])
        let visible = NamedValue("ASCEND_RT_VISIBLE_DEVICES", "8,9,10,11,12,13,14,15")
        #expect(spec.environment.contains(visible))
    }

    @Test func `an IPv6 address before a port is written in brackets`() throws {
        let profile = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
        let candidates = (1...4).map { number in
            Candidate(node: NodeID("n\(number)"), address: "fd00::\(number)")
        }
        let made = try plan(profile, candidates)
        let spec = LaunchSpec.make(
            profile: profile, modelPath: "/w", plan: made, group: GroupName("decode-0"),
            rank: NodeRank(1), interface: "eth0")
        #expect(spec.argv.contains("[fd00::3]:5000"))
        #expect(spec.argv.contains("fd00::4"))
        let store = NamedValue("ASCEND_MF_STORE_URL", "tcp://[fd00::1]:24670")
        #expect(spec.environment.contains(store))
    }

    /// The YAML of the first example in Protocols/profile.md.
    private func example() -> String? {
        let root = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")
        let text = readFile("\(root)/Protocols/profile.md")
        let parts = text?.split(separator: "```yaml\n", maxSplits: 1)
        return parts?.last?.split(separator: "```").first.map(String.init)
    }
}
