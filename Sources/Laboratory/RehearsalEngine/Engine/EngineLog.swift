// Log lines in SGLang's format: time, process and text.

import EventLoop

struct EngineLog {
    let loop: Loop
    var speaker: String
    /// Writes one line without a prefix, for example a progress bar.
    let raw: (String) -> Void

    func callAsFunction(_ text: String) { raw("[\(loop.wallTime) \(speaker)] \(text)") }
}
