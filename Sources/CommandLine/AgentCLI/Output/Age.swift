// Formats numbers, times and missing values for people.

import Base

/// A short duration, such as `3 s`, `12 min`, `5 h` or `4 d`. Negative durations are shown as zero, as the nodes'
/// clocks differ a little.
func shortDuration(_ duration: Duration) -> String {
    let seconds = max(0, duration.inSeconds)
    return switch seconds {
    case ..<60: "\(Int(seconds)) s"
    case ..<7200: "\(Int(seconds / 60)) min"
    case ..<172_800: "\(Int(seconds / 3600)) h"
    default: "\(Int(seconds / 86_400)) d"
    }
}

extension Optional where Wrapped: CustomStringConvertible {
    /// The text of the value; empty if there is none.
    var shown: String { map(\.description) ?? "" }
}

extension String {
    /// The text, or the other text if this one is empty.
    func or(_ other: String) -> String { isEmpty ? other : self }
}

/// For example `1 seed` or `2 seeds`.
func counted(_ number: some BinaryInteger, _ noun: String) -> String {
    "\(number) \(noun)\(number == 1 ? "" : "s")"
}

/// A number with that many decimal places, such as `12.34`.
func decimal(_ number: Double, digits: Int) -> String {
    var scale = 1.0
    for _ in 0..<digits { scale *= 10 }
    let scaled = Int64((number * scale).rounded())
    let fraction = String(abs(scaled) % Int64(scale))
    let sign = scaled < 0 ? "-" : ""
    let whole = "\(sign)\(abs(scaled) / Int64(scale))"
    guard digits > 0 else { return whole }
    return whole + "." + String(repeating: "0", count: digits - fraction.count) + fraction
}

extension [String] {
    /// The lines, each with a newline.
    var text: String { map { $0 + "\n" }.joined() }
}

/// The paragraphs that have lines, with empty lines between them.
func paragraphs(_ parts: [String]...) -> String {
    parts.filter { !$0.isEmpty }.map(\.text).joined(separator: "\n")
}
