// Tests `glm-agent doctor` without an agent on the simulated node.

import Base
import Doctor
import EventLoop
import PretendNode
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite(.serialized)
struct DoctorCommandTests {
    @Test func `a result that is not fresh is shown with its age`() throws {
        let report = try DoctorReport(json: [
            "findings": [], "failed_groups": [], "unexamined": [],
            "reused": [["node": "a", "subject": "inventory", "age_seconds": 7]],
        ])
        let text = DoctorView(doctorReport: report).text
        #expect(text.contains("not fresh: the inventory of a is up to 7 s old"))
    }

    @Test func `the output shows every check, and a remedy for each finding`() throws {
        let node = try PretendNode(["alarm": "5 6", "processes": "4711:4:58953:python3"])
        let (code, printed) = runLine("doctor --root \(node.directory) --model /data/glm-5.1")
        #expect(code == .notReady)
        let lines = printed.out.split(separator: "\n").map(String.init)
        #expect(
            (0...15).allSatisfy { number in
                lines.contains { $0.hasPrefix("  ") && $0.contains(" \(number)  ") }
            })
        #expect(lines.contains("error [1] a3-3, die 4: held by process 4711 (python3)"))
        let ill = try #require(lines.firstIndex { $0.hasPrefix("error [8] a3-3, die 5: health") })
        #expect(lines[ill + 1].hasPrefix("    drain the node, and reset the die: npu-smi"))
        let sum = try #require(lines.firstIndex { $0.hasPrefix("3 errors") })
        #expect(sum > ill && lines[sum + 1].hasPrefix("      CHECK "), "the table is the last")
    }

    @Test func `a foreign engine with one process for each die is one finding`() throws {
        let processes = (0..<16).map { "\(100 + $0):\($0):58953:sglang" }.joined(separator: " ")
        let node = try PretendNode(["processes": processes])
        let text = runLine("doctor --root \(node.directory)").1.out
        let held = text.split(separator: "\n").filter { $0.contains("held by") }
        #expect(held == ["error [1] a3-3, dies 0-15: held by 16 processes (sglang)"])
        #expect(text.contains("ps -fp 100,101,"))
    }

    @Test func `a finding that several nodes share appears once with their names`() throws {
        func finding(_ node: String?, _ evidence: String, dies: [JSONValue] = []) -> JSONValue {
            [
                "check": 13, "severity": "warning", "node": JSONValue(node), "dies": .array(dies),
                "evidence": .string(evidence), "remedy": "set it",
            ]
        }
        let doctorReport: JSONValue = [
            "findings": [
                finding("node-1", "vm.swappiness is 60"), finding("node-2", "governor"),
                finding("node-2", "vm.swappiness is 60"),
                finding("node-3", "vm.swappiness is 60", dies: [4]),
                finding(nil, "governor"),
            ],
            "failed_groups": ["decode-0"], "unexamined": [], "reused": [],
        ]
        let text = DoctorView(doctorReport: try DoctorReport(json: doctorReport)).text
        #expect(
            text.hasPrefix(
                """
                warning [13] node-1, node-2: vm.swappiness is 60
                    set it
                warning [13] node-2: governor
                    set it
                warning [13] node-3, die 4: vm.swappiness is 60
                    set it
                warning [13] governor
                    set it

                decode-0 has failed: `glm-agent why decode-0` shows the cause and what to do

                4 warnings

                """), "\(text)")
        #expect(text.contains("  13  kernel settings             warning  4 findings\n"), "\(text)")
    }

    @Test func `a finding that several checks share appears once but counts for each check`() throws {
        func finding(_ check: JSONValue, _ node: String) -> JSONValue {
            [
                "check": check, "severity": "unknown", "node": .string(node), "dies": [],
                "evidence": "npu-smi is not installed", "remedy": "install it",
            ]
        }
        let doctorReport: JSONValue = [
            "failed_groups": [], "unexamined": [], "reused": [],
            "findings": [
                finding(1, "node-1"), finding(1, "node-2"), finding(5, "node-1"),
                finding(8, "node-1"), finding(8, "node-2"),
            ],
        ]
        let text = DoctorView(doctorReport: try DoctorReport(json: doctorReport)).text
        #expect(
            text.hasPrefix(
                """
                unknown [1, 8] node-1, node-2: npu-smi is not installed
                    install it
                unknown [5] node-1: npu-smi is not installed
                    install it

                3 not known

                """), "\(text)")
    }

    @Test func `a healthy node is no error, but unknown results can be treated as errors`() throws {
        let node = try PretendNode()
        let (code, printed) = runLine("doctor --json --root \(node.directory)")
        #expect(code == .success)
        let json = try JSONValue(parsing: printed.out)
        #expect(json["checks"]?.arrayValue?.count == 16)
        #expect(json["checks"]?[8]?["state"] == "ok" && json["checks"]?[3]?["state"] == "unknown")
        #expect(runLine("doctor --strict --root \(node.directory)").0 == .notReady)
    }

    @Test func `a hypervisor is reported`() throws {
        let node = try PretendNode(["machine": "QEMU"])
        let (code, printed) = runLine("doctor --json --root \(node.directory)")
        #expect(code == .success)
        let machine = (try JSONValue(parsing: printed.out)["findings"]?.arrayValue ?? [])
            .filter { $0["check"]?.integerValue == 13 }.compactMap { $0["evidence"]?.stringValue }
        #expect(machine.contains("this is a virtual machine (qemu)"))
    }

    @Test(arguments: [
        ("npu-smi", 3, "nonsense"), ("hccn_tool", 3, "nonsense"), ("npu-smi", 20_000, "2048 lines"),
    ])
    func `output of a tool that makes no sense is one line for each question`(
        tool: String, length: Int, evidence: String
    ) throws {
        let node = try PretendNode()
        let script = "#!/bin/sh\nprintf 'nonsense \\033[2J\\377\\n'; seq \(length)\n"
        let places = ["bin", "Ascend/driver/tools"].map {
            "\(node.directory)/usr/local/\($0)/\(tool)"
        }
        for path in places where Files.exists(path) {
            try Files.replace(path, with: Array(script.utf8), permissions: 0o755)
        }
        let (_, printed) = runLine("doctor --root \(node.directory) --model /data/glm-5.1")
        let lines = printed.out.split(separator: "\n").filter { $0.contains(evidence) }
        // Without its table, npu-smi gets no further question. hccn_tool gets four for each die.
        #expect(lines.count == (tool == "npu-smi" ? 1 : 4), "\(printed.out)")
        #expect(lines.allSatisfy { $0.contains(tool) && $0.count < 200 })
        #expect(!printed.out.contains("\u{1B}"))
    }

    @Test func `without npu-smi the checks of the dies have an unknown result`() throws {
        let node = try PretendNode(["npu_smi": "missing"])
        let (code, printed) = runLine("doctor --json --root \(node.directory)")
        #expect(code == .notReady, "there are dies, and nobody could look at them")
        let json = try JSONValue(parsing: printed.out)
        for check in [1, 5, 6, 8] {
            #expect(json["checks"]?[check]?["state"] == "unknown", "check \(check)")
        }
        #expect(json["worst"] != "error" && json["unexamined"] == ["a3-3"])
    }

    @Test(arguments: ["doctor --root /no/such/place", "doctor --root . --model weights"])
    func `a wrong root directory is an error in the command line`(line: String) {
        #expect(runLine(line).0 == .usage)
    }
}
