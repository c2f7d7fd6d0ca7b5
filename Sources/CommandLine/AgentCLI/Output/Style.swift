// Colours only repeat what the words say. They are used only on a terminal, and not if NO_COLOR is set
// (https://no-color.org).

import Base
import ClusterState
import Membership
import Node
import Shell
import Supervision

/// The meaning of a piece of text.
enum Style: Sendable {
    case plain, good, attention, bad, heading

    /// The text with the escape sequences of ECMA-48 (SGR).
    func applied(to text: String) -> String {
        switch self {
        case .plain: text
        case .good: "\u{1B}[32m\(text)\u{1B}[0m"
        case .attention: "\u{1B}[33m\(text)\u{1B}[0m"
        case .bad: "\u{1B}[31m\(text)\u{1B}[0m"
        case .heading: "\u{1B}[1m\(text)\u{1B}[0m"
        }
    }

    init(state: MemberState) {
        switch state {
        case .alive: self = .good
        case .suspect: self = .attention
        case .dead: self = .bad
        case .left: self = .plain
        }
    }

    init(state: GroupCondition) {
        switch state {
        case .ready: self = .good
        case .waiting, .starting, .stopping, .degraded, .backoff: self = .attention
        case .down, .failed: self = .bad
        case .stopped: self = .plain
        }
    }

    init(state: ClusterStatus.Rank.State) {
        switch state {
        case .ready: self = .good
        case .waiting, .starting, .loading, .stopping, .unwatched: self = .attention
        case .exited, .unresponsive: self = .bad
        case .stopped, .absent: self = .plain
        }
    }
}

/// Where and when a view is shown.
struct Screen {
    var colour = false
    /// The width of the terminal. Nil if the output is not a terminal.
    var width: Int?
    var now = currentWallTime()

    func styled(_ text: String, _ style: Style) -> String {
        colour ? style.applied(to: text) : text
    }

    func lines(_ table: Table) -> [String] { table.lines(colour: colour, width: width) }

    /// How long ago a time was; empty if there is none.
    func age(of time: WallTime?) -> String { time.map { shortDuration(now - $0) } ?? "" }
}

extension Console {
    var screen: Screen { Screen(colour: hasColour, width: terminal?.columns) }
}
