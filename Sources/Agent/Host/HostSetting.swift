// The host settings that the publication requires before an engine starts: kernel parameters, the CPU frequency
// governor, and ports that no outgoing connection may use. These settings belong to the host and outlive the engine. So
// the agent writes only settings that differ, and records the previous values so that they can be restored.

public import Ascend

/// One required setting.
public enum HostSetting: Hashable, Sendable, CustomStringConvertible {
    /// A kernel parameter with its dotted name, as in sysctl(8).
    case sysctl(name: String, value: String)
    /// The frequency governor of every CPU.
    case governor(String)
    /// Ports to reserve in addition to those that are reserved already.
    case reservedPorts(PortSet)

    public var description: String {
        switch self {
        case .sysctl(let name, let value): "\(name)=\(value)"
        case .governor(let name): "CPU governor \(name)"
        case .reservedPorts(let ports): "reserved ports \(ports)"
        }
    }
}

/// A setting with a wrong value, or one that could not be changed.
public struct HostDifference: Hashable, Sendable, CustomStringConvertible {
    public let wanted: HostSetting
    /// The current value, or why the setting cannot be read or written.
    public internal(set) var found: String
    /// Whether the host has this setting. If so, only permissions can prevent the change.
    public internal(set) var isSettable = true
    /// The kernel file that has the wrong value.
    var file: String?

    public var description: String { "\(wanted): \(found)" }
}

/// One change of a kernel file, with everything that is needed to undo it later.
public enum HostChange: Hashable, Sendable {
    /// `file` is a path on the node. The texts have no white space at their ends.
    case text(file: String, before: String, after: String)
    /// Ports that were added to the list in the file.
    case ports(file: String, added: PortSet)

    public var file: String {
        switch self {
        case .text(let file, _, _), .ports(let file, _): file
        }
    }
}

/// The result of an attempt to undo a change.
public enum HostUndo: Hashable, Sendable {
    /// The previous value is restored.
    case undone
    /// The file already had the previous value.
    case alreadyBack
    /// Somebody has set another value since. It is left as it is.
    case left(found: String)
    case failed(String)
}
