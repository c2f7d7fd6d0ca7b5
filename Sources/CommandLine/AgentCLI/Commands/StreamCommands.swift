// `glm-agent events`: shows the events, one per line. With --follow it continues with new ones.

import Base
import ClusterState
import ControlAPI

func showEvents(_ invocation: Invocation) throws -> ExitCode {
    if invocation.arguments.has(.restarts) { return try showRestarts(invocation) }
    let isFollowed = invocation.arguments.has(.follow)
    let isRaw = invocation.isJSON
    let view = EventView()
    struct Position: Decodable { let sequence: UInt64 }
    var last: UInt64 = 0
    let lines = LineCutter { line in
        let document = (try? JSONValue(parsing: line)) ?? .null
        last = max(last, (try? Position(json: document).sequence) ?? 0)
        // A newer agent may send an unknown kind of event. That line is shown unchanged.
        let event = (try? EventLine(json: document))?.event
        guard let event, !isRaw else { return invocation.console.outRaw(line + "\n") }
        invocation.console.out(view.text(of: event))
    }
    func path() -> String {
        controlPath("/v1/events", ["after": "\(last)", "follow": isFollowed ? "1" : "0"])
    }
    guard isFollowed else {
        try invocation.control.stream(path()) { lines.take($0) }
        lines.finish()
        return .success
    }
    // The event that was cut off is sent again.
    try invocation.control.follow(
        isEndless: true, path, onBegin: { _ in lines.drop() },
        onLoss: invocation.console.complain, onText: { lines.take($0) })
    return .success
}

private func showRestarts(_ invocation: Invocation) throws -> ExitCode {
    guard !invocation.arguments.has(.follow) else {
        throw invocation.misuse("--restarts and --follow do not go together")
    }
    let answer: RestartsAnswer = try invocation.control.get("/v1/restarts")
    return invocation.show(answer) {
        RestartsView(answer: answer, screen: $0).text
    }
}

/// Splits a stream into lines.
final class LineCutter {
    private let onLine: (String) -> Void
    private var rest = ""

    init(onLine: @escaping (String) -> Void) {
        self.onLine = onLine
    }

    func take(_ piece: String) {
        rest += piece
        // Search for the byte and not for the Character, as "\r\n" is a single Character.
        while let end = rest.utf8.firstIndex(of: UInt8(ascii: "\n")) {
            let line = String(rest[..<end])
            rest = String(rest[rest.utf8.index(after: end)...])
            onLine(line)
        }
    }

    /// The stream has ended. Its last line may have no newline.
    func finish() {
        if !rest.isEmpty { onLine(rest) }
        rest = ""
    }

    /// Drops the incomplete line.
    func drop() { rest = "" }
}

@available(*, unavailable) extension LineCutter: Sendable {}
