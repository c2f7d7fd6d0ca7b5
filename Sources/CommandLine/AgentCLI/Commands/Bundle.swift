// The file of `glm-agent why GROUP --bundle`: what a vendor asks for first in a bug report.

import Ascend
import Base
import ControlAPI
import Doctor
import Node
import Planning
import Profiles

/// Collects the sections of a bundle.
struct Bundle {
    private let control: ControlClient
    private let status: ClusterStatus
    private let screen = Screen(colour: false, now: currentWallTime())
    private var sections = "glm-agent \(programVersion)\n"
    /// Some versions of firmware and kernels look like addresses.
    private var versions: [String] = []

    /// `onProgress` gets the steps of the doctor, which takes some seconds.
    init(
        _ answer: WhyAnswer, from control: ControlClient, onProgress: @escaping (String) -> Void
    ) throws {
        let (status, screen) = (try control.status(), screen)
        self.control = control
        self.status = status
        let ranks = status.allGroups.first { $0.name == answer.group }?.ranks ?? []
        let nodes = (ranks.map(\.node) + [answer.lastFailure?.node].compactMap { $0 }).uniqued
        add("why") {
            WhyView(answer: answer, screen: screen, showsEvidence: true).text
                + answer.starts.text(on: screen)
        }
        for node in nodes { addVersions(of: node) }
        add("doctor") {
            let report: DoctorReport = try control.last("/v1/doctor", onProgress: onProgress)
            return DoctorView(doctorReport: report, screen: screen).text
        }
        add("status") { status.json.pretty }
        add("events") { try control.events().suffix(100).map { EventView().text(of: $0) }.text }
        add("profile") { try control.deployment().profile.yaml }
        for generation in [answer.lastFailure?.generation ?? answer.generation, answer.generation]
            .uniqued
        {
            for rank in ranks { addLog("\(answer.group).g\(generation).r\(rank.rank)") }
        }
        for node in (nodes + [status.leader ?? status.node]).uniqued {
            addLog(NodeID(node).agentLogName)
        }
    }

    var text: String {
        redacted(sections, hosts: status.members.map(\.address), versions: versions)
    }

    /// A lost node must not prevent the report about its loss.
    private mutating func add(_ title: String, _ content: () throws -> String) {
        sections += "\n===== \(title)\n"
        do { sections += try content() } catch { sections += "not available: \(error)\n" }
    }

    private mutating func addLog(_ name: String) {
        add("log of \(name)") { [control] in
            var log = ""
            try control.stream(
                controlPath("/v1/logs", ["shard": name, "lines": "300"]), onText: { log += $0 })
            return log
        }
    }

    private mutating func addVersions(of node: String) {
        var found: [(name: String, version: String?)] = []
        add("versions on \(node)") { [control] in
            let answer: InventoryAnswer = try control.get(
                controlPath("/v1/inventory", ["node": node]))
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
