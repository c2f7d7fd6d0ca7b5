// The settings `router`, `session_affinity` and `model_names`, and the command of the router that they give.

import Base
import EventLoop
import Glibc
import Planning
import Testing
import YAML

@testable import AgentRuntime
@testable import Profiles

@Suite struct RoutingSettingsTests {
    private static let fourPrefills = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"
    private static let mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"

    private func read(_ settings: String = "", profile: String = fourPrefills) throws -> Deployment {
        let path = "/tmp/glm-routing-\(UInt64.random(in: 0...UInt64.max)).yaml"
        try Files.replace(path, with: Array("profile: \(profile)\nmodel_path: /w\n\(settings)".utf8))
        defer { unlink(path) }
        return try DeploymentFile(path, ifMissing: "") { nil }.deployment
    }

    private func command(_ deployment: Deployment) throws -> String {
        let router = try #require(deployment.routedProfile.router)
        return (router.command + router.arguments.map { "\($0.flag) \($0.text)" }).joined(separator: " ")
    }

    @Test func `by default smg hashes the session of a request to a prefill group`() throws {
        let command = try command(read())
        #expect(command.contains("-m smg.launch_router") && command.contains("--prefill-policy consistent_hashing"))
        #expect(command.contains("x-claude-code-session-id session-id \(Routing.sessionHeader)"))
        #expect(!command.contains("--dp-aware"))
    }

    @Test func `a group with several caches gets its DP ranks from the router`() throws {
        #expect(try command(read("endpoint: balancer", profile: Self.mixed)).contains("--dp-aware"))
        #expect(try command(read(profile: "glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms")).contains("--dp-aware"))
    }

    @Test(arguments: [
        "session_affinity: false", "router: sglang", "engine: {command: [run]}",
        "overrides: {router: {arguments: {--policy: random}}}", "overrides: {arguments: {--disable-radix-cache: true}}",
    ])
    func `a choice of the operator keeps sessions out of the routing`(settings: String) throws {
        #expect(try !read(settings).routedProfile.hasSessionAffinity)
    }

    @Test(arguments: ProfileCatalog.names)
    func `smg can replace the router of each published profile`(name: String) throws {
        #expect(try read("endpoint: balancer", profile: name).routing != nil)
    }

    @Test(arguments: ["router: sglang", "session_affinity: false", "model_names: [a/b, 'c:1']"])
    func `the printed file and the JSON keep the routing`(settings: String) throws {
        let deployment = try read(settings)
        #expect(
            try read(deployment.file.text.split(separator: "\n").dropFirst(2).joined(separator: "\n")) == deployment)
        #expect(try Deployment(json: deployment.json) == deployment && deployment != read())
    }

    @Test(arguments: ["[a b]", "[--port]", "[a=b]", "['{model}']", "['']", "[é]", "\(Array(0...32))"])
    func `a name that would not stay one value is refused`(names: String) {
        #expect(throws: (any Error).self) { try read("model_names: \(names)") }
    }

    @Test(arguments: [
        (fourPrefills, "0.5.16", 2), (fourPrefills, "0.5.21", 1), (fourPrefills, "1.0.1", 0), (mixed, "0.5.16", 0),
    ])
    func `each call that a version lacks is named`(profile: String, version: String, count: Int) throws {
        let text = try read(profile: profile).profile.missingCalls(in: #require(Version(version))) ?? ""
        #expect(text.ranges(of: " need 0.5.").count == count, "\(text)")
    }

    @Test func `a node without smg starts the router of the profile`() throws {
        let own = ["python", "-m", "sglang_router.launch_router"]
        #expect(try read().profile(withInstalled: own).router == read().profile.router)
    }

    @Test(arguments: [
        ("router: sglang", "model_names: [x]", "unless its `model` is glm-5 or x."),
        ("model_names: [x]", "", "unless its `model` is glm-5."),
        ("", "overrides: {arguments: {--served-model-name: y}}", "unless its `model` is y."),
        ("", "router: sglang", "no longer stays with its cache"), ("", "session_affinity: false", "no longer stays"),
        ("", "tls_cert_file: c\ntls_key_file: k", "the URL begins with https"),
        ("", "model_names: [x]", nil), ("session_affinity: false", "", nil),
    ])
    func `the preview tells what clients lose`(old: String, new: String, loss: String?) throws {
        let notice = try read(new).noticeForClients(after: read(old))
        #expect(loss.map { notice?.contains($0) == true } ?? (notice == nil), "\(notice ?? "no notice")")
    }
}
