// Checks 11 and 13: the resource limits of the host and the settings of its kernel.

import Ascend
import Base

extension Checker {
    mutating func checkLimits() -> String {
        for (node, found) in answered {
            checkHostCache(node, found)
            if let bytes = known(found.inventory.sharedMemoryBytes, on: node), bytes < 64 << 30 {
                report(
                    bytes < 8 << 30 ? .risk : .warning, node, "/dev/shm has \(bytes >> 30) GiB",
                    remedy:
                        "mount -o remount,size=128G /dev/shm; in a container, --ipc=host or --shm-size"
                )
            }
            if let soft = known(found.inventory.openFiles, on: node)?.soft, soft < 100_000 {
                report(
                    .warning, node, "open files are limited to \(soft)",
                    remedy: "LimitNOFILE=1048576 in the agent's unit, or ulimit -n")
            }
            if let soft = known(found.inventory.lockedMemory, on: node)?.soft {
                report(
                    .warning, node, "locked memory is limited to \(soft) bytes",
                    remedy: "LimitMEMLOCK=infinity in the agent's unit, or ulimit -l unlimited")
            }
            if let text = found.inventory.parameter("fs.inotify.max_user_instances"),
                let instances = Int(text), instances < 512
            {
                report(
                    .warning, node, "fs.inotify.max_user_instances is \(instances)",
                    remedy: "sysctl -w fs.inotify.max_user_instances=8192")
            }
        }
        return "enough on every node"
    }

    // MARK: - Check 13: kernel settings

    mutating func checkSettings() -> String {
        for (node, found) in answered {
            checkMachine(node, found.inventory.kernel)
            guard let untuned = found.untuned else {
                checkSettings(node, found.inventory)
                continue
            }
            for setting in untuned {
                report(
                    setting.isSettable ? .warning : .info, node,
                    "\(setting.wanted): \(setting.found)",
                    remedy: setting.isSettable ? Self.tuningRemedy : "")
            }
        }
        checkHugePages()
        compare(
            .info, "kernel", values(\.inventory.kernel.release.value), remedy: "nothing, if the driver supports both"
        )
        return "nothing left to tune, and no virtual machine"
    }

    /// Neither the publication nor any profile sets transparent huge pages. Nodes with different settings have
    /// different speeds.
    private mutating func checkHugePages() {
        var values: [(node: NodeID, value: String)] = []
        for (node, found) in answered {
            switch found.inventory.kernel.transparentHugePages {
            case .known(let value): values.append((node, value))
            // This kernel does not support transparent huge pages.
            case .unknown(let gap) where gap.kind == .notInstalled: values.append((node, "none"))
            case .unknown(let gap): report(node, gap: gap)
            }
        }
        compare(
            .warning, "transparent huge pages", values,
            remedy: "write one word into /sys/kernel/mm/transparent_hugepage/enabled everywhere")
        for (node, value) in values where value == "never" {
            report(.info, node, "transparent huge pages are off: access to large buffers of the host is slower")
        }
    }

    private static let tuningRemedy = "host_tuning: apply in agent.yaml sets what the profile asks for"

    /// Checks the kernel version and the hypervisor, which no setting can change.
    private mutating func checkMachine(_ node: NodeID, _ kernel: KernelState) {
        if let release = kernel.release.value, Self.isOld(release) {
            report(
                .warning, node, "kernel \(release) is older than 5.10",
                remedy: "install a newer kernel that the driver supports")
        }
        if let hypervisor = known(kernel.virtualization, on: node), hypervisor != "none" {
            report(
                .warning, node,
                hypervisor == "unnamed"
                    ? "this is a virtual machine with an unknown hypervisor"
                    : "this is a virtual machine (\(hypervisor))",
                remedy:
                    "run glm-agent on the physical machine: under a hypervisor, the fabric and the pinning "
                    + "of threads do not work as expected")
        }
    }

    private mutating func checkSettings(_ node: NodeID, _ inventory: NodeInventory) {
        let remedy = Self.tuningRemedy
        switch inventory.kernel.governors {
        case .known(let governors) where governors != ["performance"]:
            report(
                .warning, node,
                "CPU governor is \(governors.joined(separator: ", "))",
                remedy: "\(remedy); or cpupower frequency-set -g performance")
        case .known: break
        case .unknown(let gap) where gap.kind == .notInstalled:
            report(.info, node, "no CPU has a governor, so none can be set")
        case .unknown(let gap): report(node, gap: gap)
        }
        for (name, limit) in [("vm.swappiness", 10), ("kernel.numa_balancing", 0)] {
            guard let text = inventory.parameter(name), let value = Int(text) else {
                report(.unknown, node, "\(name) cannot be read")
                continue
            }
            if value > limit {
                report(.warning, node, "\(name) is \(value)", remedy: "\(remedy); or sysctl -w \(name)=0")
            }
        }
    }

    private static func isOld(_ release: String) -> Bool {
        let numbers = release.split { !$0.isASCII || !$0.isNumber }.prefix(2).compactMap { Int($0) }
        guard numbers.count == 2 else { return false }
        return (numbers[0], numbers[1]) < (5, 10)
    }
}

extension NodeInventory {
    fileprivate func parameter(_ name: String) -> String? {
        kernel.parameters.first { $0.name == name }?.value
    }
}
