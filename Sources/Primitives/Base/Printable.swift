// Makes foreign text safe for our own output lines, for example text from a log, a command line or an HTTP response.
// Such text must not end the line or move the cursor. Text that was cut must show that it was cut.

extension StringProtocol {
    /// The text in a form that is safe within one line of a terminal. White space becomes spaces. Other control
    /// characters (C0 and C1 of ECMA-48) become `�`.
    public var printable: String {
        guard unicodeScalars.contains(where: { $0.properties.generalCategory == .control }) else {
            return String(self)
        }
        var shown = String.UnicodeScalarView()
        for scalar in unicodeScalars {
            switch scalar {
            case "\t", "\n", "\r": shown.append(" ")
            case _ where scalar.properties.generalCategory == .control: shown.append("\u{FFFD}")
            default: shown.append(scalar)
            }
        }
        return String(shown)
    }

    /// The text with at most `limit` code points. If it was cut, the last one is `…`. A limit of characters would not
    /// limit the bytes, because one character can have any number of accents.
    public func shortened(to limit: Int) -> String {
        guard !unicodeScalars.dropFirst(limit).isEmpty else { return String(self) }
        return String(String.UnicodeScalarView(unicodeScalars.prefix(limit - 1))) + "…"
    }
}
