// The file of `why GROUP --bundle` and `drill all`: what a vendor asks for first in a bug report.

import Ascend
import Base
import ControlAPI
import Diagnosis
import Doctor
import EventLoop
import Node
import Planning
import Profiles
import Shell

extension OptionSpec {
    static let rawLogs: OptionSpec = OptionSpec(
        "raw-logs", "keep the whole text of the logs in the file; it may have prompts and answers")
}

/// Collects the sections of a bundle.
struct Bundle {
    private let control: ControlClient
    private var status: ClusterStatus
    private let screen = Screen(colour: false, now: currentWallTime())
    private var sections: String = ""
    /// Some versions of firmware and kernels look like addresses.
    private var versions: [String] = []

    /// `status` only names the nodes and the groups. No section shows it.
    init(from control: ControlClient, status: ClusterStatus, hasRawLogs: Bool) {
        var client: ControlClient = control
        client.isRedacted = !hasRawLogs
        self.control = client
        self.status = status
    }

    /// Adds what the cluster knows about these groups, their nodes and the named nodes. `onProgress` gets the steps of
    /// the doctor, which takes some seconds.
    mutating func collect(groups: [String], nodes named: [String] = [], onProgress: @escaping (String) -> Void) {
        let (control, screen) = (control, screen)
        let current = Result { try control.status() }
        if case .success(let current) = current { status = current }
        var (nodes, logs) = (named, [String]())
        for group in groups {
            let ranks = status.allGroups.first { $0.name == group }?.ranks ?? []
            nodes += ranks.map(\.node)
            add("why \(group)") {
                let answer = try control.why(group)
                nodes += [answer.lastFailure?.node].compactMap { $0 }
                for generation in [answer.lastFailure?.generation, answer.generation] {
                    guard let generation else { continue }
                    logs += ranks.map { "\(group).g\(generation).r\($0.rank)" }
                }
                return WhyView(answer: answer, screen: screen, showsEvidence: true).text
                    + answer.starts.text(on: screen)
            }
        }
        for node in nodes.uniqued { addVersions(of: node) }
        add("doctor") {
            let report: DoctorReport = try control.last("/v1/doctor", onProgress: onProgress)
            return DoctorView(doctorReport: report, screen: screen).text
        }
        add("status") { try current.get().json.pretty }
        add("events") { try control.events().suffix(100).map { EventView().text(of: $0) }.text }
        add("profile") { try control.deployment().profile.yaml }
        for name in logs.uniqued { addLog(name, redaction: Redaction.log) }
        for node in (nodes + [status.leader ?? status.node]).uniqued {
            addLog(NodeID(node).agentLogName, redaction: AgentLogRedaction.log)
        }
    }

    /// Writes the sections so far, with addresses and secrets replaced.
    func write(to path: String) throws {
        let body: String = control.isRedacted ? sections.replacing(hiddenEngineText, with: "<cut>") : sections
        let text: String =
            "glm-agent \(programVersion)\n\(contents)"
            + redacted(body, hosts: status.members.map(\.address), versions: versions)
        do throws(UVError) {
            try Files.replace(path, with: Array(text.utf8), permissions: 0o600)
        } catch {
            throw CommandFailure(
                "\(path) cannot be written: \(error.message)",
                whatToDo: "Name another file with --output.", exitCode: .failure)
        }
    }

    func advice(for path: String) -> String { "Wrote \(path).\n\(contents)Read it before you publish it.\n" }

    /// What the file has, and what it lacks.
    private var contents: String {
        let logs: String =
            control.isRedacted
            ? """
            Prompts and answers are left out: of the logs, only known phrases, numbers and names of code stay.
            <cut:N> stands for N other bytes. The same command with --raw-logs keeps them.
            """
            : "The logs are whole (--raw-logs). They may have prompts and answers, also as numbers of tokens."
        return "Addresses and secrets are replaced. Node names and paths are not.\n\(logs)\n"
    }

    /// The reason of a restart may quote an engine. The events have it without that text.
    mutating func addDrill(_ title: String, result: String, restartReason: String?) {
        let quoted: String = control.isRedacted ? restartReason ?? "" : ""
        add(title) { quoted.isEmpty ? result : result.replacing(quoted, with: "see the events") }
    }

    /// A lost node must not prevent the report about its loss.
    mutating func add(_ title: String, _ content: () throws -> String) {
        sections += "\n===== \(title)\n"
        do { sections += try content() } catch { sections += "not available: \(error)\n" }
    }

    private mutating func addLog(_ name: String, redaction: (String) -> String) {
        add("log of \(name)") { [control] in
            var log = ""
            try control.stream(controlPath("/v1/logs", ["shard": name, "lines": "300"]), onText: { log += $0 })
            return control.isRedacted ? redaction(log) : log
        }
    }

    private mutating func addVersions(of node: String) {
        var found: [(name: String, version: String?)] = []
        add("versions on \(node)") { [control] in
            let answer: InventoryAnswer = try control.get(controlPath("/v1/inventory", ["node": node]))
            found = try control.reading { try NodeInventory(json: answer.inventory) }.versions
            return found.map { "\($0.name): \($0.version ?? "not known")".printable }.text
        }
        versions += found.compactMap(\.version)
    }
}

extension NodeInventory {
    fileprivate var versions: [(name: String, version: String?)] {
        var all: [(name: String, version: String?)] = [
            ("kernel", kernel.release.value), ("driver", software.driver.value),
            ("firmware", software.firmware.value), ("CANN", software.cann.first?.version.value),
            ("HCCL", software.hccl.value), ("NNAL", software.nnal.value),
        ]
        if let image { all.append(("image ID", image.value?.id)) }
        guard let packages = software.python.value else { return all + [("sglang", nil)] }
        return all + packages.map { ($0.name, $0.version) }
    }
}
