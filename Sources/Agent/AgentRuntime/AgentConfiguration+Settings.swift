// The settings that a leader takes from its own configuration file. They are not replicated, unlike the deployment and
// the nodes. So every node publishes its values, and differences between the files become visible.

import Ascend
import Base
import ControlAPI
import Supervision
import WireProtocol

/// The field `timing` of the configuration file.
struct Timing: Sendable {
    var policy = SupervisionPolicy()
    var planGrace = Duration.seconds(30)
    var backoffInitial = SupervisionPolicy().backoff.initial
    var backoffLimit = SupervisionPolicy().backoff.limit

    /// The durations by their names in the file.
    static var durations: KeyValuePairs<String, WritableKeyPath<Timing, Duration>> {
        [
            "load_limit": \.policy.loadLimit, "load_stall": \.policy.loadStall,
            "stop_grace": \.policy.stopGrace, "stable_view": \.policy.stableView,
            "unresponsive_after": \.policy.unresponsiveAfter,
            "obstacle_limit": \.policy.obstacleLimit,
            "backoff_initial": \.backoffInitial, "backoff_limit": \.backoffLimit,
            "settle_after": \.policy.settleAfter, "plan_grace": \.planGrace,
        ]
    }
}

extension AgentConfiguration {
    /// The settings with their names in the file. Settings that only affect the node itself are left out, such as
    /// the findings that its launch gate accepts.
    var settings: [FileSetting] {
        let hooks = webhooks.flatMap { [$0.url, $0.format.rawValue, $0.secret ?? ""] + $0.kinds }
        let tokens = accessPolicy.tokens.map { "\($0.key) \($0.value.role)" }
        return Timing.durations.map {
            FileSetting("timing.\($0.key)", timing[keyPath: $0.value].asInFile)
        }
            + [
                FileSetting("timing.restart_budget", "\(supervision.restartBudget)"),
                FileSetting(
                    "timing.canary_interval", supervision.canaryInterval?.asInFile ?? "off"),
                FileSetting("launch_gate.always", "\(launchGate.gatesCommands)"),
                FileSetting("preflight", preflight.rawValue),
                FileSetting("notify", checksum(of: hooks)),
                FileSetting("access.tokens", checksum(of: tokens.sorted())),
            ]
    }

    /// The status shows settings that differ, and it must not show a URL.
    private func checksum(of values: [String]) -> String {
        values.isEmpty
            ? "off" : "checksum \(sha256(values.joined(separator: " ")).prefix(6))"
    }
}

extension Duration {
    /// The duration as in a configuration file, such as `15s` or `300ms`.
    fileprivate var asInFile: String {
        let milliseconds = nanoseconds / 1_000_000
        return milliseconds % 1000 == 0 ? "\(milliseconds / 1000)s" : "\(milliseconds)ms"
    }
}
