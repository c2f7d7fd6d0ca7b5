import Base
import Testing

@testable import Profiles

@Suite struct DialectTests {
    private func profile(
        _ arguments: String, environment: String = "{}", sglang: String = ">=0.5.9 <0.5.20"
    ) throws -> Profile {
        try Profile.parse(
            """
            profile: one
            model: m
            hardware: h
            cards: 1
            command: [run]
            sglang: "\(sglang)"
            environment: \(environment)
            roles:
              mixed:
                groups: 1
                nodes: 1
                devices: 1
                ports: {http: 8000}
                arguments: \(arguments)
            """, file: "one.yaml")
    }

    private func translated(_ profile: Profile, _ version: String) throws -> TranslatedRole {
        try profile.translated(profile.roles[0], for: try #require(Version(version)))
    }

    private func words(_ arguments: String, _ version: String = "0.5.23") throws -> String {
        try translated(try profile(arguments), version).arguments
            .flatMap { [$0.flag] + $0.values }.joined(separator: " ")
    }

    @Test(arguments: [
        ("{--cuda-graph-bs: [1, 2]}", "--cuda-graph-bs-decode 1 2"),
        ("{--cuda-graph-max-bs: 8}", "--cuda-graph-max-bs-decode 8"),
        ("{--moe-dense-tp: 1}", "--moe-dense-tp-size 1"),
        ("{--prefill-round-robin-balance: true, --host: h}", "--host h"),
        (
            "{--enable-nsa-prefill-context-parallel: true, --nsa-prefill-cp-mode: in-seq-split}",
            "--enable-prefill-cp --cp-strategy zigzag"
        ),
        (
            "{--enable-nsa-prefill-context-parallel: true}",
            "--enable-prefill-cp --cp-strategy interleave"
        ),
        (
            "{--enable-nsa-prefill-context-parallel: true, --nsa-prefill-cp-mode: round-robin-split}",
            "--enable-prefill-cp --cp-strategy interleave"
        ),
        ("{--enable-dp-attention: true, --dp-size: 1}", "--attn-dp-size 1"),
        ("{--dp-size: 1}", "--dp-size 1"),
        (
            "{--disable-cuda-graph: true}",
            "--cuda-graph-backend-decode disabled --cuda-graph-backend-prefill disabled"
        ),
        ("{--ours: 3}", "--ours 3"),
    ])
    func `an old argument is translated for SGLang 0.5.23`(old: String, new: String) throws {
        #expect(try words(old) == new)
    }

    @Test func `the DP attention arguments are translated only from SGLang 0.5.22 on`() throws {
        let old = "{--dp-size: 1, --enable-dp-attention: true}"
        #expect(try words(old, "0.5.21") == "--dp-size 1 --enable-dp-attention")
        #expect(try words(old, "0.5.22") == "--attn-dp-size 1")
    }

    @Test func `a variable without effect is left out, but another value of it is refused`() throws
    {
        let on = try profile("{}", environment: "{SGLANG_ENABLE_SPEC_V2: 1, OTHER: 1}")
        #expect(try translated(on, "0.5.23").environment == [NamedValue("OTHER", "1")])
        let off = try profile("{}", environment: "{SGLANG_ENABLE_SPEC_V2: 0}")
        #expect(throws: DialectRefusal.self) { try translated(off, "0.5.23") }
    }

    @Test func `an argument without a translation is refused with the reason`() throws {
        let refused = #expect(throws: DialectRefusal.self) {
            try words("{--torchao-config: int8wo}")
        }
        #expect(refused?.description.contains("has no replacement for --torchao-config") == true)
        #expect(throws: DialectRefusal.self) {
            try words("{--nsa-prefill-cp-mode: \"{rank}\"}")
        }
    }

    @Test func `a version below the profile's range is refused, and a newer one causes a warning`()
        throws
    {
        let one = try profile("{}")
        #expect(throws: DialectRefusal.self) { try translated(one, "0.5.8") }
        #expect(try translated(one, "99").translations == [])
        #expect(one.dialectWarning(for: try #require(Version("99"))) != nil)
        #expect(one.dialectWarning(for: try #require(Version("0.5.23"))) == nil)
        let open = try profile("{}", sglang: ">=0.5.12")
        #expect(open.dialectWarning(for: Version(known: "99")) != nil)
        let own = try profile("{}", sglang: ">=99 <10000")
        #expect(own.dialectWarning(for: try #require(Version("99"))) == nil)
        #expect(throws: DialectRefusal.self) { try translated(own, "0.5.23") }
    }

    @Test(arguments: [
        (
            "{--disable-cuda-graph: true}",
            "--disable-decode-cuda-graph --disable-prefill-cuda-graph"
        ),
        ("{--enable-dp-attention: true, --dp-size: 1}", "--attn-dp-size 1"),
        ("{--tool-call-parser: glm45}", "--tool-call-parser glm"),
        ("{--tool-call-parser: glm47}", "--tool-call-parser glm47"),
        ("{--decode-attention-backend: nsa}", "--decode-attention-backend dsa"),
    ])
    func `an old argument is translated for SGLang 1.0 and its development builds`(
        old: String, new: String
    ) throws {
        for version in ["1.0.0.dev7+gabc", "1.0.0"] { #expect(try words(old, version) == new) }
    }

    @Test func `a version within the range of a profile is not translated`() throws {
        let own = try profile("{--disable-cuda-graph: true}", sglang: ">=0.5.14 <0.5.24")
        #expect(try translated(own, "0.5.23").translations == [])
    }

    @Test func `a new version needs only new data`() throws {
        let release = """

            versions:
              2.0:
                benchmark: sglang.measure
                changes:
                  - {renamed: --cuda-graph-bs-decode, to: --graph-sizes *}
                  - {renamed: STREAMS_PER_DEVICE, to: STREAMS *}
            """
        let table = try SGLang(SGLang.builtInText.replacing("\nversions:", with: release))
        let old = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
        let version = Version(known: "2.0")
        let new = try old.translated(old.roles[1], for: version, by: table)
        #expect(new.arguments.contains(Argument("--graph-sizes", ["1", "2", "3"])))
        #expect(new.environment["STREAMS"] == "32" && new.environment["STREAMS_PER_DEVICE"] == nil)
        #expect(
            old.withBenchmark(of: version, by: table).benchmark?.command.last == "sglang.measure")
    }

    @Test func `a range without an end does not prevent the translation`() throws {
        let own = try profile("{--cuda-graph-bs: 8}", sglang: ">=0.5.12")
        let new = try own.translated(own.roles[0], for: Version(known: "0.5.23"))
        #expect(new.arguments.contains(Argument("--cuda-graph-bs-decode", ["8"])))
    }

    @Test func `every argument that the newest parser has lost has a rule`() {
        let names = CommandGrammar.engines.map { Set($0.arguments.flatMap(\.names)) }
        let lost = Set(names.joined()).subtracting(names.last ?? [])
        #expect(!lost.isEmpty)
        #expect(lost.subtracting(SGLang.known.releases.flatMap(\.rules).flatMap(\.names)) == [])
    }
}
