// The text output of `glm-agent inventory`: one line per die, the installed software, the settings of the host, and
// everything that could not be determined, with the reason.

import Ascend
import Base
import Shell

/// An inventory as lines of text.
struct InventoryView {
    let inventory: NodeInventory
    var screen = Screen()

    var text: String {
        let gaps = Self.gaps(in: inventory.json).uniqued.map { "  " + $0 }
        let unknown = gaps.isEmpty ? [] : ["NOT KNOWN"] + gaps
        return paragraphs([heading], dies, holders, software, host, weights, unknown)
    }

    private var heading: String {
        let place = inventory.place.map {
            ", server \($0.serverIndex) of super pod \($0.superPodID)"
        }
        let release = inventory.kernel.release.value.map { ", kernel \($0)" }
        return inventory.hostName + (place ?? "") + (release ?? "")
    }

    // MARK: - Dies

    private var dies: [String] {
        guard let dies = inventory.dies.value else { return [] }
        var table = Table("DIE#", "CARD#", "CHIP#", "HEALTH", "HBM MB#", "°C#", "VNIC", "ADDRESS", "TLS", "PROCESSES")
        for die in dies {
            let vnic = die.fabric.vnic.value
            table.add(
                die.id, die.address.card, die.address.chip, health(of: die),
                Table.Cell(
                    die.memory.map { "\($0.usedMegabytes)" } ?? "?", die.isAtBaseline == false ? .attention : .plain),
                die.temperatureCelsius.map(String.init) ?? "?",
                Table.Cell(vnic?.link.description ?? "?", vnic?.link == .up ? .plain : .attention),
                vnic?.address ?? "", die.fabric.isTLSEnabled.value.map { $0 ? "on" : "off" } ?? "?",
                die.processes.map { "\($0.processID)" }.joined(separator: " "))
        }
        return screen.lines(table)
    }

    private func health(of die: Die) -> Table.Cell {
        let codes = (die.errorCodes.value ?? []).map { " " + $0 }.joined()
        return Table.Cell(die.health.description + codes, die.health == .ok ? .good : .bad)
    }

    private var holders: [String] {
        guard let holders = inventory.holders.value, !holders.isEmpty else { return [] }
        var table = Table("HOLDER#", "NAME", "DEVICE FILES", "COMMAND")
        for holder in holders {
            table.add(holder.processID, holder.name, holder.devices.joined(separator: " "), holder.commandLine)
        }
        return screen.lines(table)
    }

    // MARK: - Software and host

    private var software: [String] {
        var table = Table("SOFTWARE", "VERSION", "WHERE")
        let software = inventory.software
        let facts = [
            ("driver", software.driver), ("firmware", software.firmware),
            ("npu-smi", inventory.toolVersion), ("HCCL", software.hccl), ("NNAL", software.nnal),
        ]
        for (name, version) in facts {
            table.add(name, version.value ?? "?")
        }
        if software.cann.isEmpty { table.add("CANN", "none found") }
        for installation in software.cann {
            table.add("CANN", installation.version.value ?? "?", installation.home)
        }
        for package in software.python.value ?? [] {
            table.add(package.name, package.version ?? "not installed")
        }
        return screen.lines(table)
    }

    private var host: [String] {
        var table = Table("HOST", "")
        for link in inventory.interfaces {
            let state = link.isUp ? "" : " (down)"
            table.add(link.name + state, link.addresses.joined(separator: " "))
        }
        let kernel = inventory.kernel
        let firewall = inventory.firewall
        let settings = [
            ("firewall", firewall.running.joined(separator: " ")),
            ("firewall at boot", firewall.startingAtBoot.joined(separator: " ")),
            ("/dev/shm", inventory.sharedMemoryBytes.value.map(gigabytes) ?? "?"),
            ("open files", limit(inventory.openFiles)),
            ("locked memory", limit(inventory.lockedMemory)),
            ("governor", kernel.governors.value?.joined(separator: " ") ?? "?"),
            ("huge pages", kernel.transparentHugePages.value ?? "?"),
            ("reserved ports", list(kernel.reservedPorts.value ?? [])),
            ("ephemeral ports", kernel.ephemeralPorts.value?.description ?? "?"),
        ]
        for (name, value) in settings where !value.isEmpty {
            table.add(name, value)
        }
        for parameter in kernel.parameters {
            table.add(parameter.name, parameter.value ?? "-")
        }
        return screen.lines(table)
    }

    private var weights: [String] {
        guard let weights = inventory.weights.value else { return [] }
        let hash = weights.configurationHash.value ?? "?"
        return [
            "\(weights.path): \(weights.files.count) files, \(gigabytes(weights.totalBytes))",
            "  config.json \(hash)",
        ]
    }

    private func limit(_ fact: Fact<ResourceLimit>) -> String {
        fact.value.map { $0.soft.map(String.init) ?? "unlimited" } ?? "?"
    }

    private func list(_ ranges: [PortRange]) -> String {
        ranges.isEmpty ? "none" : ranges.map(\.description).joined(separator: " ")
    }

    private func gigabytes(_ bytes: Int) -> String {
        decimal(Double(bytes) / Double(1 << 30), digits: 1) + " GiB"
    }

    // MARK: - Missing values

    /// Every missing value with its reason, except values that were not requested.
    private static func gaps(in json: JSONValue) -> [String] {
        guard let members = json.objectValue else { return (json.arrayValue ?? []).flatMap(gaps) }
        guard let gap = try? Gap(json: json) else { return members.flatMap { gaps(in: $0.value) } }
        let remedy = gap.complaint.map { "; \($0.remedy)" } ?? ""
        return gap.kind == .notAsked ? [] : [gap.description + remedy]
    }
}
