// Formats numbers, times and missing values for people.

extension Optional where Wrapped: CustomStringConvertible {
    /// The text of the value; empty if there is none.
    public var shown: String { map(\.description) ?? "" }
}

extension String {
    /// The text, or the other text if this one is empty.
    public func or(_ other: String) -> String { isEmpty ? other : self }
}

/// For example `1 seed` or `2 seeds`.
public func counted(_ number: some BinaryInteger, _ noun: String) -> String {
    "\(number) \(noun)\(number == 1 ? "" : "s")"
}

/// A number with that many decimal places, such as `12.34`.
public func decimal(_ number: Double, digits: Int) -> String {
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
    public var text: String { map { $0 + "\n" }.joined() }
}

/// The paragraphs that have lines, with empty lines between them.
public func paragraphs(_ parts: [String]...) -> String {
    parts.filter { !$0.isEmpty }.map(\.text).joined(separator: "\n")
}
