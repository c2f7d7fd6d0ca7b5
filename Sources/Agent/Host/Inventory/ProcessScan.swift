// Scans /proc once for two facts: the processes that have an NPU's device file open, and running firewall daemons.
// npu-smi lists only processes with memory on a die, often without a name. But as long as any process has such a file
// open, the driver refuses a reset, and a new engine cannot start.

import Ascend
import Base
import EventLoop
import Glibc

/// The result of one scan.
struct ProcessScan: Sendable {
    let holders: Fact<[DeviceHolder]>
    /// The names of firewall daemons, sorted.
    let firewalls: [String]

    /// The device files that every NPU program opens besides those of the dies.
    static let managerDevices: Set<String> = [
        "davinci_manager", "devmm_svm", "devmm_svm_agent", "dvpp_cmdlist", "hisi_hdc",
    ]

    /// These tools open a manager device while they run. Most likely this inventory started them.
    private static let askingTools: Set<String> = ["npu-smi", "hccn_tool"]

    init(_ files: NodeFiles) {
        var holders: [DeviceHolder] = []
        var firewalls: Set<String> = []
        var hidden = 0
        let entries = files.names("/proc")
        for processID in ProcessTable.processIDs(among: entries.value ?? [], in: files.root.path("/proc")) {
            let name = files.word("/proc/\(processID)/comm").value ?? ""
            if name == "firewalld" { firewalls.insert(name) }
            if Self.askingTools.contains(name) { continue }
            switch Self.devices(of: processID, files) {
            case .known(let devices):
                guard !devices.isEmpty else { continue }
                holders.append(
                    DeviceHolder(
                        processID: processID, name: name,
                        commandLine: Self.commandLine(of: processID, files), devices: devices))
            // A process that has ended in the meantime holds no device.
            case .unknown(let gap): if gap.kind == .notPermitted { hidden += 1 }
            }
        }
        self.firewalls = firewalls.sorted()
        if let gap = entries.gap {
            self.holders = .unknown(gap)
        } else if hidden > 0 {
            self.holders = .unknown(
                Gap(
                    .notPermitted, "holders of device files",
                    "\(hidden) processes of other users cannot be examined; run as root"))
        } else {
            self.holders = .known(holders)
        }
    }

    /// The device names without `/dev/`, sorted and without duplicates.
    private static func devices(of processID: Int32, _ files: NodeFiles) -> Fact<[String]> {
        let directory = "/proc/\(processID)/fd"
        return files.names(directory).map { descriptors in
            let names = descriptors.compactMap { descriptor -> String? in
                let link = files.root.path("\(directory)/\(descriptor)")
                guard let target = ProcFile.target(of: link), target.hasPrefix("/dev/") else {
                    return nil
                }
                let name = String(target.dropFirst("/dev/".count))
                return managerDevices.contains(name) || DieID(deviceName: name) != nil ? name : nil
            }
            return Set(names).sorted()
        }
    }

    private static func commandLine(of processID: Int32, _ files: NodeFiles) -> String {
        let text = files.text("/proc/\(processID)/cmdline").value ?? ""
        let words = text.split(separator: "\0").map(String.init)
        return words.masked.joined(separator: " ").printable.shortened(to: 200)
    }
}
