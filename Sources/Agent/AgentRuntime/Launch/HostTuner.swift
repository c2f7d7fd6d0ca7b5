// The kernel settings that the planned shards require. They are read and written on another thread, as the kernel's
// files may take long on a host with hundreds of processors.

import Ascend
import Base
import Doctor
import EventLoop
import Host
import Node
import Planning
import WireProtocol

/// Compares or changes the settings of this host, as `host_tuning` says.
final class HostTuner {
    private static let renewalInterval = Duration.seconds(60)

    private let mode: HostTuningMode
    private let tuning: Host.HostTuning
    private let queue: FileQueue
    private let notes: AgentNotes
    private let plan: () -> HostPlan
    private var renewalDue = Instant.zero

    init(_ loop: Loop, _ configuration: AgentConfiguration, notes: AgentNotes, plan: @escaping () -> HostPlan) {
        mode = configuration.hostTuning
        tuning = Host.HostTuning(root: configuration.root, stateDirectory: configuration.stateDirectory)
        queue = FileQueue(loop)
        self.notes = notes
        self.plan = plan
    }

    /// Call this while shards run, because other programs change these settings too.
    func renew(at now: Instant) {
        guard now >= renewalDue else { return }
        renewalDue = now + Self.renewalInterval
        tune {}
    }

    /// Runs before each launch. The settings that still differ become a note.
    func tune(completion: @escaping () -> Void) {
        guard mode != .off else { return completion() }
        let (wanted, applies) = (HostSetting.wanted(by: plan()), mode == .apply)
        queue.compute({ [tuning] in
            applies ? tuning.apply(wanted) : tuning.differences(from: wanted)
        }) { [notes] differences in
            notes.set(.tuning, differences.map { .untuned(setting: "\($0)", wasTried: applies) })
            completion()
        }
    }

    /// The host settings that differ from the profile; nil if there is no plan or host tuning is off.
    func findUntuned(completion: @escaping ([UntunedSetting]?) -> Void) {
        let plan = plan()
        guard mode != .off, !plan.shards.isEmpty else { return completion(nil) }
        let wanted = HostSetting.wanted(by: plan)
        queue.compute({ [tuning] in tuning.differences(from: wanted) }) { differences in
            completion(
                differences.compactMap { difference in
                    // A separate check covers the ports.
                    if case .reservedPorts = difference.wanted { return nil }
                    return UntunedSetting(
                        wanted: difference.wanted.description, found: difference.found,
                        isSettable: difference.isSettable)
                })
        }
    }
}

extension HostSetting {
    /// The host settings that the shards require, without duplicates.
    static func wanted(by plan: HostPlan) -> [HostSetting] {
        var wanted: [HostSetting] = []
        for spec in plan.shards.map(\.spec) {
            let sysctl = spec.host.sysctl.map { HostSetting.sysctl(name: $0.name, value: $0.value) }
            let governor = spec.host.governor.map { [HostSetting.governor($0)] } ?? []
            wanted += (sysctl + governor).filter { !wanted.contains($0) }
        }
        let ports = PortSet(plan.shards.flatMap(\.reservedPorts))
        // HCCL uses most of these ports. So they matter only for engines with NPUs, or if the profile sets other host
        // settings.
        guard plan.engine.isSGLang || !wanted.isEmpty, !ports.isEmpty else { return wanted }
        return wanted + [.reservedPorts(ports)]
    }
}
