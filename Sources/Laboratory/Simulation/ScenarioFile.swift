// A scenario as plain text: the cluster, and the time of each fault. `glm-simulate --scenario` runs it. The shrinker
// writes such files, and people can write them too.

import Base
import Node
import Planning
import Profiles

extension SimulationConfiguration {
    /// The scenario as text. Reading it gives the same scenario again.
    public var text: String {
        """
        # glm-simulate --scenario FILE runs this history again.
        seed \(seed)
        profile \(deployment.profile.name)
        nodes \(nodeCount)
        newcomers \(newcomerCount)
        quiet \(quietStart.wholeMilliseconds) ms
        faults \(faultPeriod.wholeMilliseconds) ms
        converge \(convergenceLimit.wholeMilliseconds) ms
        dial \(dialTimeout.wholeMilliseconds) ms
        append \(appendBytesLimit) bytes
        log \(logLimit) entries
        hang \(Int((hangChance * 100).rounded())) %
        engine \(deployment.engine == .sglang ? "sglang" : "rehearsal")
        store \((storeProcess ?? .owner).rawValue)
        routers \(deployment.profile.groups(of: .router))
        obstacles \(Int((obstacleChance * 100).rounded())) %
        budget \(restartBudget) failures
        logs \(losesManyDisks ? "lost" : "kept")

        """ + (plantedBug.map { "planted \($0.rawValue)\n" } ?? "")
            + faults.map { "\($0)\n" }.joined()
    }

    /// Parses a scenario.
    /// - Throws: an error with the first invalid line.
    public init(text: String) throws(ScenarioError) {
        var lines: [(number: Int, words: [Substring], line: Substring)] = []
        for (number, line) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated() where !line.isEmpty && !line.hasPrefix("#")
        {
            lines.append((number + 1, line.split(separator: " "), line))
        }
        let word = { (key: String) in
            lines.first { $0.words.first ?? "" == key }?.words.dropFirst().first.map(String.init)
        }
        guard let seed = word("seed").flatMap({ UInt64($0) }), let profile = word("profile"),
            let nodes = word("nodes").flatMap({ Int($0) }), (1...1000).contains(nodes)
        else {
            throw ScenarioError(line: 1, what: "a scenario must name its seed, profile and nodes")
        }
        // If the text names an engine, missing settings have their published values. Otherwise they are drawn from the
        // seed.
        let isWhole = word("engine") != nil
        do {
            self = try .scenario(
                seed: seed, profileName: profile, nodeCount: nodes, asPublished: isWhole)
        } catch {
            throw ScenarioError(line: 1, what: "\(error)")
        }
        faults = []
        newcomerCount = 0
        for (number, words, line) in lines {
            guard take(words, line) else {
                throw ScenarioError(line: number, what: "cannot be understood: \(line)")
            }
        }
    }

    private mutating func take(_ words: [Substring], _ line: Substring) -> Bool {
        if let fault = Fault(line: line) {
            faults.append(fault)
            return true
        }
        guard words.count >= 2, let key = words.first else { return false }
        if ["profile", "seed", "nodes"].contains(key) { return true }
        if key == "planted" {
            plantedBug = PlantedBug(rawValue: String(words[1]))
            return plantedBug != nil
        }
        if key == "logs" {
            losesManyDisks = words[1] == "lost"
            return ["lost", "kept"].contains(words[1])
        }
        if key == "engine" {
            deployment.engine = words[1] == "sglang" ? .sglang : .rehearsal
            return ["sglang", "rehearsal"].contains(words[1])
        }
        if key == "store" {
            if words[1] == "standalone", storeProcess == .owner { givesStoreAProcess() }
            return words[1] == "owner" || storeProcess == .standalone
        }
        guard let number = Int64(words[1]), number >= 0 else { return false }
        switch key {
        case "newcomers": newcomerCount = Int(min(number, 100))
        case "routers":
            deployment.profile = deployment.profile.scaled(to: [.router: Int(min(number, 256))])
        case "quiet": quietStart = .milliseconds(number)
        case "faults": faultPeriod = .milliseconds(number)
        case "converge": convergenceLimit = .milliseconds(number)
        case "dial": dialTimeout = .milliseconds(max(number, 5))
        case "append": appendBytesLimit = Int(min(max(number, 1), 1_000_000))
        case "hang": hangChance = Double(min(number, 100)) / 100
        case "obstacles": obstacleChance = Double(min(number, 100)) / 100
        case "budget": restartBudget = Int(min(max(number, 1), 1_000_000))
        case "log": logLimit = UInt64(max(number, 1))
        default: return false
        }
        return true
    }
}

/// Why a scenario cannot be parsed.
public struct ScenarioError: Error, CustomStringConvertible {
    public let line: Int
    public let what: String

    public var description: String { "line \(line): \(what)" }
}
