// Parses the other outputs of npu-smi: lines `Name : value`, in one block per chip, and the table of IDs.

/// One row of `npu-smi info -m`. Rows of management controllers are omitted.
public struct ChipMapping: Hashable, Sendable {
    public let address: ChipAddress
    /// The number that programs on this host use. Nil if the table does not contain it.
    public let logicID: Int?
    public let physicalID: DieID?
    public let name: String
}

/// The health of a chip, from `npu-smi info -t health`.
public struct HealthReport: Hashable, Sendable {
    /// Nil if the command was for a single chip.
    public let chip: Int?
    public let health: DieHealth
    /// Hexadecimal codes as printed. Empty if npu-smi prints NA.
    public let errorCodes: [String]
    /// The meaning of the codes, one sentence per code.
    public let information: [String]
}

/// Parsers for the output of npu-smi.
public enum NPUOutput {
    /// Parses `info -l`.
    public static func cardCount(_ text: String) throws(ParseError) -> Int {
        let entries = lines(of: text).compactMap { Entry($0) }
        let total = try Entries(text).integer("Total Count")
        let ids = entries.filter { $0.name == "npuid" }
        let counts = entries.filter { $0.name == "chipcount" }.compactMap { Int($0.value) }
        let cards = ids.compactMap { Int($0.value) }
        guard cards.count == total, counts.count == total else {
            throw ParseError(
                expected: "an id and a chip count for each of \(total) cards",
                line: ids.last.map { "NPU ID : \($0.value)" } ?? "")
        }
        return total
    }

    /// Parses `info -m`. The column titles contain spaces, and there are no bars between the columns.
    public static func chips(_ text: String) throws(ParseError) -> [ChipMapping] {
        let rows = lines(of: text).filter { !trimmed($0).isEmpty }
        guard let header = rows.firstIndex(where: { $0.contains("NPU ID") }) else {
            throw ParseError(expected: "a header with NPU ID", line: rows.first ?? "")
        }
        let titles = ["NPU ID", "Chip ID", "Chip Logic ID", "Chip Phy-ID", "Chip Name"]
            .filter { rows[header].contains($0) }
        var chips: [ChipMapping] = []
        for row in rows[(header + 1)...] {
            let words = words(of: row)
            guard words.count >= titles.count, let card = Int(words[0]), let chip = Int(words[1])
            else { throw ParseError(expected: "\(titles.joined(separator: ", "))", line: row) }
            let fields = Dictionary(
                zip(titles, words).map { ($0, $1) }, uniquingKeysWith: { first, _ in first })
            let logicID = fields["Chip Logic ID"].flatMap { Int($0) }
            // A card that dropped off the bus has the ID -1. A management controller has no logic ID.
            guard card >= 0, let logicID else { continue }
            chips.append(
                ChipMapping(
                    address: ChipAddress(card: card, chip: chip), logicID: logicID,
                    physicalID: fields["Chip Phy-ID"].flatMap { Int($0) }.map { DieID($0) },
                    name: words[(titles.count - 1)...].joined(separator: " ")))
        }
        return chips
    }

    /// Parses `info -t health -i N`, with or without `-c C`. A block without a chip number describes the chip that was
    /// requested. Management controllers are omitted.
    public static func health(_ text: String) throws(ParseError) -> [HealthReport] {
        var reports: [HealthReport] = []
        for block in Self.blocks(of: text, startingAt: ["chipid", "healthstatus", "health"]) {
            guard let entry = block.first(where: { ["health", "healthstatus"].contains($0.name) })
            else { continue }
            if block.contains(where: { $0.name == "chipname" && $0.value == "MCU" }) { continue }
            let chip = block.first { $0.name == "chipid" }.flatMap { Int($0.value) }
            let codes = block.first { $0.name == "errorcode" }?.value ?? "NA"
            reports.append(
                HealthReport(
                    chip: chip, health: DieHealth(word: String(entry.value)),
                    errorCodes: words(of: codes).filter { $0 != "NA" }.map(String.init),
                    information: Self.information(block)))
        }
        guard !reports.isEmpty else {
            throw ParseError(
                expected: "a line \"Health : …\"",
                line: firstLine(of: text))
        }
        return reports
    }

    /// Parses `info -t spod-info -i N -c C`.
    public static func place(_ text: String) throws(ParseError) -> FabricPlace {
        let entries = Entries(text)
        let raw = try entries.integer("SDID")
        guard let sdid = UInt32(exactly: raw) else {
            throw ParseError(expected: "an SDID of 32 bits", line: "SDID : \(raw)")
        }
        return FabricPlace(
            sdid: SDID(sdid), superPodSize: try entries.integer("Super Pod Size"),
            superPodID: try entries.integer("Super Pod ID"),
            serverIndex: try entries.integer("Server Index"), vnicAddress: SDID(sdid).vnicAddress)
    }

    /// Splits the entries into one block per chip. A new block starts at one of `names` if the current block already
    /// has an entry of that kind.
    private static func blocks(of text: String, startingAt names: Set<String>) -> [[Entry]] {
        var blocks: [[Entry]] = []
        for entry in lines(of: text).compactMap({ Entry($0) }) {
            let starts = names.contains(entry.name)
            let isRepeated = blocks.last?.contains { last in
                last.name == entry.name || entry.name == "chipid"
            }
            if blocks.isEmpty || starts && isRepeated == true {
                blocks.append([entry])
            } else {
                blocks[blocks.count - 1].append(entry)
            }
        }
        return blocks
    }

    /// The sentences after "Error Information". The name is empty in the lines that continue it.
    private static func information(_ block: [Entry]) -> [String] {
        guard let start = block.firstIndex(where: { $0.name == "errorinformation" }) else {
            return []
        }
        return block[start...].enumerated()
            .prefix { $0.offset == 0 || $0.element.name.isEmpty }
            .map { quotable($0.element.value) }
            .filter { !$0.isEmpty && $0 != "NA" }
    }
}
