// The words for the service, which events and the status share.

import Base

extension Service.Cause {
    public var text: String {
        switch self {
        case .nodeLost: "a lost node"
        case .failure: "a failure"
        case .noNodes: "a lack of nodes"
        case .fallback: "a fallback"
        case .stopped: "an operator's stop"
        case .change: "an operator's change"
        case .firstStart: "the first start"
        }
    }
}

extension [RoleCapacity] {
    /// The roles in which no group serves. Without engines, a router cannot serve either, so it is left out then.
    public var outageText: String {
        let roles = filter { $0.serving == 0 && $0.role.isEngine }.map(\.role.rawValue)
        return roles.isEmpty ? "no router answers" : "no \(roles.joined(separator: " or ")) group answers"
    }

    /// For example `3 of 4 prefill groups`. If no engine group is missing, all roles of engines are named.
    public var text: String {
        let engines = filter(\.role.isEngine)
        let short = engines.filter { $0.serving < $0.wanted }
        return (short.isEmpty ? engines : short).map {
            "\($0.serving) of \($0.wanted) \($0.role) group\($0.wanted == 1 ? "" : "s")"
        }.joined(separator: ", ")
    }
}

/// A short duration, such as `3 s`, `12 min`, `5 h` or `4 d`. Negative durations are shown as zero, as the nodes'
/// clocks differ a little.
public func shortDuration(_ duration: Duration) -> String {
    let seconds = max(0, duration.inSeconds)
    return switch seconds {
    case ..<60: "\(Int(seconds)) s"
    case ..<7200: "\(Int(seconds / 60)) min"
    case ..<172_800: "\(Int(seconds / 3600)) h"
    default: "\(Int(seconds / 86_400)) d"
    }
}
