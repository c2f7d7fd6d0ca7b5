// Which changes of agent.yaml give more access. The values of a change are fingerprints.

import AgentRuntime
import ClusterState
import Planning

extension FleetPlan {
    /// The settings by which the file gives more access, besides its nodes and its key.
    public var widenedSettings: [String] {
        let changes = (common ?? inForce).map(applied.file.changes) ?? []
        return changes.filter { $0.widensAccess && !$0.isOfNode }.map(\.setting).filter {
            $0 != FileFingerprint.keyName
        }
    }
}

extension SettingChange {
    /// The settings by the beginnings of their names, each with its values from the least access to the most. Nil is
    /// the default. A value that is not listed gives the most access.
    private static let accessLevels: KeyValuePairs<String, [[String?]]> = [
        "access.anonymous": [["monitor"], [nil], ["view"], ["read"]],
        "access.users.": [["monitor"], [nil], ["view"], ["read"]],
        "access.": [[nil], ["monitor"], ["view"], ["read"]],
        "allow.": [[nil]],
        "firewall_trusted": [[nil]],
        "firewall": [[nil, "apply"], ["check", "off"]],
        "http_listen": [["off"], [nil, "127.0.0.1:7601"]],
    ]

    private var levels: [[String?]]? { Self.accessLevels.first { setting.hasPrefix($0.key) }?.value }

    /// Nil if the table does not list this value.
    func accessLevel(of value: String?) -> Int? {
        levels?.firstIndex { level in level.contains { $0.map(FileFingerprint.of) == value } }
    }

    /// Whether somebody may get access that the old value denies.
    var widensAccess: Bool {
        if isOfNode { return old == nil }
        if setting == FileFingerprint.keyName { return true }
        guard levels != nil else { return false }
        guard let level = accessLevel(of: new) else { return true }
        return level > accessLevel(of: old) ?? .max
    }
}
