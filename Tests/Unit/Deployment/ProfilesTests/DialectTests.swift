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
        ("{--enable-nsa-prefill-context-parallel: true}", "--enable-prefill-cp --cp-strategy interleave"),
        (
            "{--enable-nsa-prefill-context-parallel: true, --nsa-prefill-cp-mode: round-robin-split}",
            "--enable-prefill-cp --cp-strategy interleave"
        ),
        ("{--enable-dp-attention: true, --dp-size: 1}", "--attn-dp-size 1"),
        ("{--dp-size: 1}", "--dp-size 1"),
        ("{--disable-cuda-graph: true}", "--cuda-graph-backend-decode disabled --cuda-graph-backend-prefill disabled"),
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

    @Test(arguments: ["0.5.16", "0.5.20", "0.5.22", "0.5.23", "0.0.0.dev22278"])
    func `a misfit names the versions and a profile that fit`(text: String) throws {
        let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms-2026-12")
        let mixed = "16p-in3k5-out1k5-50ms-2026-12"
        let other = ["0.5.16": "1p1d-32p-in64k-out1k-50ms", "0.5.20": mixed, "0.5.22": mixed][text]
        let remedy = other.map { "use SGLang 0.5.23 to 1.0.1, or the profile glm-5.1-w4a8-\($0)" }
        #expect(profile.misfit(with: Version(known: text))?.remedy == remedy)
    }

    @Test func `a variable without effect is left out, and another value of it stays`() throws {
        let on = try profile("{}", environment: "{SGLANG_ENABLE_SPEC_V2: 1, OTHER: 1}")
        #expect(try translated(on, "0.5.23").environment == [NamedValue("OTHER", "1")])
        let off = try profile("{}", environment: "{SGLANG_ENABLE_SPEC_V2: 0}")
        #expect(try translated(off, "0.5.23").environment["SGLANG_ENABLE_SPEC_V2"] == "0")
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

    @Test func `a version below the profile's range or above the known ones causes only a warning`() throws {
        let one = try profile("{}")
        #expect(try translated(one, "0.5.8").translations == [])
        #expect(one.dialectWarning(for: Version(known: "0.5.8"))?.contains("is older") == true)
        #expect(try translated(one, "99").translations == [])
        #expect(one.dialectWarning(for: try #require(Version("99"))) != nil)
        #expect(one.dialectWarning(for: try #require(Version("0.5.23"))) == nil)
        let open = try profile("{}", sglang: ">=0.5.12")
        #expect(open.dialectWarning(for: Version(known: "99")) != nil)
        let own = try profile("{}", sglang: ">=99 <10000")
        #expect(own.dialectWarning(for: try #require(Version("99"))) == nil)
        #expect(own.dialectWarning(for: Version(known: "0.5.23")) != nil)
    }

    @Test(arguments: [
        ("{--disable-cuda-graph: true}", "--disable-decode-cuda-graph --disable-prefill-cuda-graph"),
        ("{--enable-dp-attention: true, --dp-size: 1}", "--attn-dp-size 1"),
        ("{--tool-call-parser: glm45}", "--tool-call-parser glm"),
        ("{--tool-call-parser: glm47}", "--tool-call-parser glm47"),
        ("{--decode-attention-backend: nsa}", "--decode-attention-backend dsa"),
    ])
    func `an old argument is translated for SGLang 1.0 and its development builds`(old: String, new: String) throws {
        for version in ["1.0.0.dev7+gabc", "1.0.0"] { #expect(try words(old, version) == new) }
    }

    @Test func `a version within the range of a profile is not translated`() throws {
        let own = try profile("{--disable-cuda-graph: true}", sglang: ">=0.5.14 <0.5.24")
        #expect(try translated(own, "0.5.23").translations == [])
    }

    @Test(arguments: ["0.0.0.dev0", "0.1.dev9+gabc", "0.5.24.dev3", "0.5.21+npu", "7.0"])
    func `a version that is no known release refuses nothing`(version: String) throws {
        let arguments = "{--torchao-config: a, --api-key: k, --tokenizer-worker-num: 2}"
        #expect(try words(arguments, version).contains("--torchao-config a"))
    }

    @Test(arguments: [
        ("--cuda-graph-bs --cuda-graph-bs-decode", "{--cuda-graph-bs: 8}", "--cuda-graph-bs 8"),
        ("--cuda-graph-bs-decode", "{--cuda-graph-bs: 8}", "--cuda-graph-bs-decode 8"),
        ("--other", "{--cuda-graph-bs: 8, --torchao-config: a}", "--cuda-graph-bs 8 --torchao-config a"),
        (
            "--dp-size --attn-dp-size --enable-dp-attention",
            "{--dp: 1, --enable-dp-attention: true}", "--dp 1 --enable-dp-attention"
        ),
        (
            "--dp-size --attn-dp-size --enable-dp-attention-more",
            "{--dp-size: 1, --enable-dp-attention: true}", "--attn-dp-size 1"
        ),
        (
            "--cuda-graph-backend-decode --cuda-graph-backend-prefill",
            "{--disable-cuda-graph: true}",
            "--cuda-graph-backend-decode disabled --cuda-graph-backend-prefill disabled"
        ),
        ("--tool-call-parser glm glm45", "{--tool-call-parser: glm45}", "--tool-call-parser glm45"),
        ("--tool-call-parser glm", "{--tool-call-parser: glm45}", "--tool-call-parser glm"),
    ])
    func `only an argument that the installed parser lacks is translated`(
        parser: String, old: String, new: String
    ) throws {
        let one = try profile(old)
        let role = try one.translated(one.roles[0], into: .parser(Argument.list(parser.words)))
        #expect(role.arguments == Argument.list(new.words))
    }

    @Test(arguments: ProfileCatalog.names)
    func `each recorded parser accepts a published profile in its dialect`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        for grammar in CommandGrammar.engines where profile.sglang?.isAbove(grammar.version) != true {
            let flags = grammar.arguments.flatMap { row in
                row.names.map { Argument($0, row.values) }
            }
            for role in profile.roles {
                let new = try profile.translated(role, into: .parser(flags)).arguments
                #expect(new.compactMap { grammar.refusal(of: $0.flag) } == [], "\(grammar.version)")
                #expect(new.usesDPAttention == profile.arguments(of: role).usesDPAttention)
            }
        }
    }

    @Test func `the next recorded parser lacks every argument that a release refuses`() throws {
        for release in SGLang.known.releases {
            let grammar = try #require(CommandGrammar.engines.first { $0.version >= release.version })
            for rule in release.rules where rule.action == .refused {
                for known in grammar.arguments
                where known.names.contains(where: rule.names.contains) {
                    let values = try #require(rule.condition, "\(known.names)")
                    #expect(!known.values.isEmpty && !values.contains(where: known.values.contains))
                }
            }
        }
    }

    @Test func `a MemFabric that is newer than the known ones has no limit of decode ranks`() {
        #expect(MemFabric.behaviour(of: Version("1.3.0")).decodeRankLimit == 64)
        #expect(MemFabric.behaviour(of: Version("9.0")).decodeRankLimit == nil)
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
        #expect(old.withBenchmark(of: version, by: table).benchmark?.command.last == "sglang.measure")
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
