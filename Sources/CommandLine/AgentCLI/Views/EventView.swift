// The text output of `glm-agent events`: one line per event, in columns. The last log lines of a failed rank follow on
// separate lines. `--json` prints the complete events.

import Base
import ClusterState
import ControlAPI
import Shell

/// Formats events one by one. The columns can only become wider, because earlier lines are already printed.
final class EventView {
    private static let tailWidth = 160
    private var placeWidth = 12

    /// The time, kind, place and reason of the event, without a newline at the end.
    func text(of event: EventDocument) -> String {
        let generation = event.generation.map { ".g\($0)" } ?? ""
        let place = [event.group.shown + generation, event.node.shown].filter { !$0.isEmpty }.joined(separator: " ")
        placeWidth = max(placeWidth, place.count)
        let columns = [
            "\(event.time)", event.kind.rawValue.padded(to: 9), place.padded(to: placeWidth),
            event.fullText.printable,
        ]
        let lines = event.logTail.map { "      | " + $0.printable.shortened(to: Self.tailWidth) }
        return ([columns.joined(separator: "  ")] + lines).joined(separator: "\n")
    }
}
