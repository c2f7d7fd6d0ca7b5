// Parses the kernel's packet filter from `nft list ruleset` and `iptables -S`. Rules remain when the daemon that
// created them has ended, and many hosts load rules without a daemon. Only the rules for packets to or from this host
// matter. Container software adds its own chains for forwarded packets, and these drop many packets.

/// A rule that drops or rejects packets to or from this host.
public struct FilterRule: Codable, Hashable, Sendable {
    /// For example `nft: inet filter input: policy drop`.
    public let text: String
    /// Whether the rule applies to all packets that no earlier rule accepted.
    public let isForAll: Bool

    public init(_ text: String, isForAll: Bool) {
        self.text = text
        self.isForAll = isForAll
    }

    enum CodingKeys: String, CodingKey {
        case text
        case isForAll = "for_all"
    }
}

/// Parsers for packet filter rules.
public enum PacketFilter {
    /// How the name of the table of `firewall: apply` begins. Its rules let all nodes pass, so they are not reported.
    public static let ownTablePrefix = "glm-agent-firewall-"

    /// The largest number of rules to report.
    private static let limit = 16

    private struct Chain {
        let name: String
        var isBase = false
        var rules: [FilterRule] = []
        var jumps: [String] = []
    }

    /// Parses `nft list ruleset`. An empty output is valid.
    public static func nftables(_ text: String) throws(ParseError) -> [FilterRule] {
        var chains: [Chain] = []
        var table = ""
        var isInChain = false
        for line in lines(of: text) {
            let words = words(of: line)
            guard let first = words.first, !first.hasPrefix("#") else { continue }
            if first == "table", words.count > 2 {
                (table, isInChain) = ("\(words[1]) \(words[2])", false)
            } else if first == "chain", words.count > 1 {
                chains.append(Chain(name: "\(table) \(words[1])"))
                isInChain = true
            } else if first == "}" {
                isInChain = false
            } else if isInChain {
                readNFT(words, line, table, into: &chains[chains.count - 1])
            } else if table.isEmpty {
                throw ParseError(expected: "the tables of nft", line: line)
            }
        }
        return reached(chains.filter { !$0.name.hasPrefix("inet \(ownTablePrefix)") })
    }

    private static func readNFT(_ words: [Substring], _ line: Substring, _ table: String, into chain: inout Chain) {
        if words.first == "type" {
            let hook = words.firstIndex(of: "hook").map { words.dropFirst($0 + 1).first }
            chain.isBase = words.contains("filter") && ["input", "output"].contains(hook)
            if words.contains("drop;") {
                chain.rules.append(FilterRule("nft: \(chain.name): policy drop", isForAll: true))
            }
            return
        }
        for (word, target) in zip(words, words.dropFirst()) where ["jump", "goto"].contains(word) {
            chain.jumps.append("\(table) \(target)")
        }
        let blockingActions: Set<Substring> = ["drop", "reject"]
        guard words.contains(where: blockingActions.contains) else { return }
        // "counter packets 3 bytes 180 drop" applies to all packets, like "drop".
        let counter: Set<Substring> = ["counter", "packets", "bytes"]
        let condition = words.prefix { !blockingActions.contains($0) }
            .filter { !counter.contains($0) && Int($0) == nil }
        chain.rules.append(FilterRule("nft: \(chain.name): \(quotable(line))", isForAll: condition.isEmpty))
    }

    /// Parses `iptables -S`.
    public static func iptables(_ text: String) throws(ParseError) -> [FilterRule] {
        var chains: [Chain] = []
        func index(of name: Substring) -> Int {
            if let known = chains.firstIndex(where: { $0.name == name }) { return known }
            chains.append(Chain(name: String(name), isBase: name == "INPUT" || name == "OUTPUT"))
            return chains.count - 1
        }
        for line in lines(of: text) {
            let words = words(of: line)
            guard let kind = words.first, !kind.hasPrefix("#") else { continue }
            guard words.count > 1, ["-P", "-N", "-A"].contains(kind) else {
                throw ParseError(expected: "the rules of iptables -S", line: line)
            }
            let chain = index(of: words[1])
            let target = words.firstIndex { $0 == "-j" || $0 == "-g" }.flatMap { words.dropFirst($0 + 1).first }
            let text = "iptables: \(quotable(line))"
            if kind == "-P", words.dropFirst(2).first == "DROP" {
                chains[chain].rules.append(FilterRule(text, isForAll: true))
            } else if let target, ["DROP", "REJECT"].contains(target) {
                chains[chain].rules.append(FilterRule(text, isForAll: words.dropFirst(2).first == "-j"))
            } else if let target {
                chains[chain].jumps.append(String(target))
            }
        }
        guard !chains.isEmpty else {
            throw ParseError(expected: "the rules of iptables -S", line: "")
        }
        return reached(chains)
    }

    /// The rules of the base chains and of all chains that these jump to.
    private static func reached(_ chains: [Chain]) -> [FilterRule] {
        var reached = Set(chains.filter(\.isBase).map(\.name))
        var next = Array(reached)
        while let name = next.popLast() {
            for target in chains.filter({ $0.name == name }).flatMap(\.jumps)
            where reached.insert(target).inserted { next.append(target) }
        }
        return Array(chains.filter { reached.contains($0.name) }.flatMap(\.rules).prefix(limit))
    }
}
