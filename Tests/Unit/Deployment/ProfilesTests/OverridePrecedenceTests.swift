// Tests which value an engine gets if both the profile and an override set it.

import Base
import Testing
import YAML

@testable import Profiles

@Suite struct OverridePrecedenceTests {
    private let base: Profile

    init() throws {
        base = try ProfileCatalog.profile(named: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms")
    }

    private func profile(_ overrides: String) throws -> Profile {
        try base.applying(ProfileOverrides(overrides, file: "agent.yaml"))
    }

    /// The values of a flag for prefill and for decode.
    private func values(_ flag: String, in profile: Profile) -> [String?] {
        profile.roles.map { profile.arguments(of: $0).value([flag]) }
    }

    private func values(ofVariable name: String, in profile: Profile) -> [String?] {
        profile.roles.map { profile.environment(of: $0)[name] }
    }

    private func flags(_ profile: Profile) -> [[String]] {
        profile.roles.map { profile.arguments(of: $0).map(\.flag) }
    }

    @Test func `a common override wins over the values of the roles`() throws {
        let changed = try profile("{arguments: {--served-model-name: mine}, environment: {HCCL_BUFFSIZE: 77}}")
        #expect(values("--served-model-name", in: changed) == ["mine", "mine"])
        #expect(values(ofVariable: "HCCL_BUFFSIZE", in: changed) == ["77", "77"])
        #expect(flags(changed) == flags(base))
    }

    @Test func `an override for a role wins over a common override`() throws {
        let changed = try profile(
            """
            roles: {decode: {arguments: {--mem-fraction-static: 0.6}}}
            arguments: {--mem-fraction-static: 0.5}
            """)
        #expect(values("--mem-fraction-static", in: changed) == ["0.5", "0.6"])
    }

    @Test func `a common null removes the values of the roles`() throws {
        let changed = try profile("{arguments: {--served-model-name: null}, environment: {HCCL_BUFFSIZE: null}}")
        #expect(values("--served-model-name", in: changed) == [nil, nil])
        #expect(values(ofVariable: "HCCL_BUFFSIZE", in: changed) == [nil, nil])
    }

    @Test func `a null for a role removes a common value, and the other role stays the same`() throws {
        let changed = try profile("roles: {decode: {environment: {STREAMS_PER_DEVICE: null}}}")
        #expect(values(ofVariable: "STREAMS_PER_DEVICE", in: changed) == ["32", nil])
        #expect(changed.environment(of: changed.roles[0]) == base.environment(of: base.roles[0]))
    }

    @Test(arguments: ["--tensor-parallel-size", "--tp", "--tp-size"])
    func `an override with the value of the profile changes nothing, under any name of the flag`(flag: String) throws {
        let size = try #require(base.arguments(of: base.roles[1]).value(Flag.tensor))
        #expect(try profile("roles: {decode: {arguments: {\(flag): \(size)}}}") == base)
    }

    @Test func `an override wins under a short name and under the name of a newer SGLang`() throws {
        let changed = try profile(
            """
            arguments: {--served-model: mine}
            roles: {decode: {arguments: {--cuda-graph-bs-decode: 7}}}
            """)
        #expect(values("--served-model-name", in: changed) == ["mine", "mine"])
        #expect(values("--cuda-graph-bs", in: changed)[1] == "7")
        #expect(flags(changed) == flags(base))
    }

    @Test(arguments: [
        "arguments: {--served-model-name: mine, --log-level: debug}",
        "{source: [], environment: {STREAMS_PER_DEVICE: null}, router: {host: 0.0.0.0}}",
        "roles: {decode: {environment: {STREAMS_PER_DEVICE: null}, ports: {http: 9000}}}",
    ])
    func `the overrides of a profile are found again`(overrides: String) throws {
        let changed = try profile(overrides)
        let found = try #require(changed.overrides(of: base))
        #expect(try profile(found.text) == changed)
        #expect(changed.changes(from: base).count <= 4)
    }

    @Test func `no overrides make a profile for other hardware`() {
        var other = base
        other.hardware = "Atlas 800I A2"
        #expect(other.overrides(of: base) == nil)
    }
}
