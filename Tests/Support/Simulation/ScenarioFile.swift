// A scenario as plain text: the cluster, and the time of each fault. `glm-simulate --scenario` runs it. The shrinker
// writes such files, and people can write them too.

import Base
import Node
import Planning
import Profiles
import Supervision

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
        load \(loads.upperBound.wholeMilliseconds) ms
        limits \(hasLowLimits ? "low" : "usual")
        budget \(restartBudget) failures
        memfabric \(memfabric)
        pairs \(breaksLoneRestarts ? "break" : "hold")
        canary \(deployment.policy.timing.canaryInterval?.wholeMilliseconds ?? 0) ms
        fallback \(hasFallback ? "mixed" : "none")
        outage \(lostNodeCount) nodes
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
            self = try .scenario(seed: seed, profileName: profile, nodeCount: nodes, asPublished: isWhole)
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
        if let number = Int64(words[1]) { return number >= 0 && take(key, number) }
        switch (key, words[1]) {
        case ("profile", _), ("store", "owner"): break
        case ("planted", let name):
            plantedBug = PlantedBug(rawValue: String(name))
            return plantedBug != nil
        case ("logs", "lost"), ("logs", "kept"): losesManyDisks = words[1] == "lost"
        case ("engine", "sglang"): deployment.engine = .sglang
        case ("engine", "rehearsal"): deployment.engine = .rehearsal
        case ("store", "standalone"):
            if storeProcess == .owner { givesStoreAProcess() }
            return storeProcess == .standalone
        case ("memfabric", let version):
            memfabric = String(version)
            return SimulatedFabric.versions.contains(memfabric)
        case ("limits", "low"), ("limits", "usual"): hasLowLimits = words[1] == "low"
        case ("pairs", "break"), ("pairs", "hold"): breaksLoneRestarts = words[1] == "break"
        case ("fallback", "mixed"), ("fallback", "none"): hasFallback = words[1] == "mixed"
        default: return key == "seed"
        }
        return true
    }

    private mutating func take(_ key: Substring, _ number: Int64) -> Bool {
        switch key {
        case "seed", "nodes": break
        case "outage": lostNodeCount = Int(min(number, 100))
        case "canary":
            deployment.policy.timing.canaryInterval =
                number == 0 ? nil : max(.milliseconds(number), Timing.canaryRange.lowerBound)
        case "newcomers": newcomerCount = Int(min(number, 100))
        case "routers": deployment.scale(to: [.router: Int(min(number, 256))])
        case "load": lengthenLoads(to: .milliseconds(number))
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
