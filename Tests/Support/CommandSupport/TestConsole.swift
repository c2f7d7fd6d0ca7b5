// A console that stores its output.

import Glibc
import Testing

@testable import Shell

/// The output of a command.
final class Printed {
    var out = ""
    var complaints = ""
}

/// A console that prints to memory. Without a size, it behaves like a pipe.
func testConsole(terminal: TerminalSize? = nil) -> (Console, Printed) {
    let printed = Printed()
    let console = Console(hasColour: terminal != nil, size: { _ in terminal }) { text, descriptor in
        if descriptor == STDOUT_FILENO { printed.out += text } else { printed.complaints += text }
    }
    return (console, printed)
}
