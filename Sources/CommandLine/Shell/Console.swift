// All output of the commands goes through a console, so that tests can read what a person would see.

import Glibc

/// The size of a terminal in characters.
public struct TerminalSize: Hashable, Sendable {
    public var columns: Int
    public var rows: Int
}

/// The output of a command. On a terminal, text for people is wrapped. A pipe or a file gets the full lines.
public struct Console {
    public let hasColour: Bool
    /// The size of the terminal behind a descriptor, or nil if there is none. It is read for each text.
    let size: (_ descriptor: Int32) -> TerminalSize?
    public let write: (_ text: String, _ descriptor: Int32) -> Void

    /// The console of this process.
    public static func standard() -> Console {
        let refusesColour = getenv("NO_COLOR").map { $0.pointee != 0 } ?? false
        return Console(
            hasColour: isatty(STDOUT_FILENO) == 1 && !refusesColour, size: terminalSize,
            write: { writeAll(Array($0.utf8), to: $1) })
    }

    /// The terminal of standard output; nil if there is none.
    public var terminal: TerminalSize? { size(STDOUT_FILENO) }

    /// Whether standard output is a terminal.
    public var isTerminal: Bool { terminal != nil }

    /// Prints a line of text on standard output.
    public func out(_ line: String = "") {
        show(line + "\n")
    }

    /// Prints text on standard output.
    public func show(_ text: String) {
        write(wrapped(text, for: STDOUT_FILENO), STDOUT_FILENO)
    }

    /// Prints on standard output, for programs and files. Only a terminal gets a changed text.
    public func outRaw(_ text: String) {
        write(isTerminal ? harmless(text) : text, STDOUT_FILENO)
    }

    /// Replaces the current line of the terminal. Does nothing without a terminal.
    public func redraw(_ line: String) {
        guard let terminal else { return }
        let first = line.wrapped(to: terminal.columns - 1).first ?? ""
        control("\r\u{1B}[K" + harmless(first))
    }

    /// Prints a message on standard error, after the program's name.
    public func complain(_ message: String) {
        write(wrapped("glm-agent: \(message)\n", for: STDERR_FILENO), STDERR_FILENO)
    }

    public func warn(_ warnings: [some CustomStringConvertible]) {
        for warning in warnings { complain("warning: \(warning)") }
    }

    private func wrapped(_ text: String, for descriptor: Int32) -> String {
        let text = harmless(text)
        return size(descriptor).map { text.fitted(to: $0.columns).joined(separator: "\n") } ?? text
    }

    /// Writes our own commands for the terminal.
    public func control(_ text: String) { write(text, STDOUT_FILENO) }

    /// Any text may come from a node. Of the control characters, only line feeds, tabs and our own styles pass.
    public func harmless(_ text: String) -> String {
        var result = String.UnicodeScalarView()
        var rest = text.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            let isStyle =
                scalar == "\u{1B}" && hasColour
                && ["[0m", "[1m", "[31m", "[32m", "[33m"].contains {
                    rest.starts(with: $0.unicodeScalars)
                }
            let isPlain = scalar == "\n" || scalar == "\t" || scalar.properties.generalCategory != .control
            result.append(isStyle || isPlain ? scalar : scalar == "\r" ? " " : "\u{FFFD}")
        }
        return String(result)
    }
}

/// The size of the terminal behind a descriptor; nil if there is none. If the size is unknown, it is 80 by 24.
private func terminalSize(_ descriptor: Int32) -> TerminalSize? {
    guard isatty(descriptor) == 1 else { return nil }
    var size = winsize()
    let hasSize = ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0
    return TerminalSize(
        columns: hasSize && size.ws_col > 0 ? Int(size.ws_col) : 80,
        rows: hasSize && size.ws_row > 0 ? Int(size.ws_row) : 24)
}

/// Writes all bytes. Gives up if the reader is gone, as nobody would see an error.
private func writeAll(_ bytes: [UInt8], to descriptor: Int32) {
    bytes.withUnsafeBytes { buffer in
        var rest = buffer[...]
        while !rest.isEmpty {
            let written = Glibc.write(descriptor, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count)
            if written < 0 {
                guard errno == EINTR || errno == EAGAIN else { return }
                continue
            }
            rest = rest.dropFirst(written)
        }
    }
}
