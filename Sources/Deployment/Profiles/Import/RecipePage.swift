// A published page as a person copies it: from a browser, from the Markdown source, or as a script alone. It has
// listings of shell commands, lines with facts such as `Model: GLM-5.1`, and prose.

struct RecipePage {
    /// One block of commands. It is complete by itself: an `if` does not end in the next listing.
    struct Listing {
        /// The number of the first line on the page. Lines start at 1.
        let line: Int
        var text = ""
    }

    private(set) var listings: [Listing] = []
    /// The facts by their names.
    private(set) var facts: [String: String] = [:]
    /// The lines that name a model. The section of each deployment has one.
    private(set) var modelLines: [Int] = []
    /// All lines, for messages.
    let lines: [Substring]

    private static let factNames = [
        "Model", "Hardware", "Cards", "Deploy Mode", "DeployMode", "Quantization", "Dataset",
        "TPOT", "TTFT",
    ]

    init(_ text: String) {
        lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        // In Markdown, commands are between fences. Without fences, every line can be a command.
        let hasFences = lines.contains { Self.isFence($0) }
        var isListing = !hasFences
        listings = [Listing(line: 1)]
        for (index, line) in lines.enumerated() {
            if Self.isFence(line) { isListing.toggle() }
            // A browser copies the caption of a listing as this word.
            if Self.isFence(line) || line.filter({ !$0.isWhitespace }) == "Command" {
                listings.append(Listing(line: index + 2))
            } else {
                let isFact = takeFacts(line.replacing("*", with: ""))
                if isFact, line.contains(/Model\**:/) { modelLines.append(index + 1) }
                let isCommand = isListing && !isFact
                listings[listings.count - 1].text += (isCommand ? line : "") + "\n"
            }
        }
    }

    private static func isFence(_ line: Substring) -> Bool {
        line.drop(while: \.isWhitespace).hasPrefix("```")
    }

    /// Reads a line such as `Model: GLM-5.1 Hardware: Atlas 800I A3 Cards: 32`. Returns whether it is one.
    private mutating func takeFacts(_ line: Substring) -> Bool {
        guard Self.factNames.contains(where: { line.hasPrefix($0 + ":") }) else { return false }
        let found = Self.factNames.compactMap { name in
            line.firstRange(of: name + ":").map { (name: name, range: $0) }
        }.sorted { $0.range.lowerBound < $1.range.lowerBound }
        for (index, fact) in found.enumerated() {
            let end = index + 1 < found.count ? found[index + 1].range.lowerBound : line.endIndex
            guard fact.range.upperBound <= end, facts[fact.name] == nil else { continue }
            let words = line[fact.range.upperBound..<end].split(separator: " ")
            facts[fact.name] = words.joined(separator: " ")
        }
        return true
    }
}
