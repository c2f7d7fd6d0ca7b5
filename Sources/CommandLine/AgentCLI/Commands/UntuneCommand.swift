// `glm-agent untune`: restores the host settings that `host_tuning: apply` has changed. `uninstall` runs it on each
// node. Settings that somebody else has changed since are left as they are.

import AgentRuntime
import Ascend
import Base
import EventLoop
import Host
import Shell
import YAML

extension CommandSpec {
    static let untune = CommandSpec(
        name: "untune", run: restoreHost,
        summary: "restore the host settings that an agent has changed",
        options: [.config, .json])
}

func restoreHost(_ invocation: Invocation) throws -> ExitCode {
    let configuration = try AgentConfiguration.load(invocation.configurationPath, needsSecret: false)
    let tuning = HostTuning(root: configuration.root, stateDirectory: configuration.stateDirectory)
    let settings = try tuning.putBack().map { RestoredSetting($0.change, $0.outcome) } + removeFirewall(configuration)
    struct Report: Encodable { let settings: [RestoredSetting] }
    invocation.show(Report(settings: settings)) { _ in
        settings.map(\.text).text.or("no agent has changed a setting of this host\n")
    }
    return settings.contains { $0.outcome == .failed } ? .failure : .success
}

private func removeFirewall(_ configuration: AgentConfiguration) throws -> [RestoredSetting] {
    let loop = try Loop()
    defer { loop.close() }
    let table = FirewallTable(loop, root: configuration.root, stateDirectory: configuration.stateDirectory)
    guard table.isRecorded else { return [] }
    let restored: RestoredSetting = try loop.result { finish in
        table.remove { finish(RestoredSetting(firewallFailure: $0)) }
    }
    return [restored]
}

private struct RestoredSetting: Encodable {
    let file: String
    let outcome: Outcome
    let text: String

    enum Outcome: String, Encodable {
        case undone, left, failed
        case alreadyBack = "already-back"
    }

    init(firewallFailure failure: String?) {
        file = "firewall.nft"
        outcome = failure == nil ? .undone : .failed
        text = failure.map { "the firewall stays: \($0)" } ?? "the firewall is removed"
    }

    init(_ change: HostChange, _ undo: HostUndo) {
        file = change.file
        let before =
            switch change {
            case .text(_, let before, _): "is \(before) again"
            case .ports(_, let added): "is without \(added) again"
            }
        switch undo {
        case .undone: (outcome, text) = (.undone, "\(file) \(before)")
        case .alreadyBack: (outcome, text) = (.alreadyBack, "\(file) \(before) already")
        case .left(let found):
            outcome = .left
            text = "\(file) is \(found), and no agent has set this value: it stays"
        case .failed(let reason): (outcome, text) = (.failed, "\(file): \(reason)")
        }
    }
}
