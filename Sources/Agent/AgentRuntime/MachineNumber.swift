// Numbers that identify a machine. If a copied machine or directory starts under a name that is in use, only these
// numbers show the difference.

import Base
import EventLoop
import Host

/// Numbers of the machine that this agent runs on; 0 if unknown.
enum MachineNumber {
    /// Identifies the installed system. A state directory records the machine on which it was made.
    static func lasting(_ root: HostRoot) -> UInt64 {
        // If systemd cannot store the machine id, it draws one for this boot only and creates this file.
        guard !Files.exists(root.path("/run/machine-id")), let text = text("/etc/machine-id", root) else { return 0 }
        // During the first boot of an image, the file is empty or contains "uninitialized" (machine-id(5)).
        let name = text.prefix { $0 != "\n" }
        guard name.utf8.count == 32, name.allSatisfy(\.isHexDigit), name.contains(where: { $0 != "0" })
        else { return 0 }
        return name.utf8.fnv1a
    }

    /// Identifies the machine and its boot. It distinguishes a second agent with the same name from a restarted agent.
    static func ofBoot(_ root: HostRoot) -> UInt64 {
        let texts = ["/etc/machine-id", "/proc/sys/kernel/random/boot_id"].compactMap {
            text($0, root)
        }
        return texts.isEmpty ? 0 : texts.joined().utf8.fnv1a
    }

    private static func text(_ path: String, _ root: HostRoot) -> String? {
        try? Files.text(root.path(path), limitBytes: 4096)
    }
}
