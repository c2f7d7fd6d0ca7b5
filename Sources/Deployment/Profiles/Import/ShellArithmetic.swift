// Calculates what is between `$((` and `))`: integers with + - * / % and brackets. Published recipes use it for ranks
// and ports.

/// Nil if the text is no such calculation, or if a variable has no number. `$i`, `${i}` and `i` are the same here.
func shellNumber(_ text: Substring, variable: (String) -> Int?) -> Int? {
    // The length limits the depth of the recursion.
    guard text.utf8.count <= 200 else { return nil }
    let text = String(text).filter { !$0.isWhitespace && !"${}".contains($0) }
    // Split at the last operator of the lowest precedence, because it is evaluated last.
    for signs in ["+-", "*/%"] {
        var depth = 0
        for index in text.indices.dropFirst().reversed() {
            depth += text[index] == ")" ? 1 : text[index] == "(" ? -1 : 0
            guard depth == 0, signs.contains(text[index]) else { continue }
            guard let left = shellNumber(text[..<index], variable: variable),
                let right = shellNumber(text[index...].dropFirst(), variable: variable)
            else { return nil }
            return calculate(left, text[index], right)
        }
    }
    if text.hasPrefix("("), text.hasSuffix(")") {
        return shellNumber(text.dropFirst().dropLast(), variable: variable)
    }
    return Int(text) ?? (text.allSatisfy(\.isNameCharacter) ? variable(String(text)) : nil)
}

/// Nil after an overflow or a division by zero.
private func calculate(_ left: Int, _ sign: Character, _ right: Int) -> Int? {
    let (value, overflow) =
        switch sign {
        case "+": left.addingReportingOverflow(right)
        case "-": left.subtractingReportingOverflow(right)
        case "*": left.multipliedReportingOverflow(by: right)
        case "/": left.dividedReportingOverflow(by: right)
        default: left.remainderReportingOverflow(dividingBy: right)
        }
    return overflow ? nil : value
}
