// `init`, and what `check` and `render` make of its file on a machine that is no node.

import AgentRuntime
import Base
import EventLoop
import Testing

@testable import AgentCLI

@Suite struct InitCommandTests {
    private let directory: TemporaryDirectory
    private var file: String { "\(directory.path)/agent.yaml" }

    init() throws { directory = try TemporaryDirectory() }

    private func write(nodes: Int = 4, _ options: String = "") -> (ExitCode, Printed) {
        let names = (1...nodes).map { "admin@n\($0)=198.51.100.\($0)" }.joined(separator: " ")
        return runLine("init \(names) --model /data/glm --output \(file)\(options)")
    }

    @Test(arguments: 1...7) func `the file for any number of nodes is right, and tunes the hosts`(
        nodes: Int
    ) throws {
        let (code, printed) = write(nodes: nodes)
        #expect(code == .success, "\(printed.complaints)")
        #expect(runLine("check --config \(file)").1.out.contains("only the file was checked"))
        let text = try Files.text(file)
        #expect(text.contains("host_tuning: apply") && text.contains("ssh: admin@n1"))
        #expect(text.contains("fallback:") == (nodes >= 4))
        #expect(try Files.text("\(directory.path)/api-key").count == 65)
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
            file,
            with: Array(
                Files.text(file).replacing("cluster: glm", with: "cluster: glm\nfirewal: off").utf8)
        )
        let (code, printed) = runLine("check --config \(file)")
        #expect(
            code == .usage && printed.complaints.contains("agent.yaml:3:"), "\(printed.complaints)")
    }

    @Test func `the rendered scripts have the overrides of the file`() throws {
        _ = write()
        try Files.replace(
            file, with: Array((Files.text(file) + "overrides: {environment: {OUR_MARK: 7}}\n").utf8)
        )
        let (code, printed) = runLine("render \(file) --interface eth0 --node n3")
        #expect(
            code == .success && printed.out.contains("OUR_MARK=7")
                && printed.out.contains("198.51.100.3"), "\(printed.complaints)")
    }
}
