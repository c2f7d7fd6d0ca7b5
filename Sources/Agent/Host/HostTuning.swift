// Changes host settings and can restore them. The previous values are written to disk before a change is made. So after
// a crash the record names every file that was changed. The first value of a file is kept even if the agent changes the
// file several times. If somebody else has set a value in between, that value is kept instead.
//
// Engines outlive agents, and need the settings. So nothing is restored when an agent ends; the command `uninstall`
// does it.

import Ascend
public import Base
import EventLoop

/// A host and the record of the changes to it.
public struct HostTuning: Sendable {
    private let tuner: SystemHostTuner
    private let path: String

    /// The record is in the agent's state directory.
    public init(root: HostRoot, stateDirectory: String) {
        tuner = SystemHostTuner(root: root)
        path = "\(stateDirectory)/host-tuning.json"
    }

    /// The settings that differ, in the given order.
    public func differences(from wanted: [HostSetting]) -> [HostDifference] {
        tuner.differences(from: wanted)
    }

    /// Changes the settings that differ.
    /// - Returns: the settings that still differ, with the reason.
    public func apply(_ wanted: [HostSetting]) -> [HostDifference] {
        let changes = tuner.changes(for: wanted)
        var failures: [String?: String] = [:]
        var refusal: String?
        do {
            // Without a record, a change could not be undone, so nothing is changed.
            if !changes.isEmpty { try write(Self.merged(try record(), with: changes)) }
            for change in changes { failures[change.file] = tuner.make(change) }
        } catch {
            refusal = "the agent does not change it: \(error)"
        }
        return tuner.differences(from: wanted).map {
            var difference = $0
            if let reason = refusal ?? failures[$0.file] { difference.found += "; \(reason)" }
            return difference
        }
    }

    /// Restores the previous values. Changes that were undone, or that somebody has replaced since, are removed from
    /// the record. Failed ones stay in the record for another attempt.
    /// - Returns: the result for each change, the last change first.
    /// - Throws: an error if the record cannot be read or written.
    public func putBack() throws(PlainError) -> [(change: HostChange, outcome: HostUndo)] {
        let record = try record()
        let outcomes = record.reversed().map { (change: $0, outcome: tuner.undo($0)) }
        let failed = outcomes.filter { outcome in
            if case .failed = outcome.outcome { true } else { false }
        }
        if !record.isEmpty { try write(failed.reversed().map(\.change)) }
        return outcomes
    }

    /// The recorded changes, in the order in which they were made.
    /// - Throws: an error if the record exists but cannot be read.
    public func record() throws(PlainError) -> [HostChange] {
        guard Files.exists(path) else { return [] }
        do {
            return try Record<HostRecord>.read(path).changes
        } catch {
            throw PlainError(
                "\(path) contains the original values of the host settings, and cannot be read "
                    + "(\(error.reason)). Restore the values by hand or by a reboot, then remove the file"
            )
        }
    }

    private func write(_ changes: [HostChange]) throws(PlainError) {
        do throws(UVError) {
            if changes.isEmpty {
                try Files.remove(path)
            } else {
                try Record(HostRecord(changes: changes)).write(to: path)
            }
        } catch {
            throw PlainError("the original values cannot be saved: \(error)")
        }
    }

    /// The record with new changes added.
    static func merged(_ record: [HostChange], with changes: [HostChange]) -> [HostChange] {
        var merged = record
        for change in changes {
            guard let place = merged.firstIndex(where: { $0.file == change.file }) else {
                merged.append(change)
                continue
            }
            switch (merged[place], change) {
            case (.text(let file, let first, let ours), .text(_, let now, let after)):
                // If the file still has the agent's value, the first recorded value is the one to restore.
                merged[place] = .text(file: file, before: now == ours ? first : now, after: after)
            case (.ports(let file, let before), .ports(_, let added)):
                merged[place] = .ports(file: file, added: before.union(added))
            default: merged[place] = change
            }
        }
        return merged
    }
}

/// The content of host-tuning.json.
struct HostRecord: JSONInlined {
    let changes: [HostChange]
}

extension HostChange: JSONScalar {
    public struct Scalar: Codable {
        let file: String
        var before: String?
        var after: String?
        var addedPorts: [PortRange]?
    }

    public var scalar: Scalar {
        switch self {
        case .text(let file, let before, let after):
            Scalar(file: file, before: before, after: after)
        case .ports(let file, let added): Scalar(file: file, addedPorts: added.ranges)
        }
    }

    public init?(scalar: Scalar) {
        switch (scalar.addedPorts, scalar.before, scalar.after) {
        case (let added?, _, _): self = .ports(file: scalar.file, added: PortSet(added))
        case (_, let before?, let after?):
            self = .text(file: scalar.file, before: before, after: after)
        default: return nil
        }
    }
}
