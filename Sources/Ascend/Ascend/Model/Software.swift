// The installed software. A group works only if these versions are equal on all its nodes.

/// One CANN toolkit that is installed on this node.
public struct CANNInstallation: Codable, Hashable, Sendable {
    public let version: Fact<String>
    /// The build version. Nil if this toolkit layout does not contain it.
    public let innerVersion: String?
    /// The installation directory.
    public let home: String
    /// The script that sets the environment variables of this toolkit. Nil if there is none.
    public let environmentScript: String?

    public init(version: Fact<String>, innerVersion: String?, home: String, environmentScript: String?) {
        self.version = version
        self.innerVersion = innerVersion
        self.home = home
        self.environmentScript = environmentScript
    }
}

/// The versions of all software that must be equal on all ranks.
public struct SoftwareVersions: Codable, Hashable, Sendable {
    public var driver: Fact<String> = .notAsked("driver")
    public var firmware: Fact<String> = .notAsked("firmware")
    /// In the order in which an engine finds them. The engine uses the first one.
    public var cann: [CANNInstallation] = []
    public var hccl: Fact<String> = .notAsked("hccl")
    public var nnal: Fact<String> = .notAsked("nnal")
    /// The interpreter under the name `python`, then the packages of ``PythonPackages/names``.
    public var python: Fact<[PackageVersion]> = .notAsked("python")

    /// The version of a Python package. Nil if it is not installed or unknown.
    public func package(_ name: String) -> String? {
        python.value?.first { $0.name == name }?.version
    }
}
