// One fault as a value. Faults are drawn from a seed, read from a scenario file or removed by the shrinker. Each fault
// has its own random numbers, so removing one does not change the others.

import Base

/// A fault at a certain time.
public struct Fault: Hashable, Sendable {
    public enum Kind: String, CaseIterable, Sendable {
        case agentCrash = "agent crashes"
        case agentFlap = "agent flaps"
        case hostCrash = "host crashes"
        case powerCut = "power cuts"
        case partition = "partitions"
        case oneWayCut = "one-way cuts"
        case lossySpell = "lossy spells"
        case disorder = "frames repeat and overtake"
        case slowSender = "slow senders"
        case pause = "pauses"
        case clockJump = "clock jumps"
        case slowDisk = "slow disks"
        case writeCrash = "crashes at a write"
        case diskLoss = "disks are lost"
        case bitFlip = "bits flip"
        case fullDisk = "disks are full"
        case leaderStorm = "leaders fall"
        case voteStorm = "voters fall"
        case engineKill = "engine kills"
        case engineWedge = "engine wedges"
        case operatorStop = "operator stops"
        case operatorRestart = "operator restarts"
        case logRequest = "log requests"
        case otherVersion = "other versions"
        case abandonedRequest = "abandoned requests"
        case newFile = "new files"
        case rapidChange = "rapid changes"
        case nodeLeaves = "nodes leave"
        case nodeJoins = "nodes join"
        case nodeReplaced = "nodes are replaced"
        case voterMoves = "votes are moved"
        case cordon = "nodes cordoned"
        case drain = "nodes drained"
        case forcedDrain = "nodes drained by force"
        case operatorPause = "operator pauses"
        case timedPause = "operator pauses for a time"
        case election = "leaders restart"

        /// Whether the fault is an operator's maintenance of a node. It is drawn separately from the mix, because it
        /// needs spares, and too much maintenance would hide the effects of other faults.
        var isMaintenance: Bool { self == .cordon || self == .drain || self == .forcedDrain }

        /// The kinds from which a mix is drawn. Disorder is drawn separately too, because it does not hide other
        /// faults. Scenario+Times.swift draws the other three.
        static let mixed = allCases.filter {
            !$0.isMaintenance && ![.disorder, .operatorPause, .timedPause, .election].contains($0)
        }

        /// Whether the fault ends the agent of its node. False for a power cut and for storms, because they have no
        /// fixed node.
        var endsAgent: Bool {
            switch self {
            case .agentCrash, .agentFlap, .hostCrash, .writeCrash, .otherVersion, .diskLoss,
                .bitFlip, .fullDisk, .abandonedRequest, .nodeReplaced:
                true
            case .powerCut, .leaderStorm, .voteStorm, .newFile, .rapidChange, .partition,
                .oneWayCut, .lossySpell,
                .disorder, .slowSender, .pause, .clockJump, .slowDisk, .engineKill, .engineWedge,
                .operatorStop, .operatorRestart, .logRequest, .nodeLeaves, .nodeJoins, .voterMoves,
                .cordon, .drain, .forcedDrain, .operatorPause, .timedPause, .election:
                false
            }
        }

        /// The relative frequency, unless a mix changes it.
        var weight: Int {
            switch self {
            case .agentCrash, .partition, .engineKill: 4
            case .hostCrash, .agentFlap, .oneWayCut, .pause, .lossySpell, .writeCrash: 3
            case .engineWedge, .slowDisk, .diskLoss, .bitFlip, .fullDisk, .operatorStop,
                .operatorRestart, .logRequest, .slowSender, .nodeLeaves, .nodeJoins, .nodeReplaced,
                .voterMoves:
                2
            case .powerCut, .otherVersion, .newFile, .clockJump, .leaderStorm, .voteStorm,
                .disorder, .abandonedRequest, .rapidChange, .cordon, .drain, .forcedDrain,
                .operatorPause, .timedPause, .election:
                1
            }
        }
    }

    public var kind: Kind
    /// The time since the start, in whole milliseconds, so that it can be written to a file.
    public var at: Duration
    /// The time until the repair.
    public var lasts: Duration
    /// The affected nodes, by index. For a partition, one of its sides. For a one-way cut, the sender and then the
    /// receivers. Empty if the fault affects all nodes or none in particular.
    public var nodes: [Int]
    /// The seed for all other choices, for example which engine ends.
    public var choice: UInt64

    var generator: SeededGenerator { SeededGenerator(seed: choice) }
}

extension Fault: CustomStringConvertible {
    /// `at 7132 ms: partitions; nodes 1 3; for 3500 ms; choice 7`. Node numbers start at 1.
    public var description: String {
        let names = nodes.map { " \($0 + 1)" }.joined()
        return "at \(at.wholeMilliseconds) ms: \(kind.rawValue)"
            + (nodes.isEmpty ? "" : "; nodes\(names)")
            + "; for \(lasts.wholeMilliseconds) ms; choice \(choice)"
    }

    /// Parses the format of `description`. Returns nil for any other line.
    init?(line: some StringProtocol) {
        guard line.hasPrefix("at "), let colon = line.firstIndex(of: ":"),
            let at = Self.milliseconds(line[line.startIndex..<colon].dropFirst(3))
        else { return nil }
        let parts = line[colon...].dropFirst().split(separator: ";").map { part in
            part.split(separator: " ")
        }
        guard let name = parts.first, let kind = Kind(rawValue: name.joined(separator: " ")) else { return nil }
        self.init(kind: kind, at: at, lasts: .zero, nodes: [], choice: 0)
        for part in parts.dropFirst() {
            switch part.first {
            case "nodes":
                nodes = part.dropFirst().compactMap { Int($0) }.filter { $0 > 0 }.map { $0 - 1 }
                guard nodes.count == part.count - 1 else { return nil }
            case "for":
                guard let lasts = Self.milliseconds(part.dropFirst().joined(separator: " ")) else { return nil }
                self.lasts = lasts
            case "choice":
                guard let choice = part.last.flatMap({ UInt64($0) }) else { return nil }
                self.choice = choice
            default: return nil
            }
        }
    }

    private static func milliseconds(_ text: some StringProtocol) -> Duration? {
        let words = text.split(separator: " ")
        guard words.count == 2, words[1] == "ms", let count = Int64(words[0]), count >= 0, count < 1 << 40
        else { return nil }
        return .milliseconds(count)
    }
}

extension Duration {
    var wholeMilliseconds: Int64 { nanoseconds / 1_000_000 }
}
