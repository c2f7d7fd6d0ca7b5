// Detects whether the host is a virtual machine. It uses the same files as systemd-detect-virt: the firmware's names
// (DMI), the files of Xen and of the device tree, and the CPU flag `hypervisor`. An Arm CPU does not have this flag, so
// there the firmware's names matter most.

extension HostFiles {

    /// Firmware names that identify a hypervisor.
    private static let makers = [
        ("KVM", "kvm"), ("QEMU", "qemu"), ("VMware", "vmware"), ("VMW", "vmware"),
        ("innotek GmbH", "oracle"), ("VirtualBox", "oracle"), ("Xen", "xen"), ("Bochs", "bochs"),
        ("Parallels", "parallels"), ("BHYVE", "bhyve"), ("Hyper-V", "microsoft"),
        ("Virtual Machine", "microsoft"), ("Amazon EC2", "amazon"), ("OpenStack", "kvm"),
        ("Alibaba Cloud", "kvm"), ("Google Compute Engine", "google"), ("HVM domU", "xen"),
    ]

    /// The name of the hypervisor, or `none`, or the reason why it is unknown.
    /// `read` returns the trimmed content of a file, or nil if the file cannot be read.
    public static func hypervisor(reading read: (String) -> String?) -> Fact<String> {
        let firmware = ["sys_vendor", "product_name", "board_vendor", "bios_vendor"]
            .compactMap { read("/sys/class/dmi/id/\($0)") }
        for (sign, name) in Self.makers where firmware.contains(where: { $0.contains(sign) }) {
            return .known(name)
        }
        if let kind = read("/sys/hypervisor/type"), !kind.isEmpty { return .known(kind) }
        if let deviceTree = read("/proc/device-tree/hypervisor/compatible"), !deviceTree.isEmpty {
            return .known(deviceTree.contains("kvm") ? "kvm" : deviceTree)
        }
        let flags = lines(of: read("/proc/cpuinfo") ?? "").first { $0.hasPrefix("flags") }
        if let flags {
            return .known(flags.split(separator: " ").contains("hypervisor") ? "unnamed" : "none")
        }
        guard !firmware.isEmpty else {
            return .unknown(Gap(.notInstalled, "/sys/class/dmi/id", "the firmware does not name itself"))
        }
        return .known("none")
    }
}
