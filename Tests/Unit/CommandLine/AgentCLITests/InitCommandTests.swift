// `init`, and what `check` and `render` make of its file on a machine that is no node.

import AgentRuntime
import Ascend
import Base
import EventLoop
import Profiles
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Fleet
@testable import Shell

private let fourPrefills = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"

@Suite struct InitCommandTests {
    private let directory: TemporaryDirectory
    private var file: String { "\(directory.path)/agent.yaml" }

    init() throws { directory = try TemporaryDirectory() }

    private func write(nodes: Int = 4, _ options: String = "") -> (ExitCode, Printed) {
        let names = (1...nodes).map { "admin@n\($0)=198.51.100.\($0)" }.joined(separator: " ")
        return runLine("init \(names) --ssh false --model /data/glm --output \(file)\(options)")
    }

    @Test(arguments: 1...9) func `the file for any number of nodes is right, and tunes the hosts`(nodes: Int) throws {
        let (code, printed) = write(nodes: nodes)
        #expect(code == .success, "\(printed.complaints)")
        #expect(runLine("check --config \(file)").1.out.contains("only the file was checked"))
        let text = try Files.text(file)
        #expect(text.contains("host_tuning: apply") && text.contains("ssh: admin@n1"))
        #expect(text.contains("fallback:") == (nodes >= 4))
        #expect(try Files.text("\(directory.path)/api-key").count == 65)
    }

    @Test(arguments: [
        ("glm_moe_dsa W4A8 W8A8", "/data/m", "GLM-5.1"),
        ("glm_moe_dsa W8A8", "/data/glm-5.3", "GLM-5.1"),
        ("glm_moe_dsa \"shared\" W4A8 W8A8", "/data/m", "GLM-5.2"),
        ("glm_moe_dsa \"shared\" W8A8", "/data/m", "GLM-5.3"),
        ("glm_moe_dsa \"shared\" W8A8", "/data/GLM5.2", "GLM-5.2"),
        ("glm_moe_dsa \"shared\" W8A8", "/data/GLM-5___2-w8a8", "GLM-5.2"),
        ("", "/data/GLM-5.3-w8a8", "GLM-5.3"),
        ("", "/data/GLM-5.3-Flash-w8a8", "GLM-5.3-Flash"),
        ("glm5_next W8A8", "/data/glm-5.3", "GLM-5.3-Flash"),
    ])
    func `the configuration tells the model, then the path, then the quantization`(
        words: String, path: String, model: String
    ) {
        let advice = ProfileAdvice(facts: facts(of: words), modelPath: path)
        #expect(Set(advice.profiles(for: 4).map(\.model)) == [model])
    }

    @Test(arguments: [
        ("0.5.16", "1p1d-32p-in64k-out1k-50ms"), ("0.5.22", "16p-in3k5-out1k5-50ms-2026-12"),
        ("1.0.1", "1p1d-32p-in64k-out1k-50ms-2026-12"),
    ])
    func `the suggested profile fits the installed SGLang, and the others are listed apart`(
        text: String, name: String
    ) throws {
        let advice = ProfileAdvice(facts: SiteFacts(versions: [try #require(Version(text))]), modelPath: "/glm-5.1")
        #expect(advice.profiles(for: 4).first?.name == "glm-5.1-w4a8-\(name)")
        let line = "in64k-out1k-50ms-2026-12 needs SGLang 0.5.23 to 1.0.1"
        #expect(advice.misfits(for: 4).text.contains(line) == (text != "1.0.1"))
    }

    @Test(
        arguments: [
            (8, "", "groups: {prefill: 2, decode: 2}", "no NPU has run it"),
            (9, " --second-groups no", nil, "idle: 5 spare nodes"),
            (2, " --profile glm-5.3-w8a8-8p", "groups: {mixed: 2}", "no answer until it is back"),
            (6, "", nil, "idle: 2 spare nodes"),
            (4, " --second-groups yes", "groups: {mixed: 2}", "16p-in3k5"),
            (4, "", nil, "2 mixed groups instead of 1"),
            (5, " --profile glm-5.1-w4a8-16p-in3k5-out1k5-50ms", "groups: {mixed: 2}", "idle: 1 spare node"),
            (6, " --profile \(fourPrefills)", nil, "2 prefill groups instead of 4, 2 decode groups instead of 1"),
            (7, " --profile \(fourPrefills) --second-groups yes", "groups: {prefill: 3, decode: 2}", "3P2D"),
            (8, " --profile \(fourPrefills)", "groups: {prefill: 4, decode: 2}", "requests fail for seconds"),
        ] as [(Int, String, String?, String)])
    func `second groups are offered with their price, and are the default on idle nodes`(
        nodes: Int, options: String, setting: String?, words: String
    ) throws {
        let (code, printed) = write(nodes: nodes, options)
        #expect(code == .success && printed.out.contains(words), "\(printed.out)\(printed.complaints)")
        #expect(try Files.text(file).split(separator: "\n").first { $0.hasPrefix("groups") } == setting?[...])
        #expect(runLine("render \(file) --interface eth0 --node n1").0 == .success)
    }

    @Test func `second groups that do not fit are an error`() {
        #expect(write(nodes: 1, " --second-groups yes").0 == .usage && !Files.exists(file))
    }

    @Test(
        arguments: [
            ("1.0.8", "the end of prefill-0 restarts all groups"), ("1.1.4", nil), ("1.5.0", nil),
            ("1.3.0", "each restart of a decode group replaces the prefill groups"),
        ] as [(String, String?)])
    func `what restarts in spite of second groups is told, with a better version`(version: String, words: String?)
        throws
    {
        let choice = LayoutChoice(
            published: try publishedProfile(fourPrefills), nodes: 6, hasFallback: false, memfabric: Version(version))
        let remarks = choice.remarks(on: try #require(choice.second).profile).filter { $0.contains("MemFabric") }
        #expect(remarks.count == (words == nil ? 0 : 1))
        #expect(remarks.allSatisfy { $0.contains(words ?? "") && $0.contains("memfabric-hybrid 1.5.0") })
        #expect(choice.text(on: Screen()).contains("for seconds") == (version != "1.0.8"))
    }

    @Test(arguments: [("1.3.0", false), ("1.5.0", true)])
    func `second groups are offered only if MemFabric can connect their ranks`(version: String, fits: Bool) throws {
        let profile = try publishedProfile("glm-5.1-w4a8-1p1d-48p-in65k-out1k5-prefix100-33ms")
        #expect((SecondGroups(for: profile, on: 12, memfabric: Version(version)) != nil) == fits)
    }

    @Test func `the fallback of GLM-5.2 answers to the name of the wanted profile`() throws {
        #expect(write(" --profile glm-5.2-w4a8-3p1d-32p-in16k-out1k-50ms").0 == .success)
        #expect(try Files.text(file).contains("fallback: [glm-5.2-w4a8-8p"))
        let (code, printed) = runLine("check --config \(file)")
        #expect(code == .success && !printed.complaints.contains("model name"), "\(printed.complaints)")
    }

    @Test func `a profile for other weights gets warnings`() throws {
        let advice = ProfileAdvice(facts: facts(of: "glm_moe_dsa W4A8"), modelPath: "/m")
        #expect(advice.doubts(about: try publishedProfile("glm-5.3-w8a8-8p")).count == 2)
    }

    @Test func `a script gets no file without a key unless it asks for one`() {
        let names = (1...4).map { "n\($0)=198.51.100.\($0)" }.joined(separator: " ")
        let (code, printed) = runLine("init \(names) --ssh false --model /glm-5.3 --output \(file)")
        #expect(code == .failure && !Files.exists(file))
        for text in ["was not examined", "such as glm-5.3-w8a8-16p", "--keyless"] {
            #expect(printed.complaints.contains(text))
        }
    }

    @Test(arguments: [" --keyless", " --profile glm-5.3-w8a8-1p1d-32p --keyless"])
    func `the output and the file say that no key is demanded`(option: String) throws {
        #expect(write(option).1.out.contains("demands no key"))
        let text = try Files.text(file)
        #expect(text.contains("demands no key") && text.contains("\napi_key_file: none\n"))
        #expect(!Files.exists("\(directory.path)/none"))
    }

    @Test func `a profile whose router has no key does not give the key up`() {
        #expect(write(" --profile glm-5.3-w8a8-1p1d-32p").0 == .failure && !Files.exists(file))
    }

    @Test func `the firewall is on, and git ignores the secrets beside its earlier patterns`() throws {
        try Files.replace("\(directory.path)/.gitignore", with: Array("*.log".utf8))
        _ = write()
        #expect(try Files.text(file).contains("firewall: apply"))
        #expect(try Files.text("\(directory.path)/.gitignore") == "*.log\n/api-key\n/secret\n/webhooks.yaml\n/*.key\n")
    }

    @Test func `an existing file stays`() throws {
        _ = write(" --firewall yes --endpoint 198.51.100.100")
        #expect(write().0 == .usage)
        let text = try Files.text(file)
        #expect(text.contains("firewall: apply") && text.contains("endpoint: 198.51.100.100:6688"))
    }

    @Test func `a mistake in the file has its line`() throws {
        _ = write()
        try Files.replace(
            file, with: Array(Files.text(file).replacing("cluster: glm", with: "cluster: glm\nfirewal: off").utf8)
        )
        let (code, printed) = runLine("check --config \(file)")
        #expect(code == .usage && printed.complaints.contains("agent.yaml:3:"), "\(printed.complaints)")
    }

    @Test func `the rendered scripts have the overrides of the file`() throws {
        _ = write()
        try Files.replace(file, with: Array((Files.text(file) + "overrides: {environment: {OUR_MARK: 7}}\n").utf8))
        let (code, printed) = runLine("render \(file) --interface eth0 --node n3")
        #expect(
            code == .success && printed.out.contains("OUR_MARK=7")
                && printed.out.contains("198.51.100.3"), "\(printed.complaints)")
    }
}

private func facts(of marks: String) -> SiteFacts {
    let words = marks.split(separator: " ").map(String.init)
    var whole = ModelAsWhole()
    (whole.modelType, whole.sharesIndexer) = (words.first, words.contains("\"shared\""))
    whole.quantizations = words.filter { $0.hasPrefix("W") }
    var (contents, facts) = (ModelContents(), SiteFacts())
    contents.whole = whole
    facts.directories = [("node-1", contents)]
    return facts
}
